#!/bin/sh -e
# Removes vagrant's well-known initial key $1, which is not needed in addition to ours, $0 (vagrant/lxc-template).
# Sets the machine's name to $2, because a restored snapshot has that of its container.
keys=/home/vagrant/.ssh/authorized_keys
if grep -qxF "$1" $keys && grep -qxF "$0" $keys; then
    other_keys=$(grep -vxF "$1" $keys)
    echo "$other_keys" >$keys
fi
if [ "$(uname -n)" != "$2" ]; then
    echo "$2" >/etc/hostname
    hostname "$2"
fi
