"""The scripts that end a host's maintenance, run in a temporary folder with a systemctl that only records its calls."""

import os
import subprocess
from pathlib import Path

import pytest

from primetime.maintenance import pause


@pytest.fixture
def host(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The folder with all files of a pause. The host is fit after its first `sleep`."""
    programs = {"systemctl": f'echo "$@" >>{tmp_path}/calls', "sleep": f"mv {tmp_path}/host/metric {tmp_path}/fit"}
    for name, text in programs.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{text}\n")
        (tmp_path / name).chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    (tmp_path / "host").mkdir()
    for setting, name in {"FOLDER": "pause", "ARMED": "armed", "METRIC_FILE": "metric", "UNIT_FILE": "unit"}.items():
        monkeypatch.setattr(pause, setting, str(tmp_path / "host" / name))
    monkeypatch.setattr(pause, "UNIT", "primetime-test-pause.service")
    return tmp_path / "host"


def test_an_expired_pause_waits_until_the_host_is_fit_and_then_leaves_nothing(host: Path) -> None:
    fit = host.with_name("fit")
    script = pause.arm(["relay", "relay.timer"], 0, "systemctl 'load regions'", f"test -e {fit} || echo 'it is unfit'")
    subprocess.run(["sh", "-ec", script], check=True)

    output = subprocess.check_output(["sh", host / "pause/wait"], text=True, timeout=60)

    assert output == "the maintenance has expired, but this host stays out of service: it is unfit\n"
    assert fit.read_text() == "primetime_maintenance_overdue 1\n"
    calls = host.with_name("calls").read_text().splitlines()
    assert calls[-3:] == ["start relay.service relay.timer", "load regions", "daemon-reload"]
    assert list(host.iterdir()) == []
