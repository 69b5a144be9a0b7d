"""A host's record of the files, lines, keys and cron jobs of a project's roles, and their removal (FORMAT.md).

Its text is sent to the host, so it imports only the standard library of Python 3.10.
"""

from __future__ import annotations

import json
import subprocess
import sys
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, TypedDict

from primetime.converge.put_back import kept_files, on_host
from primetime.converge.removal import access, item_states
from primetime.health import units

if TYPE_CHECKING:
    from primetime.converge.removal.item_states import Item, Spared

PATH = "/var/lib/primetime-declared.json"
STOPS = "stops"  # the verdict on a unit that goes


class Survey(TypedDict):
    """`matches` are the operations that would take a line for their own. `command` ends an item's access."""

    verdict: str
    matches: list[str]
    command: list[str]


class Outcome(TypedDict):
    """`readers` has `restart` or `reload` for each service that still runs on a removed file."""

    failures: list[str]
    readers: dict[str, str]


def begin(recorded: Mapping[str, Item], declared: Mapping[str, Item]) -> None:
    """Record the items that a converge is about to make. `recorded` are the earlier ones, at their present places."""
    _store(_with_declared(recorded, declared))


def note_written(keys: Sequence[str]) -> None:
    """Record these items as their operation has just left them, in case that the converge is killed."""
    items = _load()
    for key in items.keys() & keys:
        items[key]["written"] = item_states.observe(items[key])
    _store(items)


def end(
    declared: Mapping[str, Item], made: Sequence[str], found: Sequence[str], verdicts: Mapping[str, str], spared: Spared
) -> dict[str, list[str]]:
    """Record the present state of the items that were `made`. Those that were `found` are not a role's own.

    The withdrawn items in `verdicts` stay in the record until they are gone, or another operation has them. Returns the
    command that ends the access, for each one that still gives some.
    """
    items = _with_declared(_load(), declared)
    for key in made:
        items[key]["proof"] = item_states.observe(items[key])
        items[key].pop("written", None)
        items[key]["answers"] = declared[key]["answers"]
        if items[key]["kind"] == item_states.FILE and item_states.can_grant(items[key]):
            items[key]["grants"] = sorted(access.list_grants(items[key]["place"], item_states.read_lines(items[key])))
    for key in found:
        items[key]["is_own"] = items[key]["is_own"] and not items[key]["proof"]
    claims = item_states.Claims(spared)
    commands = {}
    for key in items.keys() & verdicts:
        item = items[key]
        is_removal = verdicts[key] in (item_states.GOES, STOPS)
        is_settled = verdicts[key] == item_states.IS_GONE or item["kind"] == item_states.GRANT
        if command := item_states.command_against(item, claims):
            commands[key] = command
        elif is_settled or (is_removal and _is_finished(item, claims)):
            item_states.forget(items.pop(key), claims)
        elif not is_removal:
            item["is_named"] = True
    _store(items)
    return commands


def survey(
    items: Mapping[str, Item], kept_units: Sequence[str], patterns: Sequence[Sequence[str]], spared: Spared
) -> dict[str, Survey]:
    """Judge withdrawn items. `patterns` are the (operation, place, option, pattern) of edits. This only reads."""
    claims = item_states.Claims(spared)
    surveys: dict[str, Survey] = {}
    verdicts = {key: item_states.judge(item) for key, item in items.items()}
    going = {item["place"] for key, item in items.items() if verdicts[key] == item_states.GOES}
    for key, item in items.items():
        verdict = verdicts[key]
        if verdict == item_states.IS_GONE and _list_unfinished_readers([item]):
            verdict = item_states.GOES
        elif (verdict == item_states.GOES and item["kind"] == item_states.INSTANCE) or (
            verdict == item_states.GOES and item_states.last_file_of_unit(item, going) not in ("", *kept_units)
        ):
            verdict = STOPS
        matches = [name for name, place, *pattern in patterns if place == item["place"] and _matches(item, pattern)]
        surveys[key] = {"verdict": verdict, "matches": matches, "command": item_states.command_against(item, claims)}
    return surveys


def clear(keys: Sequence[str], place: str) -> None:
    """Remove items that are in the way of the operation for `place`, and an empty folder there."""
    items = _list_removable(keys)
    if failures := list(_remove(items, ())):
        sys.exit("\n".join(failures))
    if not keys or any(item["place"].startswith(f"{place}/") for item in items):
        kept_files.remove_empty_folders(Path(place))


def remove(keys: Sequence[str], stopping: Sequence[str], spared: Spared) -> Outcome:
    """Remove the items that are still as a converge has left them. Those in `stopping` are units, which stop first.

    A service that reads one of the files gets it back if its next restart or reload fails.
    """
    claims = item_states.Claims(spared)
    removable = [item for item in _list_removable(keys) if not claims.include(item)]
    stopping_places = [item["place"] for item in _list(stopping)]
    failures = list(_remove(removable, stopping_places))
    return {"failures": failures, "readers": _list_unfinished_readers(_list(keys))}


