"""Runs on a host before `roll --back`: puts the present calendar and secrets into the tar of its saved files.

Its text is sent over ssh, so it imports only the standard library of Python 3.10.
"""

from __future__ import annotations

import io
import json
import re
import tarfile
from pathlib import Path
from typing import Any

FOLDER = "etc/primetime/"
# The calendar in that folder: whole files, passages of Lua, and keys of JSON. The history is no setting either.
WHOLE = (
    *("shipper/polls.json", "monitoring/calendar/shows.json"),
    *("backup/history", "base/exporter/keep-days.prom"),
)
PASSAGES = {
    "collector/shows.lua": rb"(?ms)^    names = .*?^    votes_per_viewer = [^\n]*$",
    "redis/tidy.lua": rb"(?ms)^local last_days = .*?^}$",
}
KEYS = {
    "ages/config.json": ("calendar",),
    "ready/config.json": ("shows", "collectors", "shares", "cold_by_key", "by_show", "votes_per_viewer"),
    "renewer/config.json": ("shows",),
    "certificate/config.json": ("shows",),
    "warehouse/audience.json": ("calendar",),
}


def update(root: str, tar: str, record: str, secret_set_s: float) -> list[str]:
    """Rewrite the tar, and return the paths that have changed in it.

    `record` is the host's record of roles. Files with secrets also have settings, so they stay as they are now only if
    they were all saved before `secret_set_s`, when the last of the host's secrets was set.
    """
    secrets = _read_secret_paths(Path(record))
    changed = []
    new = Path(f"{tar}.new")
    new.unlink(missing_ok=True)
    new.touch(0o600)
    with tarfile.open(tar) as saved, tarfile.open(new, "w", format=tarfile.GNU_FORMAT) as updated:
        members = saved.getmembers()
        if any(member.name in secrets and member.mtime > secret_set_s for member in members):
            secrets = set()
        for member in members:
            file = saved.extractfile(member) if member.isfile() else None
            path = Path(root, member.name)
            name = member.name.removeprefix(FOLDER)
            stays_whole = member.name in secrets or name in WHOLE
            if file and path.is_file() and (stays_whole or name in PASSAGES or name in KEYS):
                earlier = file.read()
                present = path.read_bytes()
                content = present if stays_whole else _with_calendar(name, earlier, present)
                if content != earlier:
                    member.size = len(content)
                    member.mtime = int(path.stat().st_mtime)
                    changed.append(f"/{member.name}")
                file = io.BytesIO(content)
            updated.addfile(member, file)
    new.rename(tar)
    return sorted(changed)


def _read_secret_paths(record: Path) -> set[str]:
    """The files that were written as secrets, by their names in the tar."""
    if not record.exists():
        return set()
    paths = json.loads(record.read_text()).get("secrets", ())
    return {path.lstrip("/") for path in paths}


def _with_calendar(name: str, earlier: bytes, present: bytes) -> bytes:
    if name in PASSAGES:
        old = re.search(PASSAGES[name], earlier)
        new = re.search(PASSAGES[name], present)
        return earlier.replace(old[0], new[0]) if old and new else earlier
    merged = _with_keys(KEYS[name], json.loads(earlier), json.loads(present))
    if merged == json.loads(earlier):
        return earlier
    return f"{json.dumps(merged, indent=1, sort_keys=True)}\n".encode()


def _with_keys(keys: tuple[str, ...], earlier: Any, present: Any) -> Any:
    """The earlier data with the present values of these keys, at any depth."""
    if not (isinstance(earlier, dict) and isinstance(present, dict)):
        return earlier
    return {
        key: present.get(key, value) if key in keys else _with_keys(keys, value, present.get(key))
        for key, value in earlier.items()
    }
