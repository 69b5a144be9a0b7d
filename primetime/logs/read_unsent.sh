#!/bin/sh
# Runs the journalctl of the arguments from OVERLAP_S before the sender's position in CURSOR, if that is after SINCE_S.
# It prints nothing if that is after UNTIL_S, which may be empty.

# A cursor has the time of its line, in hexadecimal microseconds.
cursor_us=$(sed -n 's/.*;t=\([0-9a-f]*\).*/\1/p' "$CURSOR" 2>/dev/null)
sent_s=$((0x0$cursor_us / 1000000 - OVERLAP_S))
[ $sent_s -gt "$SINCE_S" ] || sent_s=
if [ "$UNTIL_S" ] && [ "${sent_s:-0}" -ge "$UNTIL_S" ]; then
    exit 0
fi
exec "$@" ${sent_s:+--since=@$sent_s} # the last --since counts
