#!/bin/bash
# Runs ssh, waits for the end of the login that it leaves in the background, and deletes that login's folder $0.
# It ignores SIGINT, because a command may need its connections to clean up after Ctrl-C.
trap '' INT HUP
trap 'kill $(jobs -p) 2>/dev/null; rm -rf -- "$0"' EXIT
set -o pipefail
"$@" 2>&1 | cat >&2 &
wait %1
