"""Decides whether a command may change a fact that was read earlier, by the paths and units that both name.

A dry run reads all facts before anything changes. They may be out of date when an operation runs, if an earlier one
wrote a file, installed packages or started a service.
"""

from __future__ import annotations

import posixpath
import re
from collections.abc import Iterable
from functools import lru_cache
from typing import NamedTuple

# Prefixes of our own files and units. No package installs anything there.
OWN_PREFIXES = (
    *("/etc/primetime/", "/opt/primetime/", "/var/lib/primetime", "/srv/app/", "/var/lib/app"),
    *("/etc/systemd/system/primetime-", "unit:primetime-"),
)
_PATH = re.compile(r"(?<![\w.:@/$}-])/[\w.@%+,~:-]+(?:/+[\w.@%+,~:-]+)*")
_UNIT = re.compile(r"\b([\w@-]+)\.(?:service|timer|path|socket)\b")
_SYSTEMCTL = re.compile(r"\bsystemctl\b((?: +[^ ;|&\n]+)+)")
_STOP = re.compile(r"\bsystemctl +(?:--?\S+ +)*(?:stop|disable|mask) ")
_SYSCTL_KEY = re.compile(r"(?<![\w/.-])[a-z_]+(?:\.[\w-]+)+(?![\w/])")  # net.core.somaxconn
_ACCOUNT = re.compile(r"\b(?:user(?:add|mod)|groupadd|getent +\w+|id +-\w+)\b([^;|&<>\n]*)")
_PACKAGES = re.compile(r"\b(?:apt-get|apt|dpkg|dpkg-query)\b")
_FIREWALL = re.compile(r"(?<![\w./-])nft ")  # its unit loads what this program lists and changes
_WAIT = re.compile(r"(?:^|(?<=&& ))/opt/primetime/bin/wait-for(?= )")
_IGNORED_PREFIXES = ("/dev/", "/tmp/pyinfra-", "/usr/bin/", "/bin/", "/proc/")
_TEMP_FOLDERS = ("/tmp", "/var/tmp")  # pyinfra's own files
_SYSTEMCTL_VERBS = frozenset(
    ("start", "stop", "restart", "reload", "enable", "disable", "show", "status", "is-active", "is-enabled", "cat")
) | {"kill"}
_REDIRECTION = re.compile(r"[12]?>(?:&1| */dev/null)")
_PROPERTIES = frozenset(("Id", "SubState", "UnitFileState"))
# commands that do not touch the content of a folder
_NON_RECURSIVE_COMMAND = re.compile(r"^(?:mkdir|chmod|chown|chgrp|touch) (?!.*-R)")
_FURTHER_COMMAND = re.compile(r"[;&|\n]")
# pyinfra's test of a single file or folder, without its content
_STAT = re.compile(r"^(?:if command -v [^;]*; then \( )?! \(test -e")


class Footprint(NamedTuple):
    """Names in a command: paths, `unit:redis`, `account:redis`, `setting:...`; `packages` if it uses dpkg."""

    names: frozenset[str]
    packages: bool = False
    itself: bool = False  # only the path itself, without its content
    stops: bool = False  # it stops or disables its units
    keeps_content: bool = False  # it only creates a path, or sets its mode or owner

    @classmethod
    @lru_cache(4096)  # operations and hosts share most commands
    def of(cls, text: str) -> Footprint:
        text = _REDIRECTION.sub("", text)
        paths = {posixpath.normpath(path.rstrip(":,")).rstrip(":,.") for path in _PATH.findall(text)}
        names = {path for path in paths if not path.startswith(_IGNORED_PREFIXES) and path not in _TEMP_FOLDERS}
        names |= {f"unit:{unit}" for unit in _UNIT.findall(text)}
        for arguments in _SYSTEMCTL.findall(text):
            units = set(_arguments(arguments)) - _SYSTEMCTL_VERBS - _PROPERTIES
            names |= {f"unit:{unit}" for unit in units}
        for arguments in _ACCOUNT.findall(text):
            names |= {f"account:{account}" for account in _arguments(arguments)}
        names |= {f"setting:{word}" for word in _SYSCTL_KEY.findall(text)}
        if _FIREWALL.search(text):
            names.add("unit:primetime-firewall")
        return cls(
            frozenset(names),
            bool(_PACKAGES.search(text)),
            bool(_STAT.match(text) or _NON_RECURSIVE_COMMAND.match(text)),
            bool(_STOP.search(text)),
            bool(_NON_RECURSIVE_COMMAND.match(text) and not _FURTHER_COMMAND.search(text)),
        )

    @classmethod
    def of_change(cls, command: str) -> Footprint:
        """The names that a command may change. It only runs `wait-for`, which changes nothing."""
        return cls.of(_WAIT.sub("", command))


def _arguments(text: str) -> list[str]:
    words = (word.strip("'\"") for word in text.split())
    return [word.removesuffix(".service") for word in words if re.fullmatch(r"[\w@.-]+", word) and word[0] != "-"]


@lru_cache(16384)  # hosts with the same roles ask the same
def may_change(commands: tuple[Footprint, ...], facts: tuple[Footprint, ...]) -> bool:
    """Whether any of the commands may change any of the facts."""
    return any(_touches(command, fact) for command in commands for fact in facts)


def undoes(commands: Iterable[Footprint], facts: Iterable[Footprint]) -> bool:
    """Whether a command names what an operation has found in order. Starts and installations leave that as it is."""
    all_facts = list(facts)
    of_targets = [fact for fact in all_facts if not _is_of_parent(fact, all_facts)]
    for command in commands:
        names = frozenset(name for name in command.names if command.stops or not name.startswith("unit:"))
        undone = of_targets if command.keeps_content else all_facts
        if may_change((Footprint(names, itself=command.itself),), tuple(undone)):
            return True
    return False


def _is_of_parent(fact: Footprint, facts: list[Footprint]) -> bool:
    """An operation that writes a file also asks whether its folder exists, which `mkdir -p` for a neighbour keeps."""
    asked = [name for each in facts for name in each.names]
    is_above = [any(name.startswith(f"{folder}/") for name in asked) for folder in fact.names]
    return fact.itself and bool(is_above) and all(is_above)


def _touches(command: Footprint, fact: Footprint) -> bool:
    if command.packages and (fact.packages or any(not name.startswith(OWN_PREFIXES) for name in fact.names)):
        return True
    return any(
        _names_overlap(touched, name, command.itself, fact.itself) for touched in command.names for name in fact.names
    )


def _names_overlap(touched: str, asked: str, touched_itself: bool, asked_itself: bool) -> bool:
    below = asked.startswith(f"{touched}/")
    above = touched.startswith(f"{asked}/")
    return touched == asked or (below and not touched_itself) or (above and not asked_itself)
