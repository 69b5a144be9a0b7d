"""Spools of deleted local hosts: other collectors take over their segments, and the shippers there store them.

On EC2 the guards do this (docs/hosts/ec2-details.md). A segment's name is unique, so a segment can move to any spool.
"""

from __future__ import annotations

import json
import shlex
import shutil
from pathlib import Path

from primetime.core import ssh
from primetime.core.errors import PrimetimeError
from primetime.core.event import ID_LENGTH
from primetime.core.messages.progress import Progress
from primetime.core.paths import program_beside
from primetime.data.storage.spool.directory import HANDED_OVER, Spool
from primetime.drivers.base import KeepsSpools
from primetime.inventory.model import Inventory
from primetime.inventory.providers import driver_for
from primetime.rolespec.settings import from_data, settings_classes
from primetime.topology import Topology

AT_ONCE = 4  # foreign segments in a spool: the collector's own events take precedence
TIMEOUT_S = 600.0  # for a shipper that is busy with a burst

_ADOPT = program_beside(__file__, "adopt_segment.sh")


def hand_over(inventory: Inventory, progress: Progress) -> int:
    """Move every segment of deleted hosts to a running collector; returns the number of segments moved.

    Can be interrupted at any point: a local segment is deleted only when the other host has it on disk.
    """
    driver = driver_for(inventory.topology)
    orphans = driver.ex_left_spools() if isinstance(driver, KeepsSpools) else {}
    collectors = inventory.topology.in_group("collector")
    heirs = [
        node
        for node in inventory.topology.in_group("shipper")
        if node in collectors and node.name not in inventory.down
    ]
    if orphans and not heirs:
        progress(f"{', '.join(orphans)}: deleted without a drain, and no collector is left to take over its spool")
        return 0
    moved = 0
    for number, (name, folder) in enumerate(orphans.items()):
        heir = heirs[number % len(heirs)]
        spool = str(getattr(from_data(settings_classes()["collector"], inventory.settings(heir)), "spool_path"))  # noqa: B009
        segments = sorted(path for path in folder.iterdir() if path.suffix in (".open", ".sealed"))
        sources = {segment.name[:ID_LENGTH] for segment in segments}
        for segment in segments:
            progress(f"{heir.name} takes over from {name}: {segment.name}")
            _give(inventory.located[heir.name].ssh_config, heir.name, spool, segment, sources)
            segment.unlink()
            moved += 1
        ulid = Spool(folder).ulid()
        if ulid:  # the heir's shipper records that this spool has ended
            (folder / f"{ulid}{HANDED_OVER}").write_text(json.dumps(Spool(folder).last_numbers()))
            (folder / "spool.ulid").unlink()
        for marker in folder.glob(f"*{HANDED_OVER}"):
            _give(inventory.located[heir.name].ssh_config, heir.name, spool, marker, set())
        shutil.rmtree(folder)
    return moved


def forget(topology: Topology) -> None:
    """Delete all spools that deleted hosts have left behind."""
    driver = driver_for(topology)
    for folder in (driver.ex_left_spools() if isinstance(driver, KeepsSpools) else {}).values():
        shutil.rmtree(folder)


def _give(config: str, heir: str, spool: str, segment: Path, sources: set[str]) -> None:
    arguments = shlex.join([spool, segment.name, "|".join(sorted(sources)), str(AT_ONCE)])
    script = f"set -- {arguments}\n{_ADOPT}"
    content = segment.read_bytes().rstrip(b"\0")  # preallocated space that was never written
    try:
        result = ssh.Host(config, heir).attempt(script, TIMEOUT_S, content)
    except ssh.TimedOut:
        raise PrimetimeError(
            f"{heir} has not shipped a foreign segment for {TIMEOUT_S:.0f} s", hint="see its shipper's log"
        ) from None
    if result.returncode:
        raise PrimetimeError(f"{heir} cannot take over {segment.name}: {ssh.failure(result)}")
