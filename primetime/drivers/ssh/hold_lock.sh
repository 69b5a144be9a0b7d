#!/bin/bash
# Holds LOCK for the holder $0 until the input ends, or is silent for ABANDONED_S. Prints LOCKED, or the other holder.
umask 077
exec 9<>"$LOCK"
if ! flock -w 2 9; then
    cat "$LOCK"
    exit
fi
echo "$0" >"$LOCK"
echo "$LOCKED"
while read -rt "$ABANDONED_S"; do :; done
