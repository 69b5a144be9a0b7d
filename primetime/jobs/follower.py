"""Follows a job from its command: shows its progress, runs its calls, and stops it after Ctrl-C."""

from __future__ import annotations

import inspect
from collections.abc import Iterator
from contextlib import ExitStack, closing
from typing import get_type_hints

from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import Progress, Reporter
from primetime.core.processes import interrupts, job_calls
from primetime.inventory.model import Inventory
from primetime.jobs import arguments, messages, relay
from primetime.jobs.connection import OTHER_VERSION, Connection
from primetime.jobs.messages import (
    AlreadyRunning,
    Call,
    Failure,
    Line,
    Outcome,
    ProgressLine,
    Reply,
    Request,
    Stage,
    Stop,
)


class OtherVersion(Exception):
    """The host has other code than the command. The text is its version, if it has told that."""


class ConnectionLost(Exception):
    """The connection has ended without an outcome. The job may still run."""


class JobGone(ConnectionLost):
    """The host has confirmed that the job no longer runs."""


class Follower:
    """One job, on any number of connections. `stages` holds the reporter's open stage."""

    def __init__(
        self, inventory: Inventory, request: Request, reporter: Reporter, progress: Progress, stages: ExitStack
    ) -> None:
        self._inventory, self._request = inventory, request
        self._reporter, self._progress = reporter, progress
        self._stages, self._stage, self._printed = stages, "", set[str]()
        self._is_stopping = False
        self.has_reached_job = False  # on the last connection

    def follow(self, node: str, mode: str) -> Outcome:
        """Start or continue the job on a node, and wait for its end. Raises OtherVersion and ConnectionLost."""
        self.has_reached_job = False
        with closing(Connection(self._inventory, node, self._request.key, mode)) as connection:
            try:
                connection.channel.send(self._request)
                outcome = self._read_outcome(connection, node)
            except BaseException:
                if self._request.stops_alone or not interrupts.is_hangup():  # a hangup is like a lost network
                    self._stop(connection, node)
                raise
            if outcome:
                connection.channel.send(Stop())
                connection.wait()
                return outcome
            if (code := connection.wait()) == OTHER_VERSION:
                last_error = connection.last_error()
                raise OtherVersion(last_error if last_error.startswith("primetime ") else "")
            if code == relay.GONE:
                raise JobGone
            raise ConnectionLost(connection.last_error() or ("it was killed" if code == 0 else "no answer"))

    def _stop(self, connection: Connection, node: str) -> None:
        """Wait while the job cleans up. SIGTERM has also ended ssh, so that takes another connection."""
        self._is_stopping = True
        if not self._interrupt(connection, node):
            with closing(Connection(self._inventory, node, self._request.key, relay.FIND)) as second:
                if not self._interrupt(second, node):
                    notices.send(f"warning: {node} does not answer, so the job there may not have stopped")

    def _interrupt(self, connection: Connection, node: str) -> bool:
        connection.channel.send(Stop())
        try:
            self._read_outcome(connection, node)
        except KeyboardInterrupt:  # the second one ends the cleanup too
            connection.channel.send(Stop())
            connection.wait()
            raise
        return connection.wait() in (0, relay.GONE, OTHER_VERSION)

    def _read_outcome(self, connection: Connection, node: str) -> Outcome | None:
        while message := connection.channel.receive():
            self.has_reached_job = True
            match message:
                case AlreadyRunning(age_s) if not self._is_stopping:
                    notices.send(f"continuing the job that began on {node} {age_s:,.0f} s ago")
                case Stage(name) if name != self._stage:
                    self._stages.close()
                    self._stage = name
                    if name:
                        self._stages.enter_context(self._reporter.stage(name))
                case ProgressLine(text):
                    self._progress(text)
                case Line(text, is_notice) if text not in self._printed:
                    self._printed.add(text)
                    (notices.send if is_notice else self._reporter.print)(text)
                case Call(number):
                    connection.channel.send(Reply(number, self._run_call(message)))
            if isinstance(message, Outcome):
                return message
        return None

    def _run_call(self, call: Call) -> bytes | Failure:
        function = job_calls.CONTROLLER_FUNCTIONS.get(call.function)
        if not function:
            raise PrimetimeError(f"the job has asked for {call.function!r}, which no job may call", "check its host")
        types = get_type_hints(function)
        from_controller = {"inventory": self._inventory, "progress": self._progress}
        values = {}
        for name in inspect.signature(function).parameters:
            if name in from_controller:
                values[name] = from_controller[name]
            elif name in call.arguments:
                values[name] = messages.decode(call.arguments[name], types[name])
        try:
            result = function(**values)
            if isinstance(result, Iterator):
                result = iter(list(result))
            return arguments.pack(result, self._inventory.topology)
        except PrimetimeError as error:
            return Failure.from_error(error)
