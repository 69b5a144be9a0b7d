"""Finds the items, such as files, lines, keys and cron jobs, that a project's operations declare on a host."""

from __future__ import annotations

import re
from collections.abc import Collection, Container, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from pyinfra.api.host import Host

from primetime.converge import pyinfra_patches
from primetime.converge.operation_names import operation_name
from primetime.converge.project_code.services import SERVICE_OPERATIONS
from primetime.converge.project_code.state import ProjectState
from primetime.converge.removal import access, item_states, lasting
from primetime.converge.removal.claims import Claim, Shape
from primetime.converge.removal.declared import Declarations
from primetime.converge.removal.item_states import CRON_JOB, EDIT, FILE, GRANT, INSTANCE, KEY, LINE, LOGIN, MEMBER, Item
from primetime.converge.removal.places import Places
from primetime.converge.removal.premises import HostPremises
from primetime.converge.removal.readers import Readers
from primetime.converge.removal.record import Record, is_within_any
from primetime.core.unit_files import unit_name
from primetime.rolespec.settings import data_dirs

_INSTANCE_NAME = re.compile(r"(?<=@).+(?=\.\w+$)")
_KEY_OPERATIONS = ("user", "user_authorized_keys")


class Thing(NamedTuple):
    """The fields of an Item that follow from the arguments of its operation. `path` is its place as that spells it."""

    kind: str
    place: str
    label: str
    text: str = ""
    name: str = ""
    path: str = ""

    @property
    def key(self) -> str:
        return " ".join(filter(None, (self.kind, self.place, f"#{self.name}" if self.name else self.text)))


class Declared(NamedTuple):
    """An item, and the operation that makes it."""

    item: Item
    op_hash: str


def find_things(state: ProjectState, host: Host, claims: Sequence[Claim], places: Places) -> list[tuple[str, Thing]]:
    """The things of a project's operations, each after the hash of its operation."""
    things: list[tuple[str, Thing]] = []
    for op_hash in filter(state.ops[host].__contains__, state.project_order):
        data = state.ops[host][op_hash]
        function, arguments = pyinfra_patches.call_of(data)
        full_name = pyinfra_patches.full_name(data)
        if not (full_name.startswith(("pyinfra.", "primetime.")) and arguments.get("present", True)):
            continue
        title = data.global_arguments.get("name") or operation_name(state, op_hash)
        if function == "crontab":
            things.append((op_hash, _cron_job({**data.global_arguments, **arguments}, title)))
        elif full_name == "pyinfra.operations.server.user":
            things.append((op_hash, Thing(LOGIN, str(arguments["user"]), f"the login {arguments['user']}")))
        elif full_name in SERVICE_OPERATIONS:
            things += [(op_hash, thing) for thing in _instances_of({**data.global_arguments, **arguments})]
        if function in ("user", "system_user") and "user" in arguments:
            things += [(op_hash, _membership(str(arguments["user"]), group)) for group in list_groups(arguments)]
        for claim in claims:
            if claim.op_hash == op_hash:
                things += [(op_hash, thing) for thing in _things_of(claim, places, arguments, title)]
    return things


def find_items(
    host: Host,
    things: Sequence[tuple[str, Thing]],
    declared: Declarations,
    before: Record,
    premises: HostPremises,
    readers: Readers,
) -> dict[str, Declared]:
    """The items by their keys."""
    items = {}
    own_files = {path for resources in declared.roles.values() for path in resources.paths}
    own_files |= {f"{folder}/{name}" for folder in own_files for name in before.contents.get(folder, ())}
    data = data_dirs(host.groups)
    for op_hash, thing in things:
        group = premises.group_of(op_hash)
        item = new_item(thing, group, _is_own(thing, own_files, data, declared, before.lasting.get(group, ())))
        item["calls"] = premises[group].list_calls(op_hash)
        item["answers"] = premises[group].list_answers(op_hash, thing.label)
        if thing.path and not item_states.can_grant(item):  # no failed trial may give access again
            item["readers"] = readers.of_file(op_hash, thing.path)
        items[thing.key] = Declared(item, op_hash)
    return items


def new_item(thing: Thing, group: str, is_own: bool | None) -> Item:
    return Item(
        kind=thing.kind,
        place=thing.place,
        text=thing.text,
        name=thing.name,
        label=thing.label,
        group=group,
        premise="",
        readers={},
        is_own=is_own,
        proof="",
        is_named=False,
    )


