"""Observes, judges and removes a single item, such as a file or a key, of a project's role (FORMAT.md).

Its text is sent to the host, so it imports only the standard library of Python 3.10.
"""

from __future__ import annotations

import grp
import os
import pwd
import subprocess
from collections.abc import Container, Sequence
from contextlib import suppress
from pathlib import Path
from typing import TypedDict

from primetime.converge import crontab_lines
from primetime.converge.put_back import kept_files
from primetime.converge.removal import access, places_on_host
from primetime.health import units

REPLACED = "/var/lib/primetime-replaced"
UNIT_FOLDERS = ("/etc/systemd/system", "/usr/local/lib/systemd/system", "/usr/lib/systemd/system")
# The kinds of items.
FILE = "file"
LINE = "line"
KEY = "key"
CRON_JOB = "cron"
EDIT = "edit"  # of a file. It is never undone
GRANT = "grant"  # a key or sudo rule that an edit has written. It stays too
LOGIN = "login"  # an account, which stays too
MEMBER = "member"  # a user's membership in a supplementary group
INSTANCE = "instance"  # of a template unit
LINES = (LINE, KEY)
WITHOUT_PATH = (CRON_JOB, LOGIN, MEMBER, INSTANCE)
# The verdicts on an item that is no longer declared. Any other is the reason for which it stays.
GOES = "goes"
IS_GONE = "is gone"
LINK_TO = "link to "  # begins the proof of a link
NO_FILE = "other"  # the proof of a folder
_BLOCK = (b"# BEGIN primetime", b"# END primetime")  # around the lines of the role `base`


class _LaterFields(TypedDict, total=False):
    """`calls` and `answers` are explained in premises.py. `grants` are the keys or sudo rules in a whole file.

    `written` is a private file right after its operation, and stands in for the proof if that converge has not ended.
    """

    calls: list[str]
    answers: dict[str, str]
    grants: list[str]
    is_in_new_file: bool
    written: str


