"""A cluster's history: with the state of local hosts, in the topology's bucket, or on every server.

Entries are only added, so no lock is needed. One that cannot be stored waits on this machine for the next command.
"""

from __future__ import annotations

import os
import subprocess
import tempfile
from collections.abc import Collection, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from primetime.core import history, ssh
from primetime.core.history import Entry
from primetime.core.paths import home
from primetime.drivers.nspawn.state import Network
from primetime.drivers.ssh import history as on_servers
from primetime.topology import Topology, backups, cloud_of, ec2_names
from primetime.topology.abilities import Ability

if TYPE_CHECKING:
    from primetime.inventory.ec2.resources import Aws

AT_ONCE = 8  # requests to S3


def queue(topology: str, entry: Entry) -> None:
    """Keep an entry on this machine until `send` has stored it."""
    _queue(topology).mkdir(parents=True, exist_ok=True, mode=0o700)
    (_queue(topology) / entry.id).write_text(history.encode([entry]))  # without a sync, which may take seconds


def queued(topology: str) -> list[Entry]:
    """The entries that wait on this machine, oldest first."""
    lines = []
    for path in _queue(topology).glob("*"):
        with suppress(FileNotFoundError):  # another command has just sent it
            lines.append(path.read_text())
    return history.decode("\n".join(lines))


def send(topology: Topology, within_s: float) -> None:
    """Store the queued entries with the cluster. They are dropped if there is no cluster, as after `down`.

    `within_s` limits the wait for hosts, but not that for AWS.
    """
    entries = queued(topology.name)
    if not entries:
        return
    if topology.can(Ability.RUN_HERE):
        _append_here(topology, entries, within_s)
    elif topology.servers:
        on_servers.append(topology.servers.site, entries, within_s)
    else:
        _upload(topology, entries)
    for entry in entries:
        (_queue(topology.name) / entry.id).unlink(missing_ok=True)
    with suppress(OSError):
        _queue(topology.name).rmdir()


def read(topology: Topology, last: int = 0, known: Collection[str] = ()) -> list[Entry]:
    """The stored entries without the ids in `known`, oldest first. With `last`, only so many of the newest."""
    if topology.can(Ability.RUN_HERE):
        entries = _read_here(topology)
    elif topology.servers:
        entries = on_servers.read(topology.servers.site)
    else:
        entries = _download(topology, last, known)
    return [entry for entry in entries if entry.id not in known][-last:]


def for_scheduled_backup(topology: Topology) -> dict[str, str]:
    """The fields of the job's configuration that locate the history. Only a bucket needs any."""
    if topology.can(Ability.RUN_HERE) or topology.servers:
        return {}
    return {"history": f"s3://{_bucket(topology)[1]}/{ec2_names.HISTORY}", "history_region": cloud_of(topology).region}


def _queue(topology: str) -> Path:
    return home() / "history" / topology


def _file(topology: Topology) -> Path:
    return Network(topology.name).folder / "history"


def _read_here(topology: Topology) -> list[Entry]:
    try:
        return history.decode(_file(topology).read_text(errors="replace"))
    except FileNotFoundError:
        return []


def _append_here(topology: Topology, entries: Sequence[Entry], within_s: float) -> None:
    try:
        file = _file(topology).open("a+b")
    except FileNotFoundError:
        return
    with file:
        size = file.tell()
        is_cut_short = size > 0 and os.pread(file.fileno(), 1, size - 1) != b"\n"
        file.write(b"\n" * is_cut_short + history.encode(entries).encode())
        file.flush()
        os.fsync(file.fileno())
    copy = f"cd {on_servers.JOB_FOLDER} && cat >.history && chmod 644 .history && mv .history {history.JOB_FILE}"
    for node in topology.in_group(backups.ROLE):
        with suppress(subprocess.TimeoutExpired), _file(topology).open() as lines:  # the next command copies it again
            words = ssh.command(str(Network(topology.name).ssh_config), node.name, copy)
            subprocess.run(words, stdin=lines, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, timeout=within_s)


def _bucket(topology: Topology) -> tuple[Aws, str]:
    from primetime.inventory.ec2.resources import aws  # imported late: other topologies need nothing of AWS

    region = cloud_of(topology).region
    services = aws(region)
    return services, ec2_names.bucket(topology.name, region, services.account)


def _has_bucket(services: Aws, bucket: str) -> bool:
    from primetime.drivers.aws.errors import NotFound

    try:
        services.storage.ex_check_container(bucket, ec2_names.HISTORY)
    except NotFound:
        return False
    return True


def _upload(topology: Topology, entries: Sequence[Entry]) -> None:
    from libcloud.common.types import LibcloudError

    services, bucket = _bucket(topology)
    try:
        for entry in entries:
            with tempfile.NamedTemporaryFile("w", prefix="primetime-") as file:
                print(history.encode([entry]), end="", file=file, flush=True)
                services.keep(topology.name, f"{ec2_names.HISTORY}/{entry.id}", Path(file.name))
            (_queue(topology.name) / entry.id).unlink(missing_ok=True)  # the time may not suffice for all
    except LibcloudError:
        if _has_bucket(services, bucket):
            raise


def _download(topology: Topology, last: int, known: Collection[str]) -> list[Entry]:
    from libcloud.storage.base import Container

    services, bucket = _bucket(topology)
    if not _has_bucket(services, bucket):
        return []
    storage, prefix = services.storage, f"{ec2_names.HISTORY}/"
    names = sorted(each.name for each in storage.iterate_container_objects(Container(bucket, {}, storage), prefix))
    wanted = [name for name in names if name.removeprefix(prefix) not in known][-last:]
    with ThreadPoolExecutor(AT_ONCE) as pool:
        contents = pool.map(lambda name: services.read(topology.name, name) or b"", wanted)
        return history.decode(b"\n".join(contents).decode(errors="replace"))
