"""The order of writes, syncs and renames in the programs that roles install on hosts."""

import hashlib
import io
import os
import re
import subprocess
import sys
import tarfile
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest import mock

import pytest

from primetime.converge.operations import rendered
from primetime.core.paths import REPO
from primetime.providers import image_cleanup
from primetime.providers.local import orphaned_spools
from roles.jenkins.settings import Jenkins
from tests.support.suite.capabilities import require
from tests.support.system_calls import traced, without_temporary_names
from tests.support.volumes import load_program, new_volume

EIO = "Input/output error"


def program(template: str) -> Any:
    return load_program(template, Path("/no-device"))


def script(path: Path, text: str) -> Path:
    path.parent.mkdir(exist_ok=True)
    path.write_text(text)
    path.chmod(0o755)
    return path


# The app's releases and slots


@pytest.fixture
def slots(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Any:
    monkeypatch.syspath_prepend(REPO / "primetime/agents/standalone/app")
    slots = program("app/slots.py")
    slots.CONFIG = tmp_path
    monkeypatch.setattr(slots.app_releases, "HOME", tmp_path)
    (tmp_path / "web.json").write_text('{"socket": "", "health": "/"}')
    (tmp_path / "state").mkdir()
    slots.STATE = tmp_path / "state"
    return slots


def receive(slots: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as tar:
        member = tarfile.TarInfo("run")
        member.size = 2
        tar.addfile(member, io.BytesIO(b":\n"))
    monkeypatch.setattr(sys, "stdin", SimpleNamespace(buffer=io.BytesIO(packed.getvalue())))
    slots.app_releases.receive("v1", hashlib.sha256(packed.getvalue()).hexdigest())


def test_a_release_is_on_disk_before_it_appears(slots: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with traced(tmp_path) as calls:
        receive(slots, monkeypatch)
    assert without_temporary_names(calls) == [
        *("write <releases/v1>/run", "syncfs <releases/v1>"),
        *("rename releases/v1", "sync releases"),
        "write assets/v1",  # it can be made again
    ]


def test_a_release_that_cannot_be_synced_is_removed(
    slots: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with traced(tmp_path, fail="syncfs"), pytest.raises(slots.Failed, match=EIO):
        receive(slots, monkeypatch)
    assert list((tmp_path / "releases").iterdir()) == []


def test_a_slot_s_link_and_variables_are_on_disk_before_the_record_that_names_them(slots: Any, tmp_path: Path) -> None:
    (tmp_path / "releases" / "v1").mkdir(parents=True)
    process = slots.Process("web")
    process.front.ask = lambda command: ""
    process.environment = lambda slot: tmp_path / f"{slot}.environment"
    process.setup_digest = lambda variables: "digest"
    with traced(tmp_path) as calls:
        process.place("blue", "v1", "SHOW=quiz")
    saving = ("write <state/web.json>", "sync <state/web.json>", "rename state/web.json", "sync state")
    assert without_temporary_names(calls) == [
        *("write <web.health>", "sync <web.health>", "rename web.health", "sync ."),
        *saving,  # that the slot has nothing
        *("write <blue.environment>", "sync <blue.environment>", "rename blue.environment", "sync ."),
        *("rename web/blue", "sync web"),
        *saving,
    ]


def test_after_a_failed_sync_the_last_record_of_the_slots_stays(slots: Any, tmp_path: Path) -> None:
    slots.Process("web").save(serving="blue")
    with traced(tmp_path, fail="fsync"), pytest.raises(OSError, match=EIO):
        slots.Process("web").save(serving="green")
    assert slots.Process("web").record["serving"] == "blue"


# Jenkins' home


@pytest.fixture
def jenkins_home(tmp_path: Path) -> list[str]:
    """The command, with one earlier archive that the next backup replaces."""
    script(tmp_path / "home" / "config.xml", "<hudson/>")
    for name in ("home-1.tar.gz", "home-1.tar.gz.sha256"):
        script(tmp_path / "backups" / name, "")
    settings = Jenkins(backup_path=str(tmp_path / "backups"), backup_keep=1)
    text = rendered(
        "primetime/agents/standalone/jenkins/jenkins-home.py.j2", jenkins=settings, home=str(tmp_path / "home")
    ).text
    return [sys.executable, str(script(tmp_path / "jenkins-home", text))]


def test_jenkins_archive_is_on_disk_before_an_old_one_is_removed(jenkins_home: list[str], tmp_path: Path) -> None:
    with traced(tmp_path / "backups") as calls:
        subprocess.run([*jenkins_home, "backup"], check=True)
    assert [re.sub(r"home-\d+T\d+Z", "next", call) for call in without_temporary_names(calls)] == [
        *("write <next.tar.gz>", "write next.tar.gz.sha256", "sync <next.tar.gz>", "sync next.tar.gz.sha256"),
        *("rename next.tar.gz", "sync .", "remove home-1.tar.gz", "remove home-1.tar.gz.sha256"),
    ]


@pytest.mark.parametrize("nth", [1, 2, 3])
def test_after_a_failed_sync_jenkins_old_archive_stays(jenkins_home: list[str], tmp_path: Path, nth: int) -> None:
    with traced(tmp_path, fail="fsync", nth=nth):
        done = subprocess.run([*jenkins_home, "backup"], capture_output=True, text=True)
    assert done.returncode == 1 and EIO in done.stderr
    assert (tmp_path / "backups" / "home-1.tar.gz").exists()
    assert not list((tmp_path / "backups").glob("*.new"))


# HDFS' name space


def name_space(tmp_path: Path, kind: str, *present: str) -> list[str]:
    """The command, with a NameNode that only writes VERSION."""
    for name in present:
        (tmp_path / "name" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "name" / name).touch()
    text = (REPO / "primetime/agents/standalone/hdfs/name-space").read_text().replace("/var/lib/hdfs", str(tmp_path))
    namenode = script(tmp_path / "namenode", "#!/bin/sh\nmkdir -p current && echo 1 > current/VERSION\n")
    return [str(script(tmp_path / "name-space", text)), kind, str(namenode)]


NAME_SPACES = {
    "may-format": ("lone", "may-format"),
    "joining": ("paired", "joining"),
    "sharing": ("paired", "current/VERSION"),
}


@pytest.mark.parametrize("marker", NAME_SPACES)
def test_a_name_space_is_on_disk_before_its_marker_is_removed_for_good(tmp_path: Path, marker: str) -> None:
    """A marker that returned after a power cut would have the name space replaced."""
    command = name_space(tmp_path, *NAME_SPACES[marker])
    with traced(tmp_path / "name") as calls:
        subprocess.run(command, check=True)
    assert calls[calls.index("write current/VERSION") + 1 :] == [
        *("sync current/VERSION", "sync current", "sync ."),
        *(f"remove {marker}", "sync ."),
    ]
    assert marker == "may-format" or calls[0] == "sync ."  # the marker, before the work that it announces


@pytest.mark.parametrize("marker", NAME_SPACES)
def test_a_name_space_that_cannot_be_synced_keeps_its_marker(tmp_path: Path, marker: str) -> None:
    command = name_space(tmp_path, *NAME_SPACES[marker])
    with traced(tmp_path, fail="fsync", only=tmp_path / "name" / "current" / "VERSION"):
        assert subprocess.run(command, capture_output=True).returncode == 1
    assert (tmp_path / "name" / marker).exists()


# Volumes


@pytest.fixture
def device(tmp_path: Path) -> Iterator[Path]:
    with new_volume(tmp_path / "volume", size=2 << 20) as device:
        yield device


def format_volume(device: Path, folder: Path) -> None:
    formatter = load_program("base/format_volume.py", device)
    formatter.STARTED = folder / "formatting"
    with mock.patch("ebs_device.SEARCHED", 2 << 20):
        formatter.format_volume("vol-0123", "primetime-test")


def test_formatting_is_recorded_on_disk_until_the_file_system_is_there(device: Path, tmp_path: Path) -> None:
    with traced(Path("/")) as calls:
        format_volume(device, tmp_path)
    records, disk = str(tmp_path / "formatting")[1:], str(device)[1:]
    calls = [call for call in calls if records in call or call.endswith(disk)]
    assert calls[0] == f"sync {records}"
    assert calls[-3:] == [f"sync {disk}", f"remove {records}/vol-0123", f"sync {records}"]


def test_a_volume_is_not_formatted_if_that_cannot_be_recorded(device: Path, tmp_path: Path) -> None:
    before = device.read_bytes()
    with traced(tmp_path, fail="fsync"), pytest.raises(OSError, match=EIO):
        format_volume(device, tmp_path)
    assert device.read_bytes() == before


@pytest.fixture
def data_disk(tmp_path: Path) -> Iterator[Any]:
    """The program, and a folder `hdfs` that is to move to `place`."""
    require("mount")
    data_disk = program("base/data_disk.py")
    data_disk.PLACE = tmp_path / "place"
    data_disk.PLACE.mkdir()
    script(tmp_path / "hdfs" / "VERSION", "namespaceID=1")
    yield data_disk
    subprocess.run(["umount", tmp_path / "hdfs"], capture_output=True)


def test_a_folder_s_copy_is_on_the_volume_before_it_takes_its_place(data_disk: Any, tmp_path: Path) -> None:
    with traced(tmp_path) as calls:
        data_disk.keep(tmp_path / "hdfs")
    assert [re.sub(r"place/[^/ ]*-hdfs", "copy", call) for call in calls if not call.startswith("write")] == [
        *("sync place", "syncfs copy"),
        *("rename hdfs hdfs.before-disk", "sync ."),
        *("remove copy.copied", "sync place"),
    ]


def test_a_folder_stays_if_its_copy_cannot_be_synced(data_disk: Any, tmp_path: Path) -> None:
    with traced(tmp_path, fail="syncfs"), pytest.raises(SystemExit, match=EIO):
        data_disk.keep(tmp_path / "hdfs")
    assert not (tmp_path / "hdfs.before-disk").exists()
    data_disk.keep(tmp_path / "hdfs")
    assert (tmp_path / "hdfs" / "VERSION").read_text() == "namespaceID=1"


# Logs, images, and segments of deleted hosts


def test_the_log_cursor_is_synced_before_it_replaces_the_last(tmp_path: Path) -> None:
    """The folder needs no sync: from an earlier cursor, lines are sent again."""
    sender = program("logs/sender.py")
    with traced(tmp_path, fail="fsync", nth=2) as calls:
        sender.remember(tmp_path / "cursor", b"first")
        with pytest.raises(OSError, match=EIO):
            sender.remember(tmp_path / "cursor", b"second")
    assert without_temporary_names(calls)[:3] == ["write <cursor>", "sync <cursor>", "rename cursor"]
    assert (tmp_path / "cursor").read_bytes() == b"first"


def test_records_of_log_files_are_on_disk_with_their_times_before_they_are_sent(tmp_path, monkeypatch) -> None:
    monkeypatch.syspath_prepend(REPO / "primetime/agents/standalone/logs")
    (tmp_path / "declared").write_text(f'{{"shop": {{"path": "{tmp_path}/a.log"}}}}')
    (tmp_path / "a.log").write_text("line\n")
    sent, report, channel = [], program("logs/sender.py").Report(), program("logs/file_channel.py").FileChannel
    for nth in (1, 2):  # the file, and its folder
        with traced(tmp_path, fail="fsync", nth=nth), pytest.raises(OSError, match=EIO):
            channel(
                tmp_path / "declared", tmp_path / "files", 1024, lambda *request: sent.append(request), report
            ).forward()
    assert sent == [] and b"line" in (tmp_path / "files").read_bytes().partition(b"\n")[2]


def test_a_stopping_log_sender_sends_what_a_slow_journalctl_has_not_printed_yet(tmp_path, monkeypatch) -> None:
    slow = r"""case $* in *--follow*) exec sleep 60 ;; esac; sleep 0.1; printf '__CURSOR=c\nMESSAGE=last\n\n'"""
    script(tmp_path / "journalctl", f"#!/bin/sh\n{slow}\n")
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    sender, batches = program("logs/sender.py"), []
    monkeypatch.setattr(sender, "send", lambda _, batch, __: batches.append(batch))
    with monkeypatch.context() as patch:
        patch.setattr(sender.signal, "signal", lambda _, handler: handler())
        sender.main("", str(tmp_path / "cursor"), "64", "10")
    assert (batches, (tmp_path / "cursor").read_bytes()) == ([b"__CURSOR=c\nMESSAGE=last\n\n"], b"c")


def test_a_secret_is_overwritten_on_disk_before_its_file_is_removed_from_an_image(tmp_path: Path) -> None:
    script(tmp_path / "etc" / "redis.conf", "requirepass hunter2")
    with traced(tmp_path, fail="fsync"), pytest.raises(OSError, match=EIO):
        image_cleanup.clean(tmp_path, [b"hunter2"])
    script(tmp_path / "etc" / "redis.conf", "requirepass hunter2")
    with traced(tmp_path) as calls:
        image_cleanup.clean(tmp_path, [b"hunter2"])
    assert calls == ["write etc/redis.conf", "sync etc/redis.conf", "remove etc/redis.conf"]


SEGMENT = "01JD0000000000000000000000-w00-0000000001.sealed"


@pytest.fixture
def hand_over(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Any:
    """Moves a segment from `left` to `spool`, through an ssh that runs its command on this machine."""
    script(tmp_path / "bin" / "ssh", '#!/bin/sh\nwhile [ "$1" != -- ]; do shift; done\nshift\nexec sh -c "$*"\n')
    script(tmp_path / "bin" / "chown", "#!/bin/sh\n")
    monkeypatch.setenv("PATH", f"{tmp_path / 'bin'}:{os.environ['PATH']}")
    script(tmp_path / "left" / SEGMENT, "E1 0 0 0\n")
    (tmp_path / "spool").mkdir()

    class Driver:
        def ex_left_spools(self) -> dict[str, Path]:
            return {"collector-1": tmp_path / "left"}

    node = SimpleNamespace(name="collector-2", groups=["collector", "shipper"])
    inventory: Any = SimpleNamespace(
        topology=SimpleNamespace(in_group=lambda group: [node]),
        located={"collector-2": SimpleNamespace(ssh_config="none")},
        settings=lambda _: {"collector_spool_path": str(tmp_path / "spool")},
        down={},
    )
    monkeypatch.setattr(orphaned_spools, "driver_for", lambda topology: Driver())
    return lambda: orphaned_spools.hand_over(inventory, lambda text: None)


def test_a_deleted_host_s_segment_is_removed_when_another_has_it_on_disk(hand_over: Any, tmp_path: Path) -> None:
    with traced(tmp_path) as calls:
        hand_over()
    assert without_temporary_names(calls) == [
        *(f"write <spool/{SEGMENT}>", f"sync <spool/{SEGMENT}>", f"rename spool/{SEGMENT}", "sync spool"),
        f"remove left/{SEGMENT}",
    ]


@pytest.mark.parametrize("failing", ["spool/.taken", "spool"])
def test_a_deleted_host_s_segment_stays_if_the_other_cannot_sync(hand_over: Any, tmp_path: Path, failing: str) -> None:
    with traced(tmp_path, fail="fsync", only=tmp_path / failing), pytest.raises(Exception, match=EIO):
        hand_over()
    assert (tmp_path / "left" / SEGMENT).exists()
