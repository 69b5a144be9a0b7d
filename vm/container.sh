#!/bin/sh
# The first program of the container: prepares it for hosts, then runs a command, or the demo and its live page.
#
#   sh container.sh [COMMAND... | OPTIONS OF demo]
#
#   PRIMETIME_PUBLIC  the address at which browsers reach the container's port 8300 (default: http://127.0.0.1:8300)
set -eu

# systemd-nspawn derives the hosts' MAC addresses from the machine id.
[ -s /etc/machine-id ] || ! [ -w /etc/machine-id ] || tr -d - </proc/sys/kernel/random/uuid >/etc/machine-id
# On a machine with hybrid control groups, a container gets only version 1, but the units' address filters need
# version 2. Without privileges this fails, and `demo` says why it has no hosts.
grep -qw cgroup2 /proc/self/mounts ||
    { mkdir -p /sys/fs/cgroup/unified && mount -t cgroup2 none /sys/fs/cgroup/unified; } 2>/dev/null || true

case ${1:--} in
    -*) ;;
    *) exec "$@" ;;
esac
. "$(dirname "$0")/run-demo.sh"
# For hints: primetime/core/messages/launcher.py. By default, the host name is the start of the container's id.
engine=docker
[ ! -e /run/.containerenv ] || engine=podman
id=$(uname -n | grep -Ex '[0-9a-f]{12}' || true)
export PRIMETIME_LAUNCHER="$engine:$id" PRIMETIME_DEMO_OPTIONS="$*"
run_demo primetime "$@"
serve_page --share 0.0.0.0 --public "${PRIMETIME_PUBLIC:-http://127.0.0.1:8300}"
