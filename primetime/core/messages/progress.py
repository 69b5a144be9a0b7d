"""The receivers of progress."""

import threading
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from typing import Protocol

Progress = Callable[[str], None]
LONG_WAIT_S = 15.0  # a passing step that takes so long is named everywhere


class Passing(str):
    """A step that matters only while it runs. Outside of a terminal, it is printed only with --verbose."""


def prefixed(progress: Progress, prefix: str) -> Progress:
    """Put a prefix before each step. A passing step stays one."""
    return lambda text: progress(type(text)(f"{prefix}{text}"))


@contextmanager
def waiting(progress: Progress, text: str) -> Iterator[None]:
    """Show the block as a passing step, and as a lasting one if it takes long."""
    progress(Passing(text))
    timer = threading.Timer(LONG_WAIT_S, progress, [text])
    timer.start()
    try:
        yield
    finally:
        timer.cancel()
        timer.join()


class Reporter(Protocol):
    """Receives the news of a running workflow. `Console` shows them on the terminal."""

    def stage(self, name: str) -> AbstractContextManager[None]:
        """Enclose a stage of the work."""

    def progress(self, text: str) -> None:
        """Show the current step."""

    def print(self, text: str) -> None:
        """Show a line that matters even if a later step fails."""


class _Silent:
    def stage(self, name: str) -> AbstractContextManager[None]:
        return nullcontext()

    def progress(self, text: str) -> None:
        pass

    def print(self, text: str) -> None:
        pass


SILENT: Reporter = _Silent()
