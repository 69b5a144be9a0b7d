#!/bin/sh -e
# Prints the group $1, unless one of the units $2 is enabled or runs, or one of the paths $3 has a file.
# A disk that is not mounted also looks empty, but a converge has then enabled the service after its first start.
unstarted() {
    for unit in $2; do
        ! systemctl -q is-active "$unit" || return 0
        ! systemctl -q is-enabled "$unit" 2>/dev/null || return 0
    done
    [ -z "$3" ] || [ -z "$(find $3 -type f -print -quit 2>/dev/null)" ] || return 0
    echo "$1"
}
