"""Programs that are confined to some paths."""

import subprocess

import pytest

from primetime.drivers.processes import landlock
from primetime.topology import processes


@pytest.mark.needs("landlock")
@pytest.mark.parametrize(
    ("script", "works"),
    [
        ("mkdir data/a && cp conf data/a && ln data/a/conf data && rm -r data/a", True),
        *((script, False) for script in ("cat key", "rm key", "echo >conf", "ln -s ../key data && cat data/key")),
    ],
)
def test_a_confined_program_reaches_only_its_paths(tmp_path, script, works):
    (tmp_path / "data").mkdir(), (tmp_path / "conf").touch(), (tmp_path / "key").touch()
    command = landlock.confined(["sh", "-c", script], ["conf"], ["data"])
    assert (subprocess.run(command, cwd=tmp_path).returncode == 0) == works


def test_an_old_kernel_runs_the_program_with_a_warning(monkeypatch):
    monkeypatch.setattr(landlock, "_version", lambda: 1)
    assert landlock.confined(["java"], [], []) == ["java"]
    assert "delete any of your files" in processes.limits()[-1]
