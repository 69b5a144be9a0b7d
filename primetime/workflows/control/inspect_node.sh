#!/bin/sh
# Prints the last LOG_LINES of the log of a host's services, its shipper's status, and its load, memory and disk.
# A line "==" begins each of these parts. A part that fails stays empty.
set +e

echo '=='
journalctl -n "${LOG_LINES:?}" --no-pager -o short-iso -u 'primetime-*'
echo '=='

cat /run/primetime-shipper/status.json 2>/dev/null
echo
echo '=='

cut -d' ' -f1 /proc/loadavg
awk '/MemTotal/ {total = $2} /MemAvailable/ {available = $2} END {print available, total}' /proc/meminfo
df --output=pcent,avail -k / | tail -n 1
