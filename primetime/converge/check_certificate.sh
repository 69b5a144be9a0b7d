#!/bin/sh
# Prints `fine` if a certificate has the right owner, mode and names, and does not expire soon.
file=$1 user=$2 remaining_s=$3 names=$4
if test "$(stat -c '%U %a' "$file" 2>/dev/null)" = "$user 400" &&
    openssl x509 -in "$file" -noout -checkend "$remaining_s" >/dev/null 2>&1 &&
    openssl x509 -in "$file" -noout -ext subjectAltName | grep -qxF "    $names"; then
    echo fine
fi
