"""Checks declarations of log files: the setting `logs_sender_files`, and `log_files` of a role."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from primetime.core.errors import UsageError
from primetime.core.suggestions import suggestion

KEYS = ("path", "starts")
EXAMPLE = "write shop: {path: /var/log/shop/*.log}"


def require_valid(files: Any, where: str) -> None:
    """UsageError for the first wrong entry."""
    if not isinstance(files, Mapping):
        raise UsageError(f"{where} is no mapping", hint=EXAMPLE)
    for name, entry in files.items():
        if not isinstance(name, str) or not re.fullmatch(r"(?a)\w[\w-]{,63}", name):
            raise UsageError(f"{where}: {name!r} cannot be the name of a unit", "use up to 64 letters, digits, - and _")
        for key in entry if isinstance(entry, Mapping) else ():
            if key not in KEYS:
                hint = suggestion(str(key), KEYS) or "choose from path, starts"
                raise UsageError(f"{where}: {name} has the unknown key {key!r}", hint)
        if not isinstance(entry, Mapping) or not isinstance(entry.get("path"), str):
            raise UsageError(f"{where}: {name} needs one path", hint=EXAMPLE)
        if hint := _hint_for_path(entry["path"]):
            raise UsageError(f"{where}: {name}: path {entry['path']!r}", hint)
        if not isinstance(starts := entry.get("starts", ""), str) or "\n" in starts:
            raise UsageError(f"{where}: {name}: starts is not one line of text", hint="write it in single quotes")
        try:
            re.compile(starts.encode())
        except (re.error, OverflowError, RecursionError, ValueError) as error:
            hint = r"write a regular expression, such as '^\d{4}-'"
            raise UsageError(f"{where}: {name}: starts: {error}", hint) from None


def _hint_for_path(path: str) -> str:
    if not path.startswith("/") or {"", ".", ".."} & set(path.split("/")[1:]) or not path.isprintable():
        return "write the absolute path of files, such as /var/log/shop/*.log"
    if re.search(r"\*\*|[{}\\$]|/\.\*|\[[^]/]*(/|$)", path):
        return "use only the wildcards *, ? and [a-z], each within one name, and no regular expression"
    if re.match(r"/(tmp|var/tmp|dev|proc|sys)/", path):
        return "the sender cannot follow files there, so log to /var/log"
    if path.endswith(".gz"):
        return "name the file that is written, and the sender finds its rotated copies"
    return ""
