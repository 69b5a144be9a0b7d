#!/bin/sh
# Tries each argument ADDRESS/PORT at once, and prints those that are open.
for target; do
    timeout 3 bash -c ': <>/dev/tcp/$0 && echo $0' "$target" 2>/dev/null &
done
wait
