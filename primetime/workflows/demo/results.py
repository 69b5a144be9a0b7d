"""The results of `demo` and `demo reset`."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from primetime.converge import ConvergeReport
from primetime.inventory.model import Inventory
from primetime.shows.rehearsal.rehearsal_report import RehearsalReport
from primetime.verify import VerifyReport

SeededState = dict[str, Any] | None  # None if the topology lacks a role that events need


@dataclass(frozen=True)
class Demo:
    """A running demo. Processes are neither converged nor verified. `viewer` has suggestions."""

    inventory: Inventory
    started: int
    planted: SeededState
    converged: ConvergeReport | None = None
    verified: VerifyReport | None = None
    app_release: str = ""
    viewer: str = ""
    certificate: RehearsalReport | None = None

    @property
    def exit_code(self) -> int:
        return 3 if self.certificate and not self.certificate.passed else 0


@dataclass(frozen=True)
class Reset:
    """The result of `demo reset`: repairs, deleted `keys` of Redis, and `unexpected` data sent meanwhile."""

    healed: list[str]
    keys: int
    planted: SeededState
    unexpected: dict[str, int] = field(default_factory=dict)
