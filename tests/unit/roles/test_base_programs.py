"""The shell programs of the role base, on this test's own folders. Stand-ins replace getent, systemd and mountpoint."""

import base64
import os
import pwd
import subprocess

import pytest

from primetime.core.paths import REPO
from roles.base import operators

USER = pwd.getpwuid(os.getuid()).pw_name


@pytest.fixture
def environment(tmp_path):
    stand_ins = {
        "getent": f"echo {USER}:x:1:1::{tmp_path}:/bin/sh",
        "systemctl": "exit 5",  # the timer is not loaded
        "systemd-run": f'echo "$*" >{tmp_path}/timer',
        "mountpoint": 'test -e "$2/mounted"',
    }
    (tmp_path / "bin").mkdir()
    for name, text in stand_ins.items():
        (tmp_path / "bin" / name).write_text(f"#!/bin/sh\n{text}\n")
        (tmp_path / "bin" / name).chmod(0o755)
    return {"PATH": f"{tmp_path}/bin:{os.environ['PATH']}"}


@pytest.fixture
def keys_file(environment):
    def run(action, content=None, *arguments):
        encoded = [] if content is None else [base64.b64encode(content.encode()).decode()]
        command = operators._command(USER, action, *encoded, *arguments)
        return subprocess.check_output(command, shell=True, env=environment, text=True)

    return run


def test_a_first_file_of_keys_is_private_and_a_later_one_keeps_its_mode(keys_file, tmp_path):
    file = tmp_path / ".ssh/authorized_keys"
    assert keys_file("read") == ".\n"
    keys_file("write", "first\n")
    assert (file.parent.stat().st_mode & 0o777, file.stat().st_mode & 0o777) == (0o700, 0o600)
    file.chmod(0o640)
    keys_file("write", "second\n\n")
    assert (keys_file("read"), file.stat().st_mode & 0o777) == ("second\n\n.\n", 0o640)


@pytest.mark.parametrize(("actions", "kept"), [(["confirm", "finish"], "new"), (["finish"], "old")])
def test_tried_keys_stay_only_if_they_are_confirmed(keys_file, tmp_path, actions, kept):
    file = tmp_path / ".ssh/authorized_keys"
    keys_file("write", "old")
    keys_file("try", "new", "30")
    timer = (tmp_path / "timer").read_text()
    assert f"--unit {operators.TRIAL} --on-active=30 " in timer
    assert timer.endswith(f" mv {file}.primetime-old {file}\n")
    for action in actions:
        keys_file(action)
    assert {path.name: path.read_text() for path in file.parent.iterdir()} == {file.name: kept}


def test_keys_are_not_tried_without_the_timer_that_restores_them(keys_file, tmp_path):
    keys_file("write", "old")
    (tmp_path / "bin/systemd-run").write_text("#!/bin/sh\nexit 1\n")
    with pytest.raises(subprocess.CalledProcessError):
        keys_file("try", "new", "30")
    assert keys_file("read") == "old.\n"


def test_only_a_folder_that_has_moved_to_the_disk_can_lose_its_mount(environment, tmp_path):
    for folder in ("disk/mounted", "disk/srv-lost", "disk/srv-kept", "srv/kept/mounted", "srv/lost", "srv/new"):
        (tmp_path / folder).mkdir(parents=True)
    command = ["sh", REPO / "roles/base/lost_mounts.sh", "disk", "srv/kept", "srv/lost", "srv/new"]
    assert subprocess.check_output(command, cwd=tmp_path, env=environment, text=True) == "srv/lost\n"
    (tmp_path / "disk/mounted").rmdir()
    assert subprocess.check_output(command, cwd=tmp_path, env=environment, text=True) == "disk\nsrv/lost\n"


def test_a_link_to_keys_in_a_missing_folder_is_read_as_no_keys(keys_file, tmp_path):
    (tmp_path / ".ssh").mkdir()
    (tmp_path / ".ssh/authorized_keys").symlink_to(tmp_path / "unmounted/keys")
    assert keys_file("read") == ".\n"
    with pytest.raises(subprocess.CalledProcessError):
        keys_file("write", "new")
    assert (tmp_path / ".ssh/authorized_keys").is_symlink()
