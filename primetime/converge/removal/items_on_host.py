"""A host's record of the files, lines, keys and cron jobs of a project's roles, and their removal (FORMAT.md).

Its text is sent to the host, so it imports only the standard library of Python 3.10.
"""

from __future__ import annotations

import json
import os
import pwd
import subprocess
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import TypedDict

from primetime.converge import crontab_lines
from primetime.converge.put_back import kept_files, on_host
from primetime.health import units

PATH = "/var/lib/primetime-declared.json"
REPLACED = "/var/lib/primetime-replaced"
UNITS = "/etc/systemd/system"
PACKAGED_UNITS = "/lib/systemd/system"
# The kinds of items.
FILE = "file"
LINE = "line"
KEY = "key"
CRON_JOB = "cron"
EDIT = "edit"  # of a file. It is never undone
LOGIN = "login"  # an account, which stays too
# The verdicts on an item that is no longer declared. Any other is the reason for which it stays.
GOES = "goes"
STOPS = "stops"  # a unit, which then goes
IS_GONE = "is gone"


class Item(TypedDict):
    """`place` is a path, or the user of a cron job or login. A key's path may begin with `~USER`.

    `text` is a line, a key or a job's command, and `name` a job's name. `readers` has `restart` or `reload` for each
    service that reads the file. `proof` is the item as a converge has last left it. `is_own` is None until the host
    has seen whether the item was there before its role.
    """

    kind: str
    place: str
    text: str
    name: str
    label: str
    group: str
    premise: str
    readers: dict[str, str]
    is_own: bool | None
    proof: str
    is_named: bool


def begin(declared: Mapping[str, Item]) -> None:
    """Record the items that a converge is about to make."""
    _store(_with_declared(declared))


def end(
    declared: Mapping[str, Item], made: Sequence[str], found: Sequence[str], named: Mapping[str, Item], gone: list[str]
) -> None:
    """Record the present state of the items that were `made`. Those that were `found` are not a role's own."""
    items = _with_declared(declared)
    for key in made:
        items[key]["proof"] = _observe(items[key])
    for key in found:
        items[key]["is_own"] = False
    items |= {key: {**item, "is_named": True} for key, item in named.items()}
    _store({key: item for key, item in items.items() if key not in gone})


def survey(items: Mapping[str, Item], managed_units: Sequence[str]) -> dict[str, str]:
    """The verdict on each of these items. This only reads."""
    verdicts = {}
    for key, item in items.items():
        verdict = _judge(item)
        is_unit = verdict == GOES and _unit_of(item) not in ("", *managed_units)
        verdicts[key] = STOPS if is_unit and not Path(PACKAGED_UNITS, _unit_of(item)).exists() else verdict
    return verdicts


def remove(keys: Sequence[str], stops: bool) -> None:
    """Remove the items that are still as a converge has left them. With `stops`, they are units, which stop first.

    A service that reads one of the files restarts or reloads, and gets the file back if that fails.
    """
    items = [item for key, item in _load().items() if key in keys and _judge(item) == GOES]
    readers = {} if stops else _list_readers(items)
    for service in readers:
        on_host.save(service, _paths_read_by(service, items), "", {})
    for item in sorted(items, key=lambda item: item["place"].endswith(".service")):  # a timer would start it again
        if stops:
            _stop(_unit_of(item))
        _remove(item)
    if any("/systemd/" in item["place"] for item in items):
        _run("systemctl", "daemon-reload")
    for service, action in readers.items():
        command = f"systemctl {action} {service}.service"
        if action == "reload":
            on_host.reload(service, command, [], _paths_read_by(service, items), "", "")
        else:
            on_host.start(service, command, [])


def list_written_files() -> dict[str, tuple[str, str]]:
    """For each file that a project has written, its role and the SHA-256 that a converge has left it with."""
    files = [item for item in _load().values() if item["kind"] == FILE and item["proof"]]
    return {
        item["place"]: (item["group"], item["proof"].partition(" ")[0])
        for item in files
        if not item["proof"].startswith("link to ")
    }


def _judge(item: Item) -> str:
    present = _observe(item)
    if not present:
        return IS_GONE
    if item["kind"] in (EDIT, LOGIN):
        return "its role no longer declares it, and no converge undoes that"
    if item["kind"] == FILE and _backup_of(item).exists() and present == item["proof"]:
        return GOES
    if not item["is_own"]:
        return "its role no longer declares it, but it is data, or was there before the role"
    if not item["proof"]:
        return "its role no longer declares it, but others may have changed it"
    if present != item["proof"]:
        return "its role no longer declares it, but it was changed on the host"
    if item["kind"] == FILE and units.run("dpkg-query", "--search", item["place"]).endswith(f": {item['place']}\n"):
        return "its role no longer declares it, but it belongs to a package"
    return GOES


