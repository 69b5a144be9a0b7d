#!/bin/sh
# Prints the number of events in a spool and in the spools that its host has adopted.
# Arguments: the spool, and two patterns of events that do not count. A segment may be removed or renamed meanwhile.
for folder in "$1" "$1-adopted"; do
    [ ! -d "$folder" ] || find -H "$folder" -maxdepth 2 '(' -name '*.open' -o -name '*.sealed' ')'
done | while IFS= read -r segment; do
    cat "$segment" 2>/dev/null || cat "${segment%.open}.sealed" 2>/dev/null || test ! -e "$segment" || echo '{unreadable'
done | tr -d '\000' | LC_ALL=C grep -a '^[{]' | LC_ALL=C grep -avE -e "$2" -e "$3" | wc -l
