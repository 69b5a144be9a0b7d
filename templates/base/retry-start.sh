#!/bin/sh
# Managed by primetime (roles/base); edits are lost
# retry-start UNIT: starts a unit whose start has failed for lack of a unit that it requires, such as a mount.
# systemd waits 90 s for a disk, and does not mount one that comes later. After any other failure, this does nothing.
set -eu
unit=$1
show() { systemctl show --value --property "$1" -- "$2"; }

last_start=$(show InactiveExitTimestampMonotonic "$unit")
eval "set -- $(show Requires "$unit")" # systemctl quotes the names for a shell
is_due=
for required; do
    case $required in *.mount | *.service) ;; *) continue ;; esac
    if ! systemctl --quiet is-active -- "$required"; then
        echo "$unit waits for $required"
        systemctl start -- "$required" 2>/dev/null || { sleep 10 && exec "$0" "$unit"; } # fstab may have changed
    fi
    # It may also have come just before this program looked.
    [ "$(show ActiveEnterTimestampMonotonic "$required")" -le "$last_start" ] || is_due=yes
done
# If the start fails while this program runs, no second one begins. So this one fails too, and is repeated.
[ -z "$is_due" ] || exec systemctl start -- "$unit"
