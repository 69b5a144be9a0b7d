"""The caller's shell changes no result."""

import subprocess
import sys
import time
from datetime import UTC, datetime
from zoneinfo import ZoneInfo

import pytest

from primetime.core.paths import REPO
from primetime.logs.query import parse_time

AWKWARD = {"PATH": "/nowhere", "LC_ALL": "POSIX", "LANGUAGE": "de", "PYTHONUTF8": "0", "PYTHONCOERCECLOCALE": "0"}


def test_a_command_writes_the_same_files_in_any_shell(tmp_path):
    command = [sys.executable, "-m", "primetime", "init", "tv"]
    subprocess.run(command, cwd=tmp_path, env={**AWKWARD, "PYTHONPATH": str(REPO)}, umask=0o077, check=True)
    assert {path.stat().st_mode & 0o777 for path in (tmp_path / "tv").rglob("*")} == {0o644, 0o755}


@pytest.mark.parametrize(("umask", "modes"), [(0o077, {0o600, 0o700}), (0o027, {0o640, 0o750}), (0, {0o644, 0o755})])
def test_an_archive_is_no_more_public_than_the_callers_umask_allows(tmp_path, umask, modes):
    program = (
        "import sys; from primetime.cli.environment import normalise; normalise(); "
        "from primetime.data.archive.places import open_destination; open_destination(sys.argv[1]).write('a/b/c', b'')"
    )
    subprocess.run([sys.executable, "-c", program, tmp_path / "out" / "archive"], cwd=REPO, umask=umask, check=True)
    assert {path.stat().st_mode & 0o777 for path in (tmp_path / "out").rglob("*")} == modes


def test_assertions_stay_in_force():
    program = "from primetime.cli.environment import normalise; normalise(); print(__debug__)"
    assert subprocess.check_output([sys.executable, "-c", program], cwd=REPO, env={"PYTHONOPTIMIZE": "1"}) == b"True\n"


def test_text_is_utf_8_and_system_programs_are_found(tmp_path):
    program = (
        "import os, sys; from primetime.cli.environment import normalise; normalise(); "
        "open(sys.argv[1], 'w').write('Zo\\xeb'); print('Zo\\xeb', flush=True); "
        "os.system('printenv LC_ALL LANGUAGE; echo \\u2192')"
    )
    done = subprocess.run(
        [sys.executable, "-c", program, tmp_path / "name"], cwd=REPO, env=AWKWARD, capture_output=True
    )
    assert (done.stdout.decode(), (tmp_path / "name").read_bytes().decode()) == ("Zoë\nC.UTF-8\n→\n", "Zoë")


@pytest.fixture
def berlin():
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3")  # needs no installed time zones
        time.tzset()
        yield
    time.tzset()


@pytest.mark.parametrize("zone", [None, ZoneInfo("Europe/Berlin")])
@pytest.mark.parametrize("text", ["2026-10-24 20:15", "20:15", "12h"])
def test_a_time_before_a_clock_change_has_its_own_offset(berlin, zone, text):
    winter = datetime(2026, 10, 25, 6, 15, tzinfo=UTC)
    assert parse_time(text, zone, winter) == datetime(2026, 10, 24, 18, 15, tzinfo=UTC)
