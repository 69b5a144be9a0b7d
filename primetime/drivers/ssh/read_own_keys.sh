#!/bin/sh
# Prints the file AUTHORIZED_KEYS of root, and of the user who has logged in.
for user in root $SUDO_USER; do
    file=$(getent passwd "$user" | cut -d: -f6)/$AUTHORIZED_KEYS
    test ! -e "$file" || cat "$file"
    echo
done
