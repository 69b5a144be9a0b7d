#!/bin/sh
# Reads a certificate with its key, and refuses a truncated one. A call of install_for follows for each server.
set -e
umask 077
pem=$(cat)
printf '%s\n' "$pem" | tail -n 1 | grep -q '^-----END .*PRIVATE KEY-----$'

install_for() {
    converged_file=$1 certificate=$2 owner=$3 service=$4
    test -f "$converged_file" || exit "$NOT_CONVERGED"
    new=$certificate.next
    printf '%s\n' "$pem" >"$new"
    chown "$owner:$owner" "$new"
    chmod 400 "$new"
    sync "$new"
    mv "$new" "$certificate"
    systemctl reload "$service"
}
