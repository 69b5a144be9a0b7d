"""A job's connection to its command. It outlasts a lost connection, so that the same command can continue the job."""

from __future__ import annotations

import inspect
import pickle
import signal
import socket
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from itertools import count
from pathlib import Path
from typing import Any

from primetime.core.processes import job_calls
from primetime.core.waiting import pause
from primetime.jobs import messages, relay
from primetime.jobs.channel import BEAT_S, START_S, Channel
from primetime.jobs.messages import (
    AlreadyRunning,
    Call,
    Failure,
    Line,
    Message,
    Outcome,
    ProgressLine,
    Reply,
    Request,
    Stage,
    Stop,
)

PATIENCE_S = 3600.0  # how long a job waits for its command


class CommandLink:
    """Listens in the current folder. It is the job's `Reporter` and its `job_calls.Command`."""

    def __init__(self) -> None:
        """Wait for the first command's request. Raises OSError if none comes."""
        self._listener = socket.create_server(relay.NEW_SOCKET, family=socket.AF_UNIX)
        self._listener.settimeout(START_S)
        self._connection = self._listener.accept()[0]
        self._channel = _accept(self._connection)
        if not isinstance(request := self._channel.receive(), Request):
            raise ConnectionError("the command has sent no request")
        self.request, self._began_s = request, time.monotonic()
        self._socket = Path(relay.NEW_SOCKET).rename(request.key)
        self._changed, self._one_call, self._numbers = threading.Condition(), threading.Lock(), count()
        # A command that continues the job gets these three again.
        self._lines, self._stage, self._unanswered = list[Line](), Stage(""), list[Call | Outcome]()
        self._reply: Reply | None = None
        self._is_stopped = False

    def start(self) -> None:
        """From now on, the main thread can get SIGINT."""
        threading.Thread(target=self._serve, args=(self._channel, self._connection), daemon=True).start()
        threading.Thread(target=self._admit_commands, daemon=True).start()

    @contextmanager
    def stage(self, name: str) -> Iterator[None]:
        self._send(Stage(name))
        yield
        self._send(Stage(""))

    def progress(self, text: str) -> None:
        self._send(ProgressLine(text))

    def print(self, text: str) -> None:
        self._send(Line(text, is_notice=False))

    def notice(self, text: str) -> None:
        self._send(Line(text, is_notice=True))

    def call(self, function: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
        bound = inspect.signature(function).bind(*arguments, **named).arguments
        encoded = {name: messages.encode(value) for name, value in bound.items() if name not in messages.SUPPLIED}
        with self._one_call, self._changed:
            self._send(call := Call(next(self._numbers), job_calls.name_of(function), encoded))
            while not ((reply := self._reply) and reply.number == call.number):
                self.wait()
                self._changed.wait_for(lambda: self._reply is not reply or not self._channel.is_open)
            self._unanswered.clear()
        if isinstance(reply.result, Failure):
            raise reply.result.to_error()
        return pickle.loads(reply.result)

    def wait(self) -> None:
        """Wait for a command. Raises KeyboardInterrupt if none comes."""
        with self._changed:
            self._changed.wait_for(lambda: self._channel.is_open or self._is_stopped, PATIENCE_S)
            if not self._channel.is_open:
                self._is_stopped = True
                raise KeyboardInterrupt

    def deliver(self, outcome: Outcome) -> None:
        """Wait until a command has the outcome. It is kept no longer than it took to compute, because it ages."""
        self._send(outcome)
        until = time.monotonic() + min(time.monotonic() - self._began_s, PATIENCE_S)
        with self._changed:
            while not self._is_stopped and (self._channel.is_open or time.monotonic() < until):
                self._changed.wait(BEAT_S)

    def _send(self, message: Message) -> None:
        with self._changed:
            if isinstance(message, Line):
                self._lines.append(message)
            elif isinstance(message, Stage):
                self._stage = message
            elif isinstance(message, Call | Outcome):
                self._unanswered = [message]
            if self._channel.is_open:
                self._channel.send(message)

    def _serve(self, channel: Channel, connection: socket.socket) -> None:
        while message := channel.receive():
            with self._changed:
                if isinstance(message, Reply):
                    self._reply = message
                elif isinstance(message, Stop):
                    self._stop()
                self._changed.notify_all()
        with connection, suppress(OSError):
            connection.shutdown(socket.SHUT_RDWR)
        with self._changed:
            if self.request.stops_alone and not self._is_stopped:
                self._stop()
            self._changed.notify_all()

    def _stop(self) -> None:
        self._is_stopped = True
        self._socket.unlink(missing_ok=True)
        signal.pthread_kill(threading.main_thread().ident or 0, signal.SIGINT)

    def _admit_commands(self) -> None:
        self._listener.settimeout(BEAT_S)
        while self._socket.exists():
            with suppress(OSError):
                connection = self._listener.accept()[0]
                if self.request.stops_alone or self._has_command():
                    connection.close()
                else:
                    self._continue_with(connection)
        self._listener.close()
        if not self._is_stopped:  # its node of processes was deleted
            self._stop()

    def _has_command(self) -> bool:
        """Wait for the present command's next heartbeat, or until it counts as lost."""
        before = self._channel.silent_at
        while self._channel.is_open and self._channel.silent_at == before:
            pause(BEAT_S / 20)
        return self._channel.is_open

    def _continue_with(self, connection: socket.socket) -> None:
        with self._changed:
            self._channel = _accept(connection)
            for message in (
                AlreadyRunning(time.monotonic() - self._began_s),
                *self._lines,
                self._stage,
                *self._unanswered,
            ):
                self._channel.send(message)
            self._changed.notify_all()
        threading.Thread(target=self._serve, args=(self._channel, connection), daemon=True).start()


def _accept(connection: socket.socket) -> Channel:
    connection.sendall(relay.ACCEPTED)
    return Channel(connection.recv, connection.sendall)
