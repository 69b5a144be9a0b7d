#!/bin/sh
# Prints a line for each running service, listening port, firewall table, and rule in our tables.
set -e
units=$(systemctl list-units --plain --no-legend --type=service --state=running)
ports=$(ss -Hltn)
rules=$(nft list ruleset)
echo "$units" | awk 'NF { print "the service " $1 }'
echo "$ports" | awk 'NF { sub(/.*:/, "", $4); print "a listener on port " $4 }'
echo "$rules" | sed -n 's/^table \(.*\) {/the firewall table \1/p'
echo "$rules" | sed -n '/^table inet primetime/,/^}/s/.* comment \(".*"\)/the firewall rule \1/p'
