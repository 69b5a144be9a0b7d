"""Saves the plan of a dry run, so that a converge applies exactly that plan.

The converge refuses the plan if the code, the topology or a host has changed since.
"""

from __future__ import annotations

import hashlib
import json
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from primetime.artifacts import jar_pins
from primetime.core import program
from primetime.core.errors import NotAsDeclared, UsageError
from primetime.core.files import source_files
from primetime.core.filesystem import outputs
from primetime.core.messages.masking import masked_data
from primetime.core.parsing import inputs
from primetime.core.parsing.text_files import read_text
from primetime.core.paths import PACKAGE, project, search_path
from primetime.core.project_folder import project_modules
from primetime.rolespec import project_packages
from primetime.topology.parsing import inheritance

FORMAT = 1
MAX_LISTED = 5  # differences in the error message
SOURCE_PATHS = ("deploy.py", "group_data", "roles", "templates")
# On EC2, the `up` between a dry run and its converge writes a new schedule into these files.
_WITH_SCHEDULE = re.compile(
    r"Write (the shows with a start time|tidy\.lua"
    r"|the configuration of the (ready|ages|renewer|certificate|audience) job)$"
)


def source_digest(topology: str) -> str:
    """A hash of the topology file and all source files that a converge uses."""
    digest = hashlib.sha256(inheritance.text_of(Path(topology)).encode())
    for path in sources():
        digest.update(path.name.encode() + b"\0" + path.read_bytes())
    digest.update(project_packages.sources_digest())
    return digest.hexdigest()


def folders() -> tuple[Path, ...]:
    """The folders, and some files, with the source that a converge uses."""
    pins = [project() / name for name in jar_pins.project_files()]
    return (PACKAGE, *(place / name for place in search_path() for name in SOURCE_PATHS), *pins)


def sources() -> Iterator[Path]:
    """All source files in `folders()`, and the project's other code."""
    for top in (*folders(), *(project() / name for name in project_modules.imported_names())):
        yield from source_files(top)


def save(path: Path, topology: str, plan: Sequence[Mapping[str, Any]]) -> None:
    """Save a plan, readable by the owner only, since it includes diffs of the hosts' files (without secrets)."""
    content = {"format": FORMAT, "code": source_digest(topology), "operations": [dict(planned) for planned in plan]}
    outputs.replace(path, json.dumps(content, indent=1) + "\n", 0o600)


def read(path: Path, topology: str) -> tuple[str, dict[tuple[str, str], Any]]:
    """(hash of the code, operations by node and name) of a saved plan. UsageError if the file is not a plan."""
    with suppress(ValueError, KeyError, TypeError, RecursionError):
        saved = json.loads(read_text(path, "a saved plan", inputs.MAX_PLAN_BYTES))
        if saved["format"] == FORMAT:
            return saved["code"], _by_name(saved["operations"])
    raise UsageError(f"{path} is not a plan of this version", f"create one with {_save_command(path, topology)}")


def require_same(path: Path, topology: str, plan: Sequence[Mapping[str, Any]]) -> None:
    """Raise NotAsDeclared if a saved plan is out of date, and UsageError if the file is not a plan."""
    (saved_code, before), now = read(path, topology), _by_name(masked_data(plan))
    differences = [] if saved_code == source_digest(topology) else ["the source or the topology has changed"]
    for node, operation in dict.fromkeys([*before, *now]):
        was_due = any(planned.get("outcome") != "same" for planned in before.get((node, operation), ()))
        may_be_applied = was_due and _WITH_SCHEDULE.search(operation)
        if before.get((node, operation)) != now.get((node, operation)) and not may_be_applied:
            differences.append(f"{node}: {operation}")
    if differences:
        listed = "\n  ".join(
            [
                *differences[:MAX_LISTED],
                *([f"and {len(differences) - MAX_LISTED} more"] if differences[MAX_LISTED:] else []),
            ]
        )
        again = _save_command(path, topology)
        raise NotAsDeclared(f"{path} is out of date; nothing was changed. Create a new plan with {again}\n  {listed}")


def _by_name(plan: Sequence[Mapping[str, Any]]) -> dict[tuple[str, str], Any]:
    """Group operations by node and name. Several may share a name, as all unnamed ones do."""
    operations: dict[tuple[str, str], list[dict[str, Any]]] = {}
    for planned in plan:
        operations.setdefault((planned["node"], planned["operation"]), []).append(dict(planned))
    return operations


def _save_command(path: Path, topology: str) -> str:
    return program.command("converge", "--dry-run", "--save", str(path), topology=topology)
