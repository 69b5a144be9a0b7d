"""Shell scripts that keep a host's services stopped for a time, also across reboots, and then start them again.

A unit on the host does this, so the maintenance ends without the control machine. The unit removes itself.
A host that is not fit at that time stays paused until it is, and says so in its log and in a metric.
"""

from __future__ import annotations

import math
import shlex
from collections.abc import Sequence

from primetime.core.paths import program_beside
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
_WAIT_SCRIPT = program_beside(__file__, "pause_wait.sh")
_END_SCRIPT = program_beside(__file__, "pause_end.sh")
# Ends the pause now. A host without one is left as it is.
END = f"if [ -e {FOLDER}/end ]; then systemctl stop {UNIT} || true; sh {FOLDER}/end; fi"
# Prints why a paused host is not fit. A host without a pause prints nothing.
CHECK = f"if [ -e {FOLDER}/check ]; then sh {FOLDER}/check; fi"


def arm(services: Sequence[str], seconds: float, afterwards: str = "", check: str = "") -> str:
    """A script that starts `services` after `seconds`, and then runs `afterwards`.

    It replaces an earlier time, and stops nothing yet. The start also waits while the script `check` prints something.
    """
    units = " ".join(map(unit_name, services))
    shared = {"folder": FOLDER, "armed": ARMED, "metric_file": METRIC_FILE}
    only_for_end = {"paused_units": units, "afterwards": afterwards, "unit": UNIT, "unit_file": UNIT_FILE}
    files = {
        f"{FOLDER}/check": check,
        f"{FOLDER}/wait": _with_variables(_WAIT_SCRIPT, **shared, recheck_s=str(RECHECK_S)),
        f"{FOLDER}/end": _with_variables(_END_SCRIPT, **shared, **only_for_end),
        UNIT_FILE: _UNIT.format(units=units, folder=FOLDER, armed=ARMED),
    }
    commands = [
        f"systemctl stop {UNIT} 2>/dev/null || true",
        f"mkdir -p {FOLDER}; touch {ARMED}; rm -f {METRIC_FILE}",
        f"echo $(($(date +%s) + {math.ceil(seconds)})) >{FOLDER}/until",
        *(f"printf %s {shlex.quote(text)} >{path}" for path, text in files.items()),
        f"systemctl enable --quiet --now {UNIT}",
    ]
    return "\n".join(commands)


def _with_variables(script: str, **values: str) -> str:
    variables = " ".join(f"{name}={shlex.quote(value)}" for name, value in values.items())
    return f"{variables}\n{script}"
