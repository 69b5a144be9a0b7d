#!/bin/sh
# Reads or replaces the authorized keys of an account. Arguments: the account, the file's path in its home, the unit of
# the rollback's timer, an action, and that action's arguments.
set -e
user=$1 timer=$3 action=$4
file=$(getent passwd "$user" | cut -d: -f6)/$2
shift 4
# A write must replace a link's target. A read needs no such path, and readlink fails for one in a missing folder.
if test "$action" != read && test -L "$file"; then
    file=$(readlink -f "$file")
fi
new=$file.primetime-new
old=$file.primetime-old

# $1 is the content in Base64. An existing file keeps its owner and mode.
write_keys() {
    umask 077
    test -d "${file%/*}" || install -d -m 700 -o "$user" -g "$(id -g "$user")" "${file%/*}"
    if test -e "$file"; then
        cp -p "$file" "$new"
    else
        install -m 600 -o "$user" -g "$(id -g "$user")" /dev/null "$new"
    fi
    echo "$1" | base64 -d >"$new"
    sync "$new"
    mv "$new" "$file"
}

stop_timer() {
    systemctl stop "$timer.timer" 2>/dev/null || true
}

case $action in
read)
    test ! -e "$file" || cat "$file"
    echo . # keeps the line ends before it
    ;;
write)
    write_keys "$1"
    ;;
try) # the earlier keys return after $2 seconds
    stop_timer
    test -e "$old" || cp -p "$file" "$old"
    systemd-run -q --collect --unit "$timer" --on-active="$2" --timer-property=AccuracySec=1s mv "$old" "$file"
    write_keys "$1"
    ;;
confirm) # fails if they have returned
    rm "$old"
    ;;
finish) # without a confirmation, they return now
    test ! -e "$old" || mv "$old" "$file"
    stop_timer
    ;;
esac