def at_present_places(stored: Mapping[str, Item], places: Places, declared: Container[str]) -> dict[str, Item]:
    """The recorded items, with the keys that they would get now. A key and a line with its text are the same."""
    items: dict[str, Item] = {}
    for item in sorted(stored.values(), key=lambda item: bool(item["is_own"] and item["proof"])):
        thing = Thing(item["kind"], places.of_item(item), item["label"], item["text"], item["name"])
        if thing.kind in (KEY, LINE) and thing.key not in declared:
            other = thing._replace(kind=KEY if thing.kind == LINE else LINE)
            thing = other if other.key in declared else thing
        items[thing.key] = {**item, "kind": thing.kind, "place": thing.place}
    return items


def _things_of(claim: Claim, places: Places, arguments: Mapping[str, Any], title: str) -> Iterator[Thing]:
    path = places.path_of(claim)
    place = places.of_claim(claim)
    if claim.function in _KEY_OPERATIONS:
        for key in claim.lines:
            yield Thing(KEY, place, f"the key ...{key[-24:]} of {arguments['user']}", key, path=path)
    elif path.startswith("~") or claim.function in ("unpack_tar", "repo") or claim.shape == Shape.FOLDER:
        return
    elif claim.shape != Shape.EDITED:
        if claim.target != "/dev/null":  # a mask stays, like its package
            yield Thing(FILE, place, path, path=path)
    elif claim.patterns and len(claim.lines) == 1:  # the label lacks the line, which may have a password
        yield Thing(LINE, place, f'the line of "{title}" in {path}', claim.lines[0], path=path)
    else:
        yield Thing(EDIT, place, f'the edit of {path} by "{title}"', name=claim.function, path=path)
        for line in claim.lines:
            if access.can_grant(place) and access.grant_of(place, line):
                yield Thing(GRANT, place, f'a line of "{title}" in {path}', line, path=path)


def list_groups(arguments: Mapping[str, Any]) -> list[str]:
    """The supplementary groups in the arguments of an operation on a user."""
    given = arguments.get("groups") or ()
    lists = [given] if isinstance(given, str) else given
    return [group for each in lists for group in str(each).split(",")]


def _membership(user: str, group: str) -> Thing:
    return Thing(MEMBER, user, f"the group {group} of {user}", group)


def _instances_of(arguments: Mapping[str, Any]) -> Iterator[Thing]:
    """The instance that an operation enables or keeps running. A restart or reload declares nothing."""
    unit = unit_name(str(arguments.get("service")))
    is_handler = any(map(arguments.get, ("restarted", "reloaded", "_if")))
    is_wanted = arguments.get("enabled") or (arguments.get("running", True) and not is_handler)
    if is_wanted and _INSTANCE_NAME.search(unit) and not any(map(arguments.get, ("user_mode", "machine"))):
        yield Thing(INSTANCE, unit, unit)


def _cron_job(arguments: Mapping[str, Any], title: str) -> Thing:
    sudo_user = arguments.get("_sudo_user") if arguments.get("_sudo") else None
    user = arguments.get("user") or arguments.get("_su_user") or sudo_user or "root"
    name = arguments.get("cron_name") or ""
    return Thing(CRON_JOB, str(user), f'the cron job "{name or title}"', str(arguments["command"]).strip(), name)


def _is_own(
    thing: Thing, own_files: Collection[str], data: Sequence[str], declared: Declarations, effects: Container[str]
) -> bool | None:
    """Whether only its role has made it, as far as the record of roles shows that. `effects` are those of that role."""
    if thing.kind == CRON_JOB:
        return True if thing.name else None
    if thing.kind == INSTANCE:  # a package may need the instances of its own template
        template = _INSTANCE_NAME.sub("", thing.place)
        return any(path.endswith(f"/systemd/system/{template}") for path in own_files)
    if thing.kind == MEMBER:
        return None
    if thing.kind == KEY:
        user = thing.label.rpartition(" ")[2]
        return True if user != "root" and f"{lasting.LOGIN} {user}" in effects else None
    paths = () if access.can_grant(thing.place) else (thing.path, thing.place)  # a key in ~/.ssh is no data
    if any(is_within_any(path, data) for path in paths):
        return False
    if thing.kind == FILE and thing.path in own_files:
        return True
    return False if any(is_within_any(path, declared.everything.data) for path in paths) else None
