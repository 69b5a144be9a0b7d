#!/bin/sh
# Prints a host's services, the last LOG_LINES of their log, its shipper's status, and its load, memory and disk.
# A line "==" separates these four parts. A part that fails stays empty.
set +e

systemctl list-units --all --plain --no-legend --no-pager 'primetime-*.service' |
    awk '$2 != "not-found" && !/^primetime-(retry@.* dead |disk-watch@)/ {print $1, $4}'
echo '=='

journalctl -n "${LOG_LINES:?}" --no-pager -o short-iso -u 'primetime-*'
echo '=='

cat /run/primetime-shipper/status.json 2>/dev/null
echo
echo '=='

cut -d' ' -f1 /proc/loadavg
awk '/MemTotal/ {total = $2} /MemAvailable/ {available = $2} END {print available, total}' /proc/meminfo
df --output=pcent,avail -h / | tail -n 1
