"""The presenter's script: timed cues, with a countdown to the next one."""

import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from primetime.workflows.control.page_state import Next


@dataclass(frozen=True)
class Cue:
    """A cue `after_s` seconds after the start; `key` triggers its action."""

    after_s: int
    name: str
    key: str


CUES = (
    Cue(60, "Everybody votes", "b"),
    Cue(150, "More phones vote", "v"),
    Cue(240, "The store fails", "u"),
    Cue(360, "A collector fails", "k"),
    Cue(480, "Is anything missing?", "c"),
    Cue(540, "The winner", "e"),
)


def now_ms() -> int:
    return time.time_ns() // 1_000_000


class Script:
    """The script of a live page. When it is not running, the countdown is to the topology's next broadcast, if any."""

    def __init__(
        self, broadcast: Next | None = None, cues: Sequence[Cue] = CUES, clock: Callable[[], int] = now_ms
    ) -> None:
        self._broadcast = broadcast
        self._cues = cues
        self._clock = clock
        self._began_ms: int | None = None

    def toggle(self) -> bool:
        """Start or stop the script. Returns whether it is running now."""
        self._began_ms = None if self.runs else self._clock()
        return self._began_ms is not None

    def stop(self) -> None:
        self._began_ms = None

    @property
    def runs(self) -> bool:
        """Whether the script was started and has cues left."""
        return self._began_ms is not None and self._clock() < self._began_ms + 1000 * self._cues[-1].after_s

    def next(self) -> Next | None:
        """The next cue or broadcast."""
        now = self._clock()
        began = self._began_ms
        if began is not None:
            for cue in self._cues:
                if now < began + 1000 * cue.after_s:
                    return Next(f"{cue.name} [{cue.key.upper()}]", began + 1000 * cue.after_s)
        return self._broadcast if self._broadcast and now < self._broadcast.at_ms else None
