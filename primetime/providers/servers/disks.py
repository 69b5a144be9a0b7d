"""Checks the disks of a server: that of the system, and each other one that holds a role's folder."""

from __future__ import annotations

from collections.abc import Iterator

from primetime.core.filesystem import bind_mount
from primetime.core.paths import page
from primetime.providers.doctor.checks import BROKEN, WARNING, Finding
from primetime.providers.servers.subject import Subject

NEW_MB = 2000  # free disk for the packages and jars of a first converge
SLOW_SYNC_MS = 20.0  # a collector answers a request only after a sync


def check(subject: Subject, verdict: str) -> Iterator[Finding]:
    """`verdict` is that of an unfit disk other than the system's."""
    (system, *others), needed_mb = subject.facts["disks"], subject.setting("free_disk_mb")
    is_data_elsewhere = not system["has_data"] and any(disk["has_data"] for disk in others)
    first_mb = 0 if subject.found.is_converged else NEW_MB
    yield _check_space("disk", system["folders"][0], system["free_mb"], needed_mb + first_mb, BROKEN)
    yield _check_sync("sync", system["folders"][0], system["sync_ms"], BROKEN, may_be_slow=is_data_elsewhere)
    for number, disk in enumerate(others, 2):
        folders = ", ".join(disk["folders"])
        yield _check_space(f"disk {number}", folders, disk["free_mb"], needed_mb, verdict)
        yield _check_sync(f"sync {number}", folders, disk["sync_ms"], verdict, may_be_slow=not disk["has_data"])
    for point in subject.facts["unmounted"]:
        fix = f"mount {point}, or see {page('repair/disks.md')} if its disk is lost"
        yield Finding("mount", f"{point} is in /etc/fstab, but not mounted", WARNING, fix)
    for link, target in subject.facts["links"].items():
        fix = bind_mount.instead_of_link(link, target)
        yield Finding("link", f"{link} is a link, so services cannot wait for its disk", WARNING, fix)


def _check_space(name: str, folders: str, free_mb: int, needed_mb: int, verdict: str) -> Finding:
    found = f"{free_mb} MiB free in {folders}"
    return Finding(name, found) if free_mb >= needed_mb else Finding(name, found, verdict, f"free {needed_mb} MiB")


def _check_sync(name: str, folders: str, sync_ms: float | None, verdict: str, *, may_be_slow: bool) -> Finding:
    if sync_ms is None:
        return Finding(name, f"{folders} cannot be written", verdict, "repair its disk")
    found = f"{sync_ms:.1f} ms in {folders}"
    if sync_ms > SLOW_SYNC_MS and not may_be_slow:
        return Finding(name, found, WARNING, "each acknowledgement waits for this: use a faster disk")
    return Finding(name, found)
