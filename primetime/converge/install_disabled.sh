#!/bin/bash
# Installs packages without enabling their services, as on a prepared host.
# Run with `bash -c`: $0 is the program that installs from the cache, followed by its arguments.
# After a patch, the versions of the cache may not fit the host any more. Then its own sources provide them.
enabled() { find "$(systemd-path systemd-system-conf)" -type l ! -lname /dev/null | sort; }
before=$(enabled)
bash -c "$0" "$@" || {
    test -e /var/log/primetime-patch.log && shift && { apt-get -q update || true; } &&
        DEBIAN_FRONTEND=noninteractive SYSTEMD_OFFLINE=1 apt-get -q -y install "$@"
}
code=$?
comm -13 <(echo "$before") <(enabled) | xargs -r rm
exit $code
