#!/bin/sh
# Waits until the log store has all lines that were logged before the start. last_lines.py sets the variables.
# The sender touches a file while it is idle. It may have looked at the log files a moment before that.
# shellcheck disable=SC2154
systemctl -q is-enabled primetime-logs-sender 2>/dev/null || exit 0
systemctl start --no-block primetime-logs-sender
since=$(($(date +%s) + 1))
for _ in $(seq $((within_s * 4))); do
    [ "$(stat -c %Y /run/primetime-logs-sender/caught-up 2>/dev/null || echo 0)" -le "$since" ] || exit 0
    sleep 0.25
done
exit 1