class Item(_LaterFields):
    """`place` is a path without links among its folders, an instance's name, or the user of any other item.

    The path of a key begins with `~USER` until that user exists. `text` is a line, a key, a group or a job's command,
    and `name` a job's name. `readers` has `restart` or `reload` for each service that reads the file. `proof` is the
    item as a converge has last left it. `is_own` is None until the host has seen whether it was there before its role.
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


class Spared(TypedDict):
    """The `paths` that operations make, those that they write as a `whole`, and the (path, line) of their `lines`.

    `asked` has the (path, command) of each fact that an operation of an unknown kind has read.
    """

    paths: list[str]
    whole: list[str]
    lines: list[tuple[str, str]]
    asked: list[tuple[str, str]]


class Claims:
    """The places that the paths of `Spared` lead to at this moment."""

    def __init__(self, spared: Spared) -> None:
        paths = {*spared["paths"], *(path for path, _ in spared["asked"])}
        places = {path: places_on_host.resolve(path) for path in paths}
        self._files = {each for place in places.values() for each in (place.name, place.content)}
        self._whole = {places[path].content for path in spared["whole"]}
        self._lines = [(places[path].content, line) for path, line in spared["lines"]]
        self._asked = [(places[path].content, command) for path, command in spared["asked"]]

    def include(self, item: Item) -> bool:
        """Whether an operation declares the item."""
        if item["kind"] in WITHOUT_PATH:
            return False
        path = str(_path_of(item))
        if item["kind"] == FILE:
            return path in self._files
        is_asked = any(place == path and item["text"] in command for place, command in self._asked)
        return is_asked or path in self._whole or (path, item["text"]) in self._lines

    def include_file(self, path: Path) -> bool:
        return str(path) in self._files

    def include_grant(self, path: str, grant: str) -> bool:
        """Whether an operation declares a key or sudo rule, in whichever line of the file."""
        declared = access.list_grants(path, [line for place, line in self._lines if place == path])
        is_asked = any(place == path and grant in command for place, command in self._asked)
        return is_asked or path in self._whole or grant in declared


def observe(item: Item) -> str:
    """The item as it is now, or an empty string if the host lacks it."""
    kind = item["kind"]
    if kind == LOGIN:
        return item["place"] if item["place"] in {account.pw_name for account in pwd.getpwall()} else ""
    if kind == MEMBER:
        return "present" if item["place"] in _list_members(item["text"]) else ""
    if kind == INSTANCE:
        states = {units.run("systemctl", verb, item["place"]).strip() for verb in ("is-enabled", "is-active")}
        return "present" if states & {"enabled", "active", "activating", "reloading"} else ""
    if kind == CRON_JOB:
        job = _find_job(item, _read_crontab(item["place"]))
        return f"{job.schedule} {job.command}" if job else ""
    if kind == FILE:
        is_behind_link = places_on_host.resolve(item["place"]).name != item["place"]
        return "" if is_behind_link else _fingerprint(Path(item["place"]))
    is_present = any(kind == EDIT or _is_line_of(item, line) for line in read_lines(item))
    return "present" if is_present else ""


def judge(item: Item) -> str:
    """The verdict on an item that is no longer declared."""
    present = observe(item)
    backup = _find_backup(item) if item["kind"] == FILE else None
    proofs = {item["proof"], item.get("written", "")} - {""}
    is_folder = present == NO_FILE and bool(proofs)
    if not present or is_folder or (backup and present == _fingerprint(backup)):
        return IS_GONE
    if item["kind"] in (EDIT, GRANT, LOGIN):
        return "its role no longer declares it, and no converge undoes that"
    if backup and present in proofs:
        return GOES
    if item["kind"] == INSTANCE and not item["is_own"]:
        return "its role no longer declares it, but its template is not the role's"
    if not item["is_own"]:
        return "its role no longer declares it, but it is data, or was there before the role"
    if not proofs:
        return "its role no longer declares it, but others may have changed it"
    if present not in proofs:
        return "its role no longer declares it, but it was changed on the host"
    if item["kind"] == FILE and _is_packaged(item):
        return "its role no longer declares it, but it belongs to a package"
    return GOES


def remove(item: Item) -> None:
    """Raises OSError or CalledProcessError."""
    if item["kind"] == CRON_JOB:
        lines = _read_crontab(item["place"])
        if job := _find_job(item, lines):
            text = "".join(f"{line}\n" for line in crontab_lines.without_job(lines, job))
            subprocess.run(["crontab", "-u", item["place"], "-"], input=os.fsencode(text), check=True)
    elif item["kind"] == MEMBER:
        subprocess.run(_leaving_command(item), stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, check=True)
    elif item["kind"] == INSTANCE:
        return  # it has been stopped, and has no file
    elif item["kind"] != FILE:
        _remove_line(item, _path_of(item))
    elif backup := _find_backup(item):  # it stays until `forget`, because a failed trial brings the file back
        new = Path(item["place"]).with_name(f".{backup.name}.restored")
        subprocess.run(["cp", "-aT", backup, new], stdin=subprocess.DEVNULL, check=True)
        new.replace(item["place"])
    else:
        Path(item["place"]).unlink()


def find_successor(item: Item) -> Path | None:
    """The file whose content the place of a withdrawn file is going to have, if there is one."""
    return _find_backup(item) if judge(item) == GOES else Path(item["place"])


def forget(item: Item, claims: Claims) -> None:
    """Delete what only a finished item has needed: its backup, or the file that its line has created."""
    if item["kind"] not in (FILE, LINE, KEY):
        return
    path = _path_of(item)
    backup = _find_backup(item)
    if item["kind"] == FILE:
        _mend_links_of_unit(path)
        if backup and not claims.include(item) and _fingerprint(backup) == _fingerprint(path):
            backup.unlink()
            kept_files.remove_empty_folders(Path(REPLACED))
        return
    if backup and item["is_own"] and not backup.is_symlink():  # else the line would come back with the original
        _remove_line(item, backup)
    is_unused = item.get("is_in_new_file") and not claims.include_file(path)
    if is_unused and path.is_file() and not path.stat().st_size and not _is_packaged(item):
        path.unlink()


def can_grant(item: Item) -> bool:
    """Whether an item may be, or have, a login key, a sudo rule or the rights of a group."""
    if item["kind"] in (FILE, LINE):
        return access.can_grant(item["place"])
    return item["kind"] in (KEY, GRANT, MEMBER)


def command_against(item: Item, claims: Claims) -> list[str]:
    """The command that deletes an item's keys or sudo rules, as far as the host has them and nothing declares them."""
    if not can_grant(item):
        return []
    if item["kind"] == MEMBER:
        return _leaving_command(item) if observe(item) else []
    path = str(_path_of(item))
    lines = read_lines(item)
    grants = access.list_grants(path, [item["text"]])
    if item["kind"] == FILE:
        backup = _find_backup(item)
        originals = _read_lines(backup) if backup else []
        grants = set(item.get("grants", access.list_grants(path, lines))) - access.list_grants(path, originals)
    withdrawn = {grant for grant in grants if not claims.include_grant(path, grant)}
    open_lines = [line for line in lines if access.grant_of(path, line) in withdrawn]
    return access.deleting_command(path, open_lines) if open_lines else []


