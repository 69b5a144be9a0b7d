"""Names of time zones that every host knows, and that people mean as the database does."""

from __future__ import annotations

import re
from functools import cache
from importlib.resources import files

from primetime.core.errors import Problem
from primetime.core.messages.suggestions import suggestion

# People use these abbreviations all year. The database lacks them, or has them without summer time.
_MEANT = {
    **dict.fromkeys(("ET", "EST", "EDT"), "America/New_York"),
    **dict.fromkeys(("CT", "CST", "CDT"), "America/Chicago"),
    **dict.fromkeys(("MT", "MST", "MDT"), "America/Denver, or America/Phoenix"),
    **dict.fromkeys(("PT", "PST", "PDT"), "America/Los_Angeles"),
    **dict.fromkeys(("GMT", "BST", "GREENWICH"), "Europe/London, or UTC"),
    **dict.fromkeys(("CEST", "MEZ", "MESZ"), "Europe/Berlin"),
    **dict.fromkeys(("AEST", "AEDT"), "Australia/Sydney, or Australia/Brisbane"),
}
_OFFSET = re.compile(r"(GMT|UTC) ?[+-]0?[1-9].*")


def explain_misleading(name: str) -> Problem | None:
    """Why a name would move a show, as the end of a sentence, and the name to write. None for any other name."""
    short = name.upper().removeprefix("POSIX/").removeprefix("ETC/")
    if short in _MEANT:
        return Problem("does not follow summer time", f"write {_MEANT[short]}")
    if _OFFSET.fullmatch(short):
        fault = "counts its hours to the west, and " if spelled(name).startswith("Etc/") else ""
        return Problem(f"{fault}does not follow summer time", "write the zone of a city, such as Europe/Berlin")
    return None


def suggest(name: str) -> str:
    """`did you mean NAME?` for a misspelt name. It is empty for another city, whose clocks may differ."""
    return suggestion(name, _names().values(), min_similarity=0.9)


def spelled(name: str) -> str:
    """The name with the database's capitals. A Mac finds `europe/berlin`, but a host does not."""
    return _names().get(name.lower().removeprefix("posix/"), name)


def current(name: str) -> str:
    """The zone behind an older name, such as `US/Eastern`, which Debian 13 and Ubuntu 24.04 do not install."""
    if name == "UTC" or name in _read("zoneinfo/zone.tab").split():
        return name
    links = (line.split() for line in _read("zoneinfo/tzdata.zi").splitlines() if line.startswith("L "))
    return next((zone for _, zone, link in links if link == name), name)


@cache
def _names() -> dict[str, str]:
    return {name.lower(): name for name in _read("zones").split()}


@cache
def _read(name: str) -> str:
    return files("tzdata").joinpath(name).read_text(encoding="utf-8")
