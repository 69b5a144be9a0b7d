"""The messages between a command and its job. Both have the same code, so there are no versions.

A host trusts its operator, and gets pickles. A command does not trust a host, and takes only data of the expected type.
"""

from __future__ import annotations

import sys
from collections import Counter
from typing import Any, get_args, get_origin

import msgspec

from primetime.core.errors import PrimetimeError

SUPPLIED = ("inventory", "reporter", "progress")  # parameters for which each side has its own value


class _Message(msgspec.Struct, frozen=True, tag=True, array_like=True):
    pass


class Request(_Message, frozen=True):
    """The command's first message. A job that runs already ignores it."""

    key: str
    function: str
    inventory: bytes
    arguments: bytes
    groups: tuple[str, ...]  # whose ports the job needs
    stops_alone: bool
    memory_mb: int
    environment: dict[str, str]


class Stop(_Message, frozen=True):
    """Interrupts a job like Ctrl-C, or confirms its outcome."""


class AlreadyRunning(_Message, frozen=True):
    """The job was running before this connection."""

    age_s: float


class Stage(_Message, frozen=True):
    name: str  # empty when the stage has succeeded


class ProgressLine(_Message, frozen=True):
    text: str


class Line(_Message, frozen=True):
    text: str
    is_notice: bool


class Failure(_Message, frozen=True):
    """An expected error."""

    module: str
    name: str
    message: str
    hint: str

    @classmethod
    def from_error(cls, error: PrimetimeError) -> Failure:
        return cls(type(error).__module__, type(error).__name__, error.message, error.hint)

    def to_error(self) -> PrimetimeError:
        """An error of the same class, with only its message and hint."""
        kind = getattr(sys.modules.get(self.module), self.name, None)
        kind = kind if isinstance(kind, type) and issubclass(kind, PrimetimeError) else PrimetimeError
        error: PrimetimeError = kind.__new__(kind)
        PrimetimeError.__init__(error, self.message, self.hint)
        return error


class Call(_Message, frozen=True):
    """Asks the command to run a function of core/processes/job_calls.py."""

    number: int
    function: str
    arguments: dict[str, bytes]


class Reply(_Message, frozen=True):
    number: int
    result: bytes | Failure


class Answer(_Message, frozen=True):
    result: bytes


class Obstacle(_Message, frozen=True):
    """The job has failed for a reason that may not hold on the control machine."""

    reason: str


Outcome = Answer | Failure | Obstacle
Message = Request | Stop | Reply | AlreadyRunning | Stage | ProgressLine | Line | Call | Outcome


def encode(value: Any) -> bytes:
    return msgspec.msgpack.encode(value)


def decode(content: bytes, annotation: Any) -> Any:
    """Raises msgspec.DecodeError unless the content has this type."""
    return msgspec.msgpack.decode(content, type=annotation, dec_hook=_decode_counter)


def _decode_counter(annotation: Any, value: Any) -> Counter[str]:
    if (get_origin(annotation), get_args(annotation)) != (Counter, (str,)):
        raise NotImplementedError(annotation)
    return Counter(msgspec.convert(value, dict[str, int]))
