#!/bin/sh
# KEYS SECOND_USED: prints the SHA-256 of each key of tokens, and then "unused" unless the second has signed a token.
[ -f "$1" ] || exit 0
while IFS= read -r key; do
    printf %s "$key" | sha256sum | cut -c1-64
done <"$1"
[ -e "$2" ] || echo unused
