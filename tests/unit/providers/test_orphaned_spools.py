"""The events in a destroyed host's spool are kept and given to a running collector."""

import os
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from primetime.data.storage.spool.directory import Spool
from primetime.drivers.nspawn import state, volumes
from primetime.drivers.nspawn.state import Network, NodeRecord
from primetime.providers.local import orphaned_spools
from tests.support.shipping import SPOOL, Writer, event
from tests.support.suite.capabilities import lacks

RECORD = NodeRecord("collector-1", "10.0.0.9", 256, None, "bookworm", "/image", layers=("older",))
SSH = '#!/bin/sh\nwhile [ "$1" != -- ]; do shift; done\nshift\nexec sh -c "$*"\n'


@pytest.fixture
def network(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Network:
    monkeypatch.setattr(state, "STATE", tmp_path / "state")
    return Network("outlived")


def spool_in(upper: Path) -> Path:
    spool = upper / volumes.SPOOL
    spool.mkdir(parents=True)
    return spool


def test_segments_outlive_their_host_from_every_layer_of_its_disk(network: Network) -> None:
    own, older = map(spool_in, network.uppers(RECORD))
    (own / "spool.ulid").write_text(f"{SPOOL}\n")
    Writer(own, 3).write(event(3)).die()
    for number in (1, 2):
        Writer(older, number).write(event(number)).seal()
    try:  # shipped, and removed since
        os.mknod(own / f"{SPOOL}-w00-0000000001.sealed", 0o020000 | 0o600, os.makedev(0, 0))
    except PermissionError:
        lacks("a temporary folder that can hold overlayfs' whiteouts")
    volumes.retain_spool(network, RECORD)
    (volume,) = volumes.folder_of(network).iterdir()
    assert sorted(path.name for path in volume.iterdir()) == [
        f"{SPOOL}-w00-0000000002.sealed",
        f"{SPOOL}-w00-0000000003.open",
    ]


def test_an_empty_spool_leaves_nothing_behind(network: Network) -> None:
    (spool_in(network.uppers(RECORD)[0]) / "spool.ulid").write_text(f"{SPOOL}\n")
    volumes.retain_spool(network, RECORD)
    assert not volumes.folder_of(network).exists()


def test_a_running_collector_gets_complete_segments(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    programs, left, heir = tmp_path / "bin", tmp_path / "collector-1.17", tmp_path / "spool"
    for folder in (programs, left, heir):
        folder.mkdir()
    for name, text in {"ssh": SSH, "chown": "#!/bin/sh\n"}.items():
        (programs / name).write_text(text)
        (programs / name).chmod(0o755)
    monkeypatch.setenv("PATH", f"{programs}:{os.environ['PATH']}")
    Writer(left, 1).write(event(1)).seal()
    Writer(left, 2, reserve=1 << 20).write(event(2)).die()
    wanted = {path.name: path.read_bytes().rstrip(b"\0") for path in left.iterdir()}

    class Driver:
        def ex_left_spools(self) -> dict[str, Path]:
            return {left.name: left}

    node = SimpleNamespace(name="collector-2", groups=["collector", "shipper"])
    inventory: Any = SimpleNamespace(
        topology=SimpleNamespace(in_group=lambda group: [node]),
        located={"collector-2": SimpleNamespace(ssh_config="none")},
        settings=lambda _: {"collector_spool_path": str(heir)},
        down={},
    )
    monkeypatch.setattr(orphaned_spools, "driver_for", lambda topology: Driver())
    assert orphaned_spools.hand_over(inventory, lambda text: None) == 2
    assert {path.name: path.read_bytes() for path in heir.iterdir()} == wanted
    assert [segment.number for segment in Spool(heir).scan()] == [1, 2]
    assert not left.exists()
