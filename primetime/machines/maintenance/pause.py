"""Shell scripts that keep a host's services stopped for a time, also across reboots, and then start them again.

A unit on the host does this, so the maintenance ends without the control machine. The unit removes itself.
A host that is not fit at that time stays paused until it is, and says so in its log and in a metric.
"""

from __future__ import annotations

import math
import shlex
from collections.abc import Sequence

from primetime.core.unit_files import unit_name

UNIT = "primetime-maintenance.service"
UNIT_FILE = f"/etc/systemd/system/{UNIT}"
FOLDER = "/var/lib/primetime-maintenance"
ARMED = "/run/primetime-maintenance"  # missing after a reboot
METRIC_FILE = "/etc/primetime/base/exporter/maintenance.prom"  # for the alert MaintenanceOverdue
RECHECK_S = 10

_UNIT = """\
# Managed by primetime (maintain); it removes itself
[Unit]
Description=Keeps services stopped until the maintenance of this host ends
Before={units}
RequiresMountsFor={folder}
StartLimitIntervalSec=0

[Service]
Type=exec
ExecStartPre=/bin/sh -c 'test -e {armed} || systemctl stop --no-block {units}'
ExecStart=/bin/sh {folder}/wait
Restart=on-abnormal
RestartSec=1

[Install]
WantedBy=multi-user.target
"""
_WAIT = """\
touch {armed}
while [ "$(date +%s)" -lt "$(cat {folder}/until)" ]; do sleep 1; done
while reason=$(sh {folder}/check); [ -n "$reason" ]; do
    [ "$reason" = "$logged" ] || echo "the maintenance has expired, but this host stays out of service: $reason"
    logged=$reason
    echo 'primetime_maintenance_overdue 1' >{metric}.new && mv {metric}.new {metric}
    sleep {recheck_s}
done
exec sh {folder}/end
"""
_END = """\
code=0
systemctl start {units} || code=$?
{afterwards}
rm -rf {folder} {armed} {metric} {unit_file} /etc/systemd/system/multi-user.target.wants/{unit}
systemctl daemon-reload
exit $code
"""
# Ends the pause now. A host without one is left as it is.
END = f"if [ -e {FOLDER}/end ]; then systemctl stop {UNIT} || true; sh {FOLDER}/end; fi"
# Prints why a paused host is not fit. A host without a pause prints nothing.
CHECK = f"if [ -e {FOLDER}/check ]; then sh {FOLDER}/check; fi"


def arm(services: Sequence[str], seconds: float, afterwards: str = "", check: str = "") -> str:
    """Start `services` after `seconds`, then run `afterwards`. It replaces an earlier time, and stops nothing yet.

    The start also waits for as long as the script `check` prints something.
    """
    values = {"folder": FOLDER, "armed": ARMED, "unit": UNIT, "unit_file": UNIT_FILE, "afterwards": afterwards}
    values["units"] = " ".join(map(unit_name, services))
    values |= {"metric": METRIC_FILE, "recheck_s": str(RECHECK_S), "check": check}
    files = {f"{FOLDER}/check": "{check}", f"{FOLDER}/wait": _WAIT, f"{FOLDER}/end": _END, UNIT_FILE: _UNIT}
    return "\n".join(
        (
            f"systemctl stop {UNIT} 2>/dev/null || true",
            f"mkdir -p {FOLDER}; touch {ARMED}; rm -f {METRIC_FILE}",
            f"echo $(($(date +%s) + {math.ceil(seconds)})) >{FOLDER}/until",
            *(f"printf %s {shlex.quote(text.format(**values))} >{path}" for path, text in files.items()),
            f"systemctl enable --quiet --now {UNIT}",
        )
    )