def list_written_files() -> dict[str, tuple[str, str]]:
    """For each file that a project has written, its role and the SHA-256 that a converge has left it with."""
    files = [item for item in _load().values() if item["kind"] == item_states.FILE and item["proof"]]
    return {
        item["place"]: (item["group"], item["proof"].partition(" ")[0])
        for item in files
        if not item["proof"].startswith(item_states.LINK_TO)
    }


def _remove(items: Sequence[Item], stopping: Sequence[str]) -> Iterator[str]:
    """Yield a message for each item that cannot be removed."""
    for item in sorted(items, key=lambda item: item["place"].endswith(".service")):  # a timer would start it again
        try:
            if item["place"] in stopping:
                _stop(Path(item["place"]).name)
            else:
                for service in item["readers"]:
                    on_host.save_names(service, [item["place"]], "")
            item_states.remove(item)
        except (OSError, subprocess.CalledProcessError) as error:
            yield f"{item['label']} cannot be removed: {getattr(error, 'strerror', None) or error}"
    if any("/systemd/" in item["place"] for item in items):
        units.run("systemctl", "daemon-reload")


def _stop(unit: str) -> None:
    instances = unit.replace("@.", "@*.")
    units.run("systemctl", "disable", unit)
    units.run("systemctl", "stop", instances)
    units.run("systemctl", "reset-failed", instances)
    if unit.endswith(".service"):  # no trial will end a change that an interrupted converge has begun
        kept = kept_files.KeptFiles(unit.removesuffix(".service"))
        kept.forget(kept.entries)


def _list_unfinished_readers(items: Sequence[Item]) -> dict[str, str]:
    """The running services that have not accepted the removal of one of these items. A restart covers a reload."""
    readers: dict[str, str] = {}
    for service in sorted({service for item in items for service in item["readers"]}):
        paths = on_host.unfinished(service)
        actions = {item["readers"].get(service) for item in items if item["place"] in paths} - {None}
        if actions and units.read([f"{service}.service"])[0].state == "up":
            readers[service] = "restart" if "restart" in actions else "reload"
    return readers


def _is_finished(item: Item, claims: item_states.Claims) -> bool:
    is_gone = claims.include(item) or item_states.judge(item) == item_states.IS_GONE
    return is_gone and not _list_unfinished_readers([item])


def _matches(item: Item, pattern: Sequence[str]) -> bool:
    is_line = item["kind"] in item_states.LINES
    return is_line and bool(subprocess.run(["grep", *pattern], input=item["text"].encode(), capture_output=True).stdout)


def _with_declared(recorded: Mapping[str, Item], declared: Mapping[str, Item]) -> dict[str, Item]:
    items = dict(recorded)
    new_files = {item["place"] for item in recorded.values() if item.get("is_in_new_file")}
    withdrawn = [item for key, item in recorded.items() if key not in declared]
    withdrawn_files = {item["place"]: item for item in withdrawn if item["kind"] == item_states.FILE}
    for key, item in declared.items():
        if earlier := recorded.get(key):
            items[key] = {**earlier, **item, "proof": earlier["proof"]}
            items[key]["is_own"] = earlier["is_own"] and item["is_own"] is not False
            items[key]["answers"] = earlier.get("answers", item["answers"])
            items[key]["readers"] = {**earlier["readers"], **item["readers"]}  # `changed` hides an idle restart
            continue
        items[key] = _as_new(item, withdrawn_files.get(item["place"]))
        if item["place"] in new_files and item["kind"] in item_states.LINES:
            items[key]["is_in_new_file"] = True
    return items


def _as_new(item: Item, withdrawn_file: Item | None) -> Item:
    """The item as it is first recorded. A line is not in its place yet if the whole file is about to go."""
    new = item.copy()
    if item["kind"] in item_states.LINES:
        path = item_states.find_successor(withdrawn_file) if withdrawn_file else Path(item["place"])
        new["is_in_new_file"] = not (path and path.exists())
        was_there = bool(path and item_states.observe({**item, "place": str(path)}))
    else:
        was_there = item_states.observe(item) not in ("", item_states.NO_FILE)
    if new["is_own"] is None:
        new["is_own"] = not was_there
    return new


def _list_removable(keys: Sequence[str]) -> list[Item]:
    return [item for item in _list(keys) if item_states.judge(item) == item_states.GOES]


def _list(keys: Sequence[str]) -> list[Item]:
    return [item for key, item in _load().items() if key in keys]


def _load() -> dict[str, Item]:
    return json.loads(Path(PATH).read_text()) if Path(PATH).exists() else {}


def _store(items: Mapping[str, Item]) -> None:
    if not items:
        Path(PATH).unlink(missing_ok=True)
    elif items != _load():
        kept_files.write_json(Path(PATH), items)
