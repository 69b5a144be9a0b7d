#!/bin/sh
# Starts the paused services, runs the command $afterwards, and removes the pause. pause.py sets the variables.
# shellcheck disable=SC2154,SC2086
code=0
systemctl start $paused_units || code=$?
eval "$afterwards"
rm -rf "$folder" "$armed" "$metric_file" "$unit_file" "/etc/systemd/system/multi-user.target.wants/${unit:?}"
systemctl daemon-reload
exit $code