def _observe(item: Item) -> str:
    """The item as it is now, or an empty string if the host lacks it."""
    kind = item["kind"]
    if kind == LOGIN:
        return item["place"] if item["place"] in {account.pw_name for account in pwd.getpwall()} else ""
    if kind == CRON_JOB:
        job = _find_job(item, _read_crontab(item["place"]))
        return f"{job.schedule} {job.command}" if job else ""
    path = _path_of(item)
    if kind == FILE:
        return f"link to {path.readlink()}" if path.is_symlink() else kept_files.fingerprint(str(path))
    lines = _read_lines(path)
    is_present = any(kind == EDIT or _is_line_of(item, line) for line in lines)
    return "present" if is_present else ""


def _remove(item: Item) -> None:
    if item["kind"] == CRON_JOB:
        lines = _read_crontab(item["place"])
        if job := _find_job(item, lines):
            text = "".join(f"{line}\n" for line in crontab_lines.without_job(lines, job))
            subprocess.run(["crontab", "-u", item["place"], "-"], input=os.fsencode(text), check=True)
    elif item["kind"] != FILE:
        path = _path_of(item)
        others = [line for line in _read_lines(path) if not _is_line_of(item, line)]
        kept_files.replace_content(path.resolve(), b"".join(others))
    elif _backup_of(item).exists():
        _run("mv", "-T", str(_backup_of(item)), item["place"])
        _run("find", REPLACED, "-type", "d", "-empty", "-delete")
    else:
        Path(item["place"]).unlink()


def _stop(unit: str) -> None:
    instances = unit.replace("@.", "@*.")
    units.run("systemctl", "disable", unit)
    units.run("systemctl", "stop", instances)
    units.run("systemctl", "reset-failed", instances)


def _list_readers(items: Sequence[Item]) -> dict[str, str]:
    """The running services that read any of these files. A restart covers a reload."""
    readers: dict[str, str] = {}
    for item in items:
        readers |= {name: action for name, action in item["readers"].items() if readers.get(name) != "restart"}
    verdicts = units.read([f"{name}.service" for name in readers])
    return {name: readers[name] for name, unit in zip(readers, verdicts, strict=True) if unit.state == "up"}


def _paths_read_by(service: str, items: Collection[Item]) -> list[str]:
    return [item["place"] for item in items if service in item["readers"]]


def _unit_of(item: Item) -> str:
    path = Path(item["place"])
    return path.name if item["kind"] == FILE and path.parent == Path(UNITS) and path.suffix else ""


def _backup_of(item: Item) -> Path:
    return Path(REPLACED + item["place"])


def _path_of(item: Item) -> Path:
    return Path(os.path.expanduser(item["place"]))  # noqa: PTH111 (pathlib raises for an unknown user)


def _read_lines(path: Path) -> list[bytes]:
    return path.read_bytes().splitlines(keepends=True) if path.is_absolute() and path.is_file() else []


def _is_line_of(item: Item, line: bytes) -> bool:
    return line.strip() == item["text"].strip().encode()


def _read_crontab(user: str) -> list[str]:
    with suppress(FileNotFoundError):  # cron is not installed yet
        return os.fsdecode(subprocess.run(["crontab", "-l", "-u", user], capture_output=True).stdout).splitlines()
    return []


def _find_job(item: Item, lines: Sequence[str]) -> crontab_lines.Job | None:
    job = crontab_lines.find(lines, item["name"], item["text"])
    return job if job and job.name == item["name"] else None


def _run(*words: str) -> None:
    subprocess.run(words, stdin=subprocess.DEVNULL, check=True)


def _with_declared(declared: Mapping[str, Item]) -> dict[str, Item]:
    items = _load()
    for key, item in declared.items():
        if key in items:
            is_own = items[key]["is_own"] and item["is_own"] is not False
            items[key] = {**item, "is_own": is_own, "proof": items[key]["proof"]}
        else:
            items[key] = {**item, "is_own": not _observe(item) if item["is_own"] is None else item["is_own"]}
    return items


def _load() -> dict[str, Item]:
    return json.loads(Path(PATH).read_text()) if Path(PATH).exists() else {}


def _store(items: Mapping[str, Item]) -> None:
    if not items:
        Path(PATH).unlink(missing_ok=True)
    elif items != _load():
        kept_files.write_json(Path(PATH), items)
