#!/bin/sh
# Waits until the maintenance has expired and the host is fit, and then ends it. pause.py sets the variables.
# shellcheck disable=SC2154
touch "$armed"
while [ "$(date +%s)" -lt "$(cat "$folder/until")" ]; do sleep 1; done
while reason=$(sh "$folder/check"); [ -n "$reason" ]; do
    [ "$reason" = "$logged" ] || echo "the maintenance has expired, but this host stays out of service: $reason"
    logged=$reason
    echo 'primetime_maintenance_overdue 1' >"$metric_file.new" && mv "$metric_file.new" "$metric_file"
    sleep "$recheck_s"
done
exec sh "$folder/end"
