#!/bin/sh
# Runs a command, and kills it within a second when the process $0 has ended.
(
    while kill -0 $$; do
        if ! kill -0 "$0"; then
            kill -9 $$
            exit
        fi
        sleep 1
    done
) </dev/null >/dev/null 2>&1 &
exec "$@"
