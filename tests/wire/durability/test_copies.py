"""The order of writes, syncs and renames for backups, archives, Parquet files, the CA, and unpacked programs."""

import os
import subprocess
import tarfile
from pathlib import Path
from types import SimpleNamespace

import pytest
from pyinfra.api import StringCommand

from primetime.agents.audience import parquet
from primetime.certificates import own_authority
from primetime.converge import operations
from primetime.data.archive.places import open_destination
from tests.support.system_calls import replacement, traced

EIO = "Input/output error"


def test_a_piece_and_its_new_folder_are_on_disk_when_the_write_returns(tmp_path: Path) -> None:
    with traced(tmp_path) as calls:
        open_destination(str(tmp_path)).write("pieces/a", b"new")
    assert calls == [
        "write pieces/.a.new",
        "sync pieces/.a.new",
        "rename pieces/.a.new pieces/a",
        "sync pieces",
        "sync .",
    ]


def test_after_a_failed_sync_the_old_piece_stays(tmp_path: Path) -> None:
    open_destination(str(tmp_path)).write("a", b"old")
    with traced(tmp_path, fail="fsync"), pytest.raises(Exception, match=EIO):
        open_destination(str(tmp_path)).write("a", b"new")
    assert {path.name: path.read_text() for path in tmp_path.iterdir()} == {"a": "old"}


def test_a_show_s_file_replaces_the_old_one_only_when_it_is_on_disk(tmp_path: Path) -> None:
    new, target = tmp_path / "new", tmp_path / "show" / "events"
    new.write_text("events")
    with traced(tmp_path, fail="fsync", nth=1) as calls:
        with pytest.raises(OSError, match=EIO):
            parquet.replace(new, target)
        parquet.replace(new, target)
    assert calls == ["sync new FAILED", "sync new", "rename new show/events", "sync show", "sync ."]


def test_the_authority_s_key_is_on_disk_before_its_certificate(tmp_path: Path) -> None:
    with traced(tmp_path, fail="fsync"), pytest.raises(OSError, match=EIO):
        own_authority.authority(tmp_path)
    assert not (tmp_path / "certificate.pem").exists()
    with traced(tmp_path) as calls:
        own_authority.authority(tmp_path)
    assert [call for call in calls if "lock" not in call] == [*replacement("key.pem"), *replacement("certificate.pem")]


@pytest.mark.parametrize(
    ("fail", "expected"),
    [("", ["syncfs v1.new", "rename v1.new v1", "remove v1.tar"]), ("syncfs", ["syncfs v1.new FAILED"])],
)
def test_an_unpacked_folder_appears_only_when_it_is_on_disk(
    fail: str, expected: list[str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "systemd-detect-virt").symlink_to("/bin/false")  # not a container
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.setattr(operations, "host", SimpleNamespace(get_fact=lambda *_, **__: None))
    with tarfile.open(tmp_path / "v1.tar", "w") as tar:
        tar.add(__file__, "program")
    commands = operations.unpack_tar._inner("uploaded already", str(tmp_path / "v1"))
    lines = [each.get_raw_value() for each in commands if isinstance(each, StringCommand)]
    with traced(tmp_path, fail=fail) as calls:
        all(subprocess.run(line, shell=True, capture_output=True).returncode == 0 for line in lines)
    assert calls == ["write v1.new/program", *expected]
