#!/bin/sh
# Dumps the stopped warehouse into its data folder, for a host with another major version of PostgreSQL. The start
# script there loads it. Runs as postgres, with the folders of the data and of PostgreSQL's programs as arguments.
set -eu
umask 077
cd "$1"
version=$(printf '%s\n' * | grep -x '[0-9][0-9]\?' | sort -n | tail -n 1)
bin=$2/$version/bin dump=$version/dump.sql.gz socket=$(mktemp -d)
stop() { [ ! -e "$socket/started" ] || "$bin/pg_ctl" -s -D "$version" -t 3600 stop; rm -rf "$socket"; }
trap 'rm -f "$dump.new"; stop' EXIT
trap 'exit 1' HUP INT TERM PIPE
rm -f "$dump"
needed_mb=$(du -sm "$version" | cut -f 1)
# No client can reach this server, so the dump has everything.
"$bin/pg_ctl" -s -D "$version" -t 3600 -l "$socket/log" -o "-k $socket -h ''" start || { cat "$socket/log" >&2; exit 1; }
touch "$socket/started"
{ "$bin/pg_dumpall" -h "$socket" && touch "$socket/complete"; } | gzip -1 >"$dump.new"
test -e "$socket/complete"
stop
if [ $(($(df -Pk . | awk 'NR == 2 {print $4}') / 1024)) -lt "$needed_mb" ]; then
    echo "$1 needs $needed_mb MB of free space, beside the dump, for a second copy of the warehouse" >&2
    exit 1
fi
touch -r "$version/global/pg_control" "$dump.new" # a later start changes that file, and so outdates the dump
sync "$dump.new"
mv "$dump.new" "$dump"
