"""Decides by a host's record which paths belong to a role, as the kinds of `core/deletion.py`."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Iterable

import msgspec

from primetime.converge.removal.declared import OWN_PREFIXES, SYSTEM_PATH
from primetime.converge.removal.record import Record, Resources, is_within_any
from primetime.core import deletion
from primetime.core.errors import PrimetimeError
from primetime.drivers.ssh import on_server
from primetime.rolespec.built_in import is_built_in
from primetime.rolespec.settings import data_dirs

_BUILT_IN_DATA = ("/var/lib/", "/srv/app")


def configuration(group: str, paths: Iterable[str], record: Record, needed: Resources) -> dict[str, str]:
    """The kinds of the files that a role wrote at `paths`. Its data stays, even if the role wrote the first version."""
    # In /var and /srv, `data` also has the plain folders into which a role puts its files.
    data_folders = (*filter(SYSTEM_PATH.match, record.roles[group].data), *data_dirs([group]))
    written = deletion.written_paths(paths, record.contents, record.folders, is_built_in(group))
    kinds = {path: kind for path, kind in written.items() if not is_within_any(path, data_folders)}
    kinds |= {path: kind for path, kind in deletion.link_kinds(record.links).items() if path in kinds}
    parents = Resources(paths=tuple(deletion.our_parents(kinds)))
    unused_parents = parents.without(needed).paths
    return dict.fromkeys(unused_parents, deletion.FOLDER) | kinds


def data(group: str, paths: Iterable[str], record: Record, originals: on_server.Before | None) -> dict[str, str]:
    """The kinds of a removed role's folders for a purge. `originals` is a server's state before primetime came."""

    def kind_of(path: str) -> str:
        is_declared = path in (record.spool, *data_dirs([group])) or record.folders.get(path) == deletion.TREE
        if is_built_in(group) and group != "jenkins":  # jenkins_backup_path may be any folder
            is_declared = is_declared or path.startswith(_BUILT_IN_DATA)
        if originals and path in originals["data"]:
            return on_server.kind_of_data(path, originals["data"][path], is_declared)
        if is_declared:
            return deletion.TREE
        unrecorded_kind = deletion.FOLDER if SYSTEM_PATH.match(path) else deletion.FOREIGN  # see `_drop_foreign_data`
        return record.folders.get(path, unrecorded_kind)

    return {path: kind_of(path) for path in paths}


def unpackaged_paths(paths: Iterable[str], query: Callable[[str], str]) -> tuple[str, ...]:
    """The paths without those that a package has installed, and the role only replaced."""
    foreign = [path for path in paths if not path.startswith(OWN_PREFIXES)]
    owners = query(f"dpkg-query -S {shlex.join(foreign)} 2>/dev/null || true").splitlines() if foreign else []

    def is_packaged(path: str) -> bool:
        return any(line.endswith(f": {path}") for line in owners)

    return tuple(path for path in paths if not is_packaged(path))


def originals_of(server: str, query: Callable[[str], str]) -> on_server.Before:
    """The state of a server before primetime came."""
    file = f"{on_server.STATE}/before"
    try:
        output = query(f"cat {file} || true")
        last_line = output.strip().rpartition("\n")[2]
        return msgspec.json.decode(last_line, type=on_server.Before)
    except msgspec.DecodeError as error:
        problem = f"{server}: {file} cannot be read, so it is unknown which data the server had before"
        raise PrimetimeError(problem, hint="converge without --purge") from error
