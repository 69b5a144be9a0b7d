"""Commands refuse a file beyond its limit with the cause, in 2 GB of address space. docs/supported.md lists them."""

import os
import subprocess
import sys
import zipfile

import pytest

from primetime.artifacts.release import python_packages
from primetime.core.errors import UsageError
from primetime.core.paths import REPO
from primetime.topology.parsing import hosts_from
from tests.support.backups import SHOWS, STORE_TOPOLOGY

pytestmark = pytest.mark.release

TOPOLOGY = f"{STORE_TOPOLOGY}  sql: {{roles: [warehouse], count: 1, memory_mb: 1024}}\n"
RUNDOWN = f"show audience {SHOWS[1]} --rundown big"


def zeros(size):
    def write(path):
        path.touch()
        os.truncate(path, size)

    return write


def text(line, times=1):
    return lambda path: path.write_text(line * times)


def workbook(path):
    """Only the directory says that the sheet is large, so nothing else may be read."""
    with zipfile.ZipFile(path, "w") as archive:
        archive.writestr("xl/worksheets/sheet1.xml", "")
        archive.infolist()[0].file_size = 500_000_001


HUGE = zeros(5_000_000_001)
MERGES = "a0: &a0 {k: v}\n" + "".join(f"a{n + 1}: &a{n + 1} {{<<: [*a{n}, *a{n}]}}\n" for n in range(40))
# name: (file, its content, command, the limit as the message and the manual give it)
CASES = {
    "topology": ("t.yml", HUGE, "secret list", "10 MB"),
    "merge keys": ("t.yml", text(MERGES), "secret list", "1,000,000 values"),
    "project file": ("primetime.toml", HUGE, "secret list", "10 MB"),
    "group data": ("group_data/all.py", HUGE, "secret list", "10 MB"),
    "deploy": ("deploy.py", HUGE, "check", "10 MB"),
    "role": ("roles/web/settings.py", HUGE, "secret list", "10 MB"),
    "checks": ("roles/web/verify.py", HUGE, "check", "10 MB"),
    "template": ("templates/web/site.j2", HUGE, "check", "10 MB"),
    "requirements": ("roles/requirements.txt", HUGE, "check", "10 MB"),
    "secret": ("big", HUGE, "secret set warehouse_app <big", "10 MB"),
    "viewers": ("big", HUGE, "forget --file - <big", "10 MB"),
    "drill": ("big", HUGE, "drill --dry-run big", "10 MB"),
    "saved plan": ("big", HUGE, "converge --plan big", "100 MB"),
    "rundown": ("big", zeros(100_000_001), RUNDOWN, "100 MB"),
    "endless rundown": ("big", lambda path: path.symlink_to("/dev/zero"), RUNDOWN, "100 MB"),
    "rows": ("big", text("0:00,1:00,Part\n", 100_001), RUNDOWN, "100,000 rows"),
    "cells": ("big", text("0:00,1:00,Part" + "," * 198 + "\n", 50_000), RUNDOWN, "10,000,000 cells"),
    "friends": ("big", HUGE, "audience friends big", "5 GB"),
    "row": ("big", text("a,", 500_001), "audience friends big", "1,000,000 characters"),
    "workbook": ("big", workbook, "audience friends big", "500 MB"),
}


def refusal(folder, name, write, command):
    (folder / name).parent.mkdir(parents=True, exist_ok=True)
    (folder / "primetime.toml").touch()
    (folder / "t.yml").write_text(TOPOLOGY)
    write(folder / name)
    environment = {"PATH": os.environ["PATH"], "PYTHONPATH": str(REPO), "PRIMETIME_HOME": str(folder / "home")}
    topology = "" if command == "check" else "-t ./t.yml"
    script = f'ulimit -v 2000000 && "$0" -m primetime {command} {topology}'
    done = subprocess.run(
        ["sh", "-c", script, sys.executable], cwd=folder, env=environment, capture_output=True, text=True
    )
    (folder / name).unlink()
    assert done.returncode == 2, done.stderr
    return done.stderr


@pytest.mark.parametrize("case", CASES)
def test_a_file_beyond_its_limit_is_refused(case, tmp_path):
    *given, limit = CASES[case]
    assert f"more than {limit}" in refusal(tmp_path, *given)
    assert limit in (REPO / "docs/supported.md").read_text()


def test_lists_of_servers_and_of_requirements_have_a_limit(tmp_path):
    for path in (hosts_from.file_of(tmp_path / "t.yml"), tmp_path / "requirements.txt"):
        zeros(10_000_001)(path)
    with pytest.raises(UsageError, match="more than 10 MB"):
        hosts_from.stored(tmp_path / "t.yml", "web")
    with pytest.raises(UsageError, match="more than 10 MB"):
        python_packages.find(tmp_path)


def test_a_wrong_file_within_the_limit_is_refused_at_its_start(tmp_path):
    assert "big:1: a NUL character" in refusal(tmp_path, "big", zeros(3_000_000_000), "audience friends big")
