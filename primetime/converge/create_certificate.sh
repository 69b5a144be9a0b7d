#!/bin/sh
# Writes a self-signed certificate with its key to a file that only one user can read.
set -e
file=$1 user=$2 days=$3 common_name=$4 names=$5
umask 077
cd "$(mktemp -d)"
trap 'rm -rf "$PWD"' EXIT
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -out certificate -days "$days" \
    -subj "/CN=$common_name" -addext "subjectAltName=$names" -addext basicConstraints=critical,CA:FALSE 2>/dev/null
cat certificate key >both
chown "$user:$user" both
chmod 400 both
mv both "$file"
