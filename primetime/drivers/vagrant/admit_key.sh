#!/bin/sh
# Lets root log in with the public key $0, and prints the host key that sshd presents.
set -e
install -d -m 700 /root/.ssh
touch /root/.ssh/authorized_keys
chmod 600 /root/.ssh/authorized_keys
grep -qxF "$0" /root/.ssh/authorized_keys || echo "$0" >>/root/.ssh/authorized_keys
cut -d " " -f 1,2 /etc/ssh/ssh_host_ed25519_key.pub
