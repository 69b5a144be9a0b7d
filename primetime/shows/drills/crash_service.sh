#!/bin/sh
# Kills the processes of a service. Arguments: its unit, and the running units with one on each line.
unit=$1
running=$2
if ! echo "$running" | grep -qxF "$unit"; then
    others=$(echo "$running" | sed -n 's/^primetime-\(.*\).service/\1/p' | paste -sd ' ' -)
    echo "$unit is not running${others:+: choose from $others}" >&2
    exit 1
fi
systemctl kill --signal KILL "$unit"
