"""The lines of a readiness check, and its verdict."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from datetime import datetime
from zoneinfo import ZoneInfo

from primetime.core import error_text
from primetime.core.errors import PrimetimeError
from primetime.core.messages.masking import masked
from primetime.core.plurals import plural
from primetime.core.records.verdict import Outcome, Verdict
from primetime.shows.ready.descriptions import CHECKS
from primetime.topology.shows.schedule import Broadcast

PASSED, FAILED, NOT_CHECKED = "passed", "failed", "not checked"
TITLES = {name: description.title for name, description in CHECKS.items()}  # checks run in this order
NEEDED = ("capacity", "name", "burst")  # there is no go without these
_HEADLINES = {Outcome.PROVED: "Go for", Outcome.FAILED: "No-go for", Outcome.NOT_PROVED: "Not proved ready for"}
MAX_LISTED = 5

Check = Callable[[], str]  # returns its evidence; raises PrimetimeError with the next step, NotChecked or Warned


class NotChecked(Exception):
    """A check cannot run. The text is the reason."""


class NotApplicable(NotChecked):
    """This cluster has nothing that the check is about, and needs nothing of the kind."""


class NotProved(NotChecked):
    """A check has run, and lacks evidence that this cluster should have. That prevents a go."""


class Warned(Exception):
    """A doubt that someone should resolve, but that prevents no go. With evidence, the check has passed."""

    def __init__(self, evidence: str, doubt: str, next_step: str) -> None:
        super().__init__(f"{evidence}; warning: {doubt}".removeprefix("; "))
        self.state, self.next_step = PASSED if evidence else NOT_CHECKED, next_step


@dataclass(frozen=True)
class Line:
    """The outcome of a check. `detail` is its evidence, its problem, or the reason why it was not checked."""

    check: str
    state: str
    detail: str
    next_step: str = ""
    applies: bool = True
    is_inconclusive: bool = False

    @property
    def text(self) -> str:
        return f"{self.detail}: {self.next_step}" if self.next_step else self.detail


@dataclass(frozen=True)
class Readiness:
    """All lines for a show. `broadcast` is None for a show without a start."""

    topology: str
    show: str
    broadcast: Broadcast | None
    at: datetime
    lines: tuple[Line, ...]

    def having(self, state: str) -> list[Line]:
        return [line for line in self.lines if line.state == state]

    @property
    def warnings(self) -> list[Line]:
        return [line for line in self.lines if "warning: " in line.detail and line.state != FAILED]

    @property
    def _lacking(self) -> list[Line]:
        return [line for line in self.having(NOT_CHECKED) if line.check in NEEDED or line.is_inconclusive]

    @property
    def verdict(self) -> Verdict:
        return Verdict(
            tuple(f"{line.check}: {line.detail}" for line in self.having(PASSED)),
            tuple(f"{line.check}: {line.detail}" for line in self.having(FAILED)),
            tuple(f"{line.check}: {line.detail}" for line in self._lacking),
        )

    @property
    def exit_code(self) -> int:
        return self.verdict.exit_code()

    @property
    def headline(self) -> str:
        return f"{_HEADLINES[self.verdict.outcome]} {self.show}"

    @property
    def counts(self) -> str:
        counts = [f"{plural(len(self.having(PASSED)), 'check')} passed"]
        for state in (FAILED, NOT_CHECKED):
            if lines := self.having(state):
                counts.append(f"{len(lines)} {state}")
        if self.warnings:
            counts.append(plural(len(self.warnings), "warning"))
        return ", ".join(counts)

    def local(self, moment: datetime) -> str:
        """A time in the show's zone."""
        zone = self.broadcast.show.time_zone if self.broadcast else "UTC"
        return f"{moment.astimezone(ZoneInfo(zone)):%a %Y-%m-%d %H:%M} {zone}"


def run_checks(checks: Mapping[str, Check], otherwise: str, progress: Callable[[str], None]) -> Iterator[Line]:
    """Yield a line for each name in TITLES. `otherwise` is the next step for an error that has none."""
    for name in TITLES:
        progress(name)
        try:
            yield Line(name, PASSED, checks[name]())
        except Warned as warning:
            yield Line(name, warning.state, str(warning), warning.next_step)
        except NotProved as reason:
            yield Line(name, NOT_CHECKED, str(reason), is_inconclusive=True)
        except NotChecked as reason:
            yield Line(name, NOT_CHECKED, str(reason), applies=not isinstance(reason, NotApplicable))
        except PrimetimeError as error:
            yield Line(name, FAILED, masked(error.message), error.hint or otherwise)
        except Exception as error:  # the other lines and the verdict are still needed
            yield Line(
                name,
                FAILED,
                masked(f"the check itself failed: {type(error).__name__}: {error_text.describe(error)}"),
                otherwise,
            )


def skipped(reason: str) -> Check:
    """A check that is never checked."""

    def check() -> str:
        raise NotChecked(reason)

    return check


def listed(problems: Iterable[str]) -> str:
    """The first few problems in one line."""
    every = list(problems)
    return "; ".join([*every[:MAX_LISTED], *([f"and {len(every) - MAX_LISTED} more"] if every[MAX_LISTED:] else [])])
