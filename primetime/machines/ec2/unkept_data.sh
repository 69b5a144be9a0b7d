#!/bin/sh
# Prints the folders that have files on the same disk as a root folder.
# Arguments: the root folder, the folders on a line each, and then tests for `find` that leave files out.
set -e
root=$1 folders=$2
shift 2
printf '%s\n' "$folders" | while IFS= read -r folder; do
    [ "$(stat -Lc %d "$folder" 2>/dev/null)" = "$(stat -c %d "$root")" ] || continue
    if [ "$(find -H "$folder" -xdev -type f "$@" -print -quit)" ]; then echo "$folder"; fi
done
