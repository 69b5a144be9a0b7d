"""Optional groups of a topology: `optional: true`, started with `--with GROUP` of `demo` or `up`.

The chosen groups are recorded on this machine until `down`, so that every command uses the same hosts.
"""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from primetime.core import files
from primetime.core.errors import UsageError
from primetime.core.paths import home


def chosen(name: str) -> list[str]:
    """The chosen optional groups of a topology."""
    return list((files.read_json(_note(name)) or {}).get("groups", ()))


def choose(name: str, groups: Sequence[str]) -> None:
    """Add groups to the chosen ones."""
    _note(name).parent.mkdir(parents=True, exist_ok=True, mode=0o700)
    files.write_json(_note(name), {"groups": sorted({*chosen(name), *groups})})


def require_declared(name: str, declared: Sequence[str], groups: Sequence[str]) -> None:
    """UsageError for a group of `--with` that is not among the `declared` optional groups."""
    for group in groups:
        if group not in declared:
            hint = f"choose from {', '.join(declared)}" if declared else "remove --with, it has none"
            raise UsageError(f"{name} has no optional group {group}", hint)


def forget(name: str) -> None:
    """Forget the chosen groups."""
    _note(name).unlink(missing_ok=True)


def _note(name: str) -> Path:
    return home() / "with" / f"{name}.json"
