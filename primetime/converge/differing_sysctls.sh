#!/bin/sh
# Prints each argument KEY=VALUE whose kernel setting has another value, if this host can change it.
for pair; do
    file=/proc/sys/$(echo "${pair%=*}" | tr . /)
    if test -w "$file" && test "$(cat "$file")" != "${pair#*=}"; then
        echo "$pair"
    fi
done
