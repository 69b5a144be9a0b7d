#!/bin/sh
# Prints the state of a server as lines of a key and its value, and then the files in SECRETS.
# OUR_FOLDERS and OUR_DATA are lists of paths and patterns.
# shellcheck disable=SC2046 # without quotes, echo joins the lines

list_occupied() {
    ls -d $OUR_FOLDERS 2>/dev/null
    test ! -e "$STATE/claim" || return
    for path in $OUR_DATA; do
        # A data folder counts only with content, since an empty disk may be mounted there.
        # shellcheck disable=SC2010 # an error of ls must count as content
        if test ! -d "$path" || ls -A "$path/" 2>&1 | grep -qvxF lost+found; then
            ls -d "$path" 2>/dev/null
        fi
    done
}

echo "architecture $(dpkg --print-architecture 2>/dev/null)"
echo "release $(eval "$READ_RELEASE")"
echo "connection $SSH_CONNECTION"
echo "python $(command -v python3)"
test ! -e /etc/primetime/version || echo "converged yes"
echo addresses $(ip -4 -o address 2>/dev/null | sed -n 's,.* inet \([0-9.]*\).*,\1,p')
echo occupied $(list_occupied)
for name in claim records; do
    if test -e "$STATE/$name"; then
        printf '%s ' $name
        cat "$STATE/$name" || exit
    fi
done
test ! -e "$LOCK" || flock -ns "$LOCK" true || echo "lock $(cat "$LOCK")"
set -- "$SECRETS"/*
test ! -e "$1" || grep -aHZ '' "$@" || test $? = 1
