"""The settings and files with which each host was last converged. FORMAT.md describes the record."""

from __future__ import annotations

import base64
import hashlib
import json
import zlib
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from pathlib import Path, PurePath
from typing import Any

from primetime.core import error_text, notices
from primetime.core.errors import PrimetimeError
from primetime.core.parsing import yaml_text
from primetime.core.paths import REPO, project
from primetime.core.project_folder import git_checkout
from primetime.core.version import VERSION
from primetime.inventory import standing_notes
from primetime.inventory.records.cluster_state import state_of
from primetime.inventory.records.converge_inputs import list_inputs
from primetime.rolespec.group_data import overrides
from primetime.rolespec.settings import setting_names
from primetime.topology import NodeSpec, Topology, host_groups
from primetime.topology.secrets import topology as secrets

NAME, FORMAT = "converged", 1
SETTING = "setting"
KEY = "key"
FILE = "file"
SECRET = "secret"  # only in the record, from a new value until the next converge
PROGRAM = "version"
UNFINISHED = "unfinished"
# The keys of a topology that reach hosts. `up` or the guards apply the others, or they become settings.
_KEYS = ("shows", "polls", "flows", "app", "operators", "audiences", "suggestions", "hardened", "keep_days")

Inputs = dict[str, str]  # "KIND NAME" → a digest, or the value itself where that cannot be private
ByHost = dict[str, Inputs]  # a scaling group has one entry for all its members


def declared(topology: Topology) -> ByHost:
    """The inputs that a converge from this checkout would have."""
    shared = {f"{PROGRAM} primetime": VERSION, **_keys(topology), **_files(topology)}
    shared |= standing_notes.as_inputs(topology)
    return {node.name: shared | _settings(topology, node) for node in host_groups.nodes_and_models(topology)}


def read(topology: Topology) -> ByHost:
    """The recorded inputs; none if the record is damaged. PrimetimeError if a newer version has written it."""
    text = state_of(topology).read_if_any(NAME)
    with suppress(ValueError, TypeError, KeyError, AttributeError, zlib.error):
        stored = json.loads(text)
        if stored["format"] > FORMAT:
            raise PrimetimeError("a newer primetime has recorded the last converge", hint="update primetime")
        packed = json.loads(zlib.decompress(base64.b64decode(stored["inputs"])))
        return {name: packed["all"] | own for name, own in packed["hosts"].items()}
    return {}


def note_begun(topology: Topology, inputs: ByHost) -> ByHost:
    """Mark the hosts that are about to get other inputs, since an interrupted converge leaves them with a mixture.

    Returns the record with these marks.
    """

    def mark(recorded: ByHost) -> ByHost:
        changing = [name for name in inputs if recorded.get(name, inputs[name]) != inputs[name]]
        return recorded | {name: recorded[name] | {UNFINISHED: "yes"} for name in changing}

    return _update(topology, mark)


def note_converged(topology: Topology, inputs: ByHost) -> None:
    """Record that these hosts have all of their inputs."""
    _update(topology, lambda recorded: recorded | inputs)


def note_new_secrets(topology: Topology, names: Collection[str]) -> None:
    """Mark the hosts that need these secrets. A converge then need not read any secret's age for its record."""

    def mark(recorded: ByHost) -> ByHost:
        marked = dict(recorded)
        for node in host_groups.nodes_and_models(topology):
            needed = set(names).intersection(secrets.readable(topology, node.groups))
            if node.name in recorded:
                marked[node.name] = recorded[node.name] | {f"{SECRET} {name}": "new" for name in needed}
        return marked

    _update(topology, mark)


def forget(topology: Topology, names: Collection[str]) -> None:
    """Drop the entries of hosts that were deleted, or that got files from elsewhere."""

    def drop(recorded: ByHost) -> ByHost:
        return {name: inputs for name, inputs in recorded.items() if name not in names}

    _update(topology, drop)


def _update(topology: Topology, change: Callable[[ByHost], ByHost]) -> ByHost:
    """Returns the new record. After a failure that is empty, with a notice, because only `plan` needs the record."""
    try:
        recorded = read(topology)
        changed = change(recorded)
        state = state_of(topology)
        if changed != recorded and state.exists():
            state.write(NAME, _encode(changed))
    except Exception as error:  # also libcloud's
        notices.send(f"warning: the applied settings were not recorded for plan: {error_text.describe(error)}")
        return {}
    return changed


def _encode(hosts: ByHost) -> str:
    common = next(iter(hosts.values()), {})
    for inputs in hosts.values():
        common = dict(common.items() & inputs.items())
    own = {name: dict(inputs.items() - common.items()) for name, inputs in hosts.items()}
    packed = zlib.compress(json.dumps({"all": common, "hosts": own}, sort_keys=True).encode())
    return json.dumps({"format": FORMAT, "inputs": base64.b64encode(packed).decode()})


def _settings(topology: Topology, node: NodeSpec) -> Inputs:
    inputs, settings = {}, setting_names()
    for name, value in overrides(host_groups.files_of(topology, node), topology.settings_on(node)).items():
        if name in settings and isinstance(value, int | float):
            inputs[f"{SETTING} {name}"] = f"={json.dumps(value)}"
        elif not callable(value):
            inputs[f"{SETTING} {name}"] = _digest(value)
    return inputs


def _keys(topology: Topology) -> Inputs:
    data = yaml_text.load(topology.text) or {}
    inputs = {f"{KEY} {key}": _digest(data[key]) for key in _KEYS if data.get(key)}
    hosts = {node.name: (sorted(node.groups), node.memory_mb) for node in host_groups.nodes_and_models(topology)}
    return inputs | {f"{KEY} groups": _digest(hosts)}


def _files(topology: Topology) -> Inputs:
    folder = project().resolve()
    tracked = {} if folder == REPO else git_checkout.staged_blobs(folder)  # the version stands for primetime's code
    applied = {"all", *topology.file_settings.topology_files}
    for node in host_groups.nodes_and_models(topology):
        applied.update(host_groups.files_of(topology, node))
    inputs = {}
    for path in map(Path, list_inputs(topology, folder, tracked)):
        is_of_others = path.parent.name == "group_data" and path.suffix == ".py" and path.stem not in applied
        if is_of_others or path.parts[0] == "inventories":
            continue
        with suppress(OSError), (folder / path).open("rb") as file:  # the converge reports a file that it needs
            inputs[f"{FILE} {path}"] = hashlib.file_digest(file, "sha256").hexdigest()[:12]
    return inputs


def _digest(value: object) -> str:
    """Equal for equal data in all checkouts and processes."""
    text = repr(_plain(value)).replace(str(project()), "")
    return hashlib.sha256(text.encode()).hexdigest()[:12]


def _plain(value: Any) -> object:
    if isinstance(value, Mapping):
        return sorted((repr(key), repr(_plain(item))) for key, item in value.items())
    if isinstance(value, set | frozenset):
        return sorted(repr(_plain(item)) for item in value)
    if isinstance(value, list | tuple):
        return [_plain(item) for item in value]
    if isinstance(value, PurePath):
        return str(value)
    has_address = " at 0x" in repr(value) and not isinstance(value, str)
    return type(value).__name__ if has_address else value
