"""Starts the process in which a converge runs pyinfra.

This is apart from converge/, so that the command can start it before its own imports: both then load side by side.
"""

from __future__ import annotations

import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext, suppress
from typing import IO, NamedTuple

from primetime.core.paths import REPO, child_environment
from primetime.core.processes.subprocesses import dies_with_parent

MODULE = "primetime.converge.engine.startup"


class Runner(NamedTuple):
    """The process that runs pyinfra, and its log. It reads nothing of the cluster before it gets its arguments."""

    process: subprocess.Popen[str]
    log: IO[str]


_early: list[tuple[Runner, dict[str, str]]] = []  # an unused runner, with its environment


@contextmanager
def start_runner() -> Iterator[Runner]:
    """Start the process for a converge of a loaded topology. Its imports take a second, in which hosts can boot."""
    environment = child_environment()
    with _take_early(environment) or _running(environment) as runner:
        try:
            yield runner
        finally:
            _end(runner.process)  # also an early one, which must not outlast the cluster's lock


@contextmanager
def starting_early() -> Iterator[None]:
    """Start the process now, for the block's first converge."""
    with ExitStack() as stack:
        with suppress(OSError):  # the converge tries again, and reports it
            environment = child_environment()
            runner = stack.enter_context(_running(environment))
            _early.append((runner, environment))
        stack.callback(_early.clear)
        yield


def _take_early(environment: dict[str, str]) -> AbstractContextManager[Runner] | None:
    if not _early:
        return None
    runner, early_environment = _early.pop()
    if early_environment == environment:
        return nullcontext(runner)
    _end(runner.process)  # for example, the topology is of another project than the working folder
    return None


@contextmanager
def _running(environment: dict[str, str]) -> Iterator[Runner]:
    with (
        tempfile.TemporaryFile("w+") as log,
        subprocess.Popen(
            dies_with_parent([sys.executable, "-m", MODULE]),
            cwd=REPO,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=log,
            text=True,
            env=environment,
        ) as process,
    ):
        try:
            yield Runner(process, log)
        finally:
            _end(process)


def _end(process: subprocess.Popen[str]) -> None:
    process.terminate()
    process.wait()
