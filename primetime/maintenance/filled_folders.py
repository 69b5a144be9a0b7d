"""Finds the files of a host that exist nowhere else.

Every file in a role's folder counts, unless it still has the content that a role wrote, or the role declares it in
`replaceable_files`.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Collection, Iterable
from pathlib import PurePosixPath

from primetime.converge.removal.record import SPOOL_ROLES, UNITS, Record, Resources, is_within_any
from primetime.core import deletion, ssh
from primetime.core.errors import PrimetimeError
from primetime.drivers.ssh.site import PYTHON, source_of_call
from primetime.maintenance import filled_folders_on_host
from primetime.rolespec.built_in import is_built_in
from primetime.rolespec.settings import data_dirs, settings_classes

SEARCHED_S = 300.0


def find(
    connect: Callable[[], ssh.Host],
    record: Record,
    groups: Collection[str],
    skipped: Collection[str],
    *,
    disk: str = "",
    is_guest: bool = False,
) -> dict[str, list[str]]:
    """For each present or removed role, its folders with such files. Those of a host that fails to answer all count.

    The folders in `skipped` are left to the caller. With `disk`, only the disk of that path is searched. On a server
    where primetime `is_guest`, the folders that no role declares are its owner's.
    """
    groups = list(dict.fromkeys((*groups, *record.roles, *record.left)))
    skipped = [*skipped, *list_replaceable(groups), *_list_spools(record)]
    folders = list_folders(record, groups, skipped)
    has_project = not all(map(is_built_in, groups))
    if not (folders or has_project):
        return {}
    state_folders = {group: _list_state_folders(record, group) for group in groups if not is_built_in(group)}
    source = source_of_call(
        filled_folders_on_host,
        "find",
        folders={group: sorted({*folders.get(group, ()), *state_folders.get(group, ())}) for group in groups},
        skipped=skipped,
        unpacked=record.unpacked,
        disk=disk,
        has_others=has_project and not is_guest,
    )
    try:
        return dict(json.loads(connect().run(PYTHON, SEARCHED_S, source).rpartition("\n")[2]))
    except (PrimetimeError, ValueError):
        return folders or {filled_folders_on_host.OTHERS: ["its files cannot be listed"]}


def list_folders(record: Record, groups: Iterable[str], skipped: Collection[str]) -> dict[str, list[str]]:
    """The folders of data of each role that has some outside of `skipped`. A shared one is the first role's."""
    recorded = {**record.left, **record.roles}
    folders = {}
    for group in groups:
        paths = deletion.outermost([*data_dirs([group]), *recorded.get(group, Resources()).data])
        counted = [path for path in paths if not is_within_any(path, skipped)]
        if counted:
            folders[group] = counted
            skipped = [*skipped, *counted]
    return folders


def list_replaceable(groups: Collection[str]) -> list[str]:
    classes = [cls for group, cls in settings_classes().items() if group in groups]
    return [pattern for cls in classes for pattern in cls.replaceable_files]


def list_built_in_data_dirs() -> tuple[str, ...]:
    return data_dirs(filter(is_built_in, settings_classes()))


def _list_spools(record: Record) -> list[str]:
    """Their events are counted or drained."""
    recorded = {**record.left, **record.roles}
    return [path for group in SPOOL_ROLES for path in recorded.get(group, Resources()).data]


def _list_state_folders(record: Record, group: str) -> list[str]:
    """No operation names the `StateDirectory` of a role's own unit. It usually has the name of that unit."""
    resources = record.roles.get(group, Resources())
    own_units = [unit for unit in resources.units if f"{UNITS}/{unit}" in resources.paths]
    return [f"/var/lib/{PurePosixPath(unit).stem.rstrip('@')}" for unit in own_units]
