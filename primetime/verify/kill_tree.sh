#!/bin/sh
# Ends the process $1 and all its descendants.
end() {
    # shellcheck disable=SC2046 # one argument for each child, read before the parent ends
    set -- "$1" $(cat /proc/"$1"/task/*/children)
    kill "$1"
    shift
    for child; do
        end "$child"
    done
}
end "$1"
