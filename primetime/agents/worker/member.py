"""A worker on an instance of a scaling group: protected while it works, gone when there is nothing to do.

It keeps nothing: what it does next follows from what it sees, so it may die at any moment. Whatever fails is tried
again at the next look.
"""

from __future__ import annotations

import contextlib
import logging
import time
from collections.abc import Callable, Iterator
from threading import Event, Lock
from typing import Protocol

from primetime.agents.worker.decision import Act, Seen, decide
from primetime.core.errors import PrimetimeError
from primetime.drivers.aws.errors import NotThere

log = logging.getLogger("worker")

LOOK_EVERY_S = 2.0
SPARE_EVERY_S = 30.0  # looks whether its group has more members than its minimum


class Instance(Protocol):
    """The part of agents.guard.member.Member that a worker uses."""

    def found(self) -> object: ...

    def is_going(self) -> bool: ...

    def is_taken_back(self) -> bool: ...

    def is_spare(self) -> bool: ...

    def protect(self, protected: bool) -> None: ...

    def heartbeat(self) -> None: ...

    def complete(self) -> None: ...

    def end(self) -> None: ...


class Work(Protocol):
    """What taking.Taker has."""

    def idle_s(self) -> float: ...

    def stop(self) -> None: ...

    def give_back(self) -> None: ...


class Care:
    """One instance's."""

    def __init__(
        self, instance: Instance, work: Work, leave_after_s: float, clock: Callable[[], float] = time.monotonic
    ) -> None:
        self._instance, self._work, self._leave_after_s, self._clock = instance, work, leave_after_s, clock
        self._lock = Lock()  # a job that begins protects the instance at once
        self._protected: bool | None = None
        self._going_since: float | None = None
        self._heard = self._looked = float("-inf")
        self._known = self._stopped = self._done = False
        self._trouble = ""

    def run(self, stop: Event) -> None:
        while not stop.is_set():
            self.step()
            stop.wait(LOOK_EVERY_S)

    def begin_work(self) -> None:
        """Before the first job: scaling in must not choose who works."""
        with self._lock, self._trying_again():
            self._protect(True)

    def step(self) -> list[Act]:
        """One look, and what follows from it; what was done."""
        done: list[Act] = []
        with self._lock, self._trying_again():
            for act in decide(self._look(), self._leave_after_s) if self._get_to_know() else ():
                self._do(act)
                done.append(act)
        return done

    @contextlib.contextmanager
    def _trying_again(self) -> Iterator[None]:
        """A failure is told once, and forgotten when it has not come again."""
        trouble = ""
        try:
            yield
        except (PrimetimeError, OSError) as error:
            trouble = str(error)
        if trouble and trouble != self._trouble:
            log.error("trying again: %s", trouble)
        self._trouble = trouble

    def _get_to_know(self) -> bool:
        """Whether its group is known: nothing can be said to one before."""
        self._known = self._known or self._instance.found() is not None
        return self._known

    def _look(self) -> Seen:
        going, now, idle_s = self._instance.is_going(), self._clock(), self._work.idle_s()
        if going and self._going_since is None:
            self._going_since = now
        return Seen(
            idle_s=idle_s,
            protected=self._protected,
            going=going,
            going_s=now - self._going_since if going and self._going_since is not None else 0.0,
            taken_back=going and self._instance.is_taken_back(),
            stopped=self._stopped,
            silent_s=now - self._heard,
            spare=not going and self._is_spare(idle_s, now),
        )

    def _is_spare(self, idle_s: float, now: float) -> bool:
        """Asked only where the answer matters, and not all the time."""
        if not self._leave_after_s or idle_s < self._leave_after_s or now < self._looked + SPARE_EVERY_S:
            return False
        self._looked = now
        return self._instance.is_spare()

    def _protect(self, protected: bool) -> None:
        if self._protected is not protected and self._get_to_know():
            self._instance.protect(protected)
            self._protected = protected

    def _do(self, act: Act) -> None:
        if act in (Act.PROTECT, Act.RELEASE):
            self._protect(act is Act.PROTECT)
        elif act is Act.STOP:
            self._work.stop()
            self._stopped = True
        elif act is Act.GIVE_BACK:
            self._work.give_back()
        elif act is Act.LEAVE:
            self._instance.end()
        elif act is Act.HEARTBEAT:
            with contextlib.suppress(NotThere):  # the pause has not begun
                self._instance.heartbeat()
            self._heard = self._clock()
        elif not self._done:
            with contextlib.suppress(NotThere):
                self._instance.complete()
                self._done = True
        if act is not Act.HEARTBEAT and not self._done:
            log.info("%s", act.value)
