#!/bin/sh
# Prints the output of a test of a configuration, with `line` in the place of the name of its temporary file.
# The test is a shell command that reads the file $1. The configuration is compressed, and in base64.
test=$1 packed=$2
cd / &&
    new=$(mktemp -p /tmp) &&
    echo "$packed" | base64 -d | gzip -d >"$new" &&
    chmod 644 "$new" &&
    sh -c "$test" - "$new" 2>&1 | sed "s|$new|line|g"
rm -f "$new"
