"""Tests the alerts of a project's role on this machine, since the role's host has no Prometheus."""

import shutil
import subprocess

from primetime.artifacts.programs import ProgramSet
from primetime.core.errors import PrimetimeError
from primetime.core.records.steps import FAILED, OK, StepResult
from primetime.rolespec import alerts, promtool

PROMTOOL = ProgramSet("promtool", (), {"promtool": "usr/bin/promtool"}, ("prometheus",))


def check(role: str) -> StepResult:
    """Fails for an alert that Prometheus would refuse. Without promtool, it notes that they were not tested."""
    if not (declared := alerts.of([role])):
        return OK, ()
    try:
        program = shutil.which("promtool") or str(PROMTOOL.ensure() / "bin" / "promtool")
    except PrimetimeError as error:
        return OK, [f"roles/{role}/alerts.py was not tested: {error.message}"]
    output = subprocess.getoutput(promtool.check_command(alerts.rules(declared), program))
    problems = promtool.find_problems(output)
    return (FAILED if problems else OK), problems
