#!/bin/sh
# Restores the files in the tar $saved, and restarts the running services whose files have changed by that.
# handover.py sets the variable, and runs this with `sh -e`.
# shellcheck disable=SC2154,SC2010
cd /
changed=$(tar -df "$saved" 2>/dev/null | sed 's/: .*//' | sort -u || true)
tar -xf "$saved"
systemctl daemon-reload
for unit in $(ls /etc/systemd/system | grep '^primetime-.*\.service$'); do
    systemctl -q is-active "$unit" || continue
    # primetime-hdfs-namenode.service has its files in etc/primetime/hdfs/namenode.
    folder=etc/primetime/$(echo "${unit#primetime-}" | sed 's/.service$//; s/-/\//')
    echo "$changed" | grep -q -e "^$folder" -e "/$unit$" && echo "$unit"
done | xargs -r systemctl restart
