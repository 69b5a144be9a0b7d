"""Looks at the services of the host on which it runs, for `status`: their units, their ports and their answers.

Its text is sent to the host, so it imports only the standard library of Python 3.10.
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from typing import Any

from primetime.health import answers, units


def exchange_all(requests: dict[str, Any]) -> dict[str, str | None]:
    """Send all requests at once. Each is the list of arguments for `answers.exchange`."""
    with ThreadPoolExecutor(len(requests) or 1) as pool:
        given = pool.map(lambda words: answers.exchange(*words), requests.values())
        return dict(zip(requests, given, strict=True))


def read_files(paths: Sequence[str]) -> dict[str, str]:
    """The texts of those files that can be read."""
    texts = {}
    for path in paths:
        with suppress(OSError):
            texts[path] = Path(path).read_text(errors="replace")
    return texts


def list_installed(record: str) -> list[str]:
    """The units in the host's record of roles, and the failed services of the packages that those roles install."""
    try:
        content = json.loads(Path(record).read_text())
    except (OSError, ValueError):
        return []
    names = {unit for resources in content["roles"].values() for unit in resources["units"]}
    effects = [effect.partition(" ") for of_role in content.get("lasting", {}).values() for effect in of_role]
    names |= {name for kind, _, name in effects if kind == "service"}
    packages = [name for kind, _, name in effects if kind == "package"]
    if packages and (failed := units.list_services("--state=failed")):
        files = units.run("dpkg-query", "--listfiles", *packages)
        names |= {name for name in failed if f"/systemd/system/{name}\n" in files}
    return sorted(name for name in names if "@." not in name)  # a template has no state


def look(names: list[str], requests: dict[str, Any], record: str, files: Sequence[str] = ()) -> dict[str, Any]:
    """`units` has a verdict for each of `names`, and for each other unit of a role that has failed."""
    with ThreadPoolExecutor(1) as pool:
        asking = pool.submit(exchange_all, requests)
        others = [name for name in list_installed(record) if {name, name.removesuffix(".service")}.isdisjoint(names)]
        verdicts = [unit for unit in units.read([*names, *others]) if unit.name in names or unit.has_failed]
        seen = {"units": verdicts, "sockets": units.run("ss", "-Hltun"), "answers": asking.result()}
    return {**seen, "files": read_files(files)} if files else seen