def last_file_of_unit(item: Item, going: Container[str]) -> str:
    """The name of an item's unit, if that has no other files than those that are `going`. Else it is empty."""
    path = Path(item["place"])
    folders = {Path(folder).resolve() for folder in UNIT_FOLDERS}
    if item["kind"] != FILE or path.parent not in folders or not path.suffix:
        return ""
    files = [folder / path.name for folder in folders]
    return "" if any(file.exists() and str(file) not in going for file in files) else path.name


def read_lines(item: Item) -> list[str]:
    """The lines of an item's file, without those of the role `base`."""
    return _read_lines(_path_of(item))


def _list_members(group: str) -> list[str]:
    """`usermod` takes a group's name or its number."""
    with suppress(KeyError):
        return _find_group(group).gr_mem
    return []


def _find_group(group: str) -> grp.struct_group:
    return grp.getgrgid(int(group)) if group.isdigit() else grp.getgrnam(group)


def _leaving_command(item: Item) -> list[str]:
    return ["gpasswd", "--delete", item["place"], _find_group(item["text"]).gr_name]


def _mend_links_of_unit(removed: Path) -> None:
    """The links that enable a unit follow it, if its file has moved to another folder."""
    folders = [Path(folder).resolve() for folder in UNIT_FOLDERS]
    files = [folder / removed.name for folder in folders if (folder / removed.name).is_file()]
    if removed.parent not in folders or not files:
        return
    for link in (*folders[0].glob("*"), *folders[0].glob("*/*")):
        if link.is_symlink() and not link.exists() and Path(os.path.realpath(link)) == removed:
            link.unlink()
            link.symlink_to(files[0])


def _read_lines(path: Path) -> list[str]:
    return [os.fsdecode(line.rstrip(b"\n")) for line, is_of_base in _split(path) if not is_of_base]


def _split(path: Path) -> list[tuple[bytes, bool]]:
    """Each line of a file, and whether it is in the block of the role `base`."""
    lines = []
    is_of_base = False
    for line in path.read_bytes().splitlines(keepends=True) if path.is_absolute() and path.is_file() else ():
        is_of_base = is_of_base or line.startswith(_BLOCK[0])
        lines.append((line, is_of_base))
        is_of_base = is_of_base and not line.startswith(_BLOCK[1])
    return lines


def _remove_line(item: Item, path: Path) -> None:
    lines = _split(path)
    others = [
        line for line, is_of_base in lines if is_of_base or not _is_line_of(item, os.fsdecode(line.rstrip(b"\n")))
    ]
    if len(others) < len(lines):
        kept_files.replace_content(path, b"".join(others))


def _is_line_of(item: Item, line: str) -> bool:
    """`files.line` writes its text as it is. pyinfra compares keys without the spaces around them."""
    return line == item["text"] if item["kind"] == LINE else line.strip() == item["text"].strip()


def _fingerprint(path: Path) -> str:
    return f"{LINK_TO}{path.readlink()}" if path.is_symlink() else kept_files.fingerprint(str(path))


def _is_packaged(item: Item) -> bool:
    """dpkg knows a file by the path in its package, which may lead through a link such as /bin."""
    paths = {item["place"], item["place"].removeprefix("/usr")}
    paths = {path for path in paths if places_on_host.resolve(path).name == item["place"]}
    with suppress(FileNotFoundError):
        found = subprocess.run(["dpkg-query", "--search", *paths], capture_output=True, text=True).stdout
        return any(line.partition(": ")[2] in paths for line in found.splitlines())
    return False


def _find_backup(item: Item) -> Path | None:
    """The copy of the file that a role has overwritten. It has the path as that role has spelt it."""
    for path in places_on_host.list_files(REPLACED):
        if Path(path).name == Path(item["place"]).name and places_on_host.resolve(path).name == item["place"]:
            return Path(REPLACED + path)
    return None


def _path_of(item: Item) -> Path:
    place = places_on_host.resolve(item["place"])
    return Path(place.name if item["kind"] == FILE else place.content)


def _read_crontab(user: str) -> list[str]:
    with suppress(FileNotFoundError):  # cron is not installed yet
        return os.fsdecode(subprocess.run(["crontab", "-l", "-u", user], capture_output=True).stdout).splitlines()
    return []


def _find_job(item: Item, lines: Sequence[str]) -> crontab_lines.Job | None:
    job = crontab_lines.find(lines, item["name"], item["text"])
    return job if job and job.name == item["name"] else None
