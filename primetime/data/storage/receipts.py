"""An event with the time and the verdict of its arrival, as archives and streams hold it (docs/formats/events.md)."""

from __future__ import annotations

import json
import re
from typing import NamedTuple

_WRAPPED = re.compile(rb'\{"received_ms":([0-9]{1,19}),"verified":(true|false),"event":(.*)\}')


class Receipt(NamedTuple):
    """One arrival of an event. `verified` is false if the collector marked it as unverified."""

    event: bytes
    received_ms: int
    verified: bool

    def wrap(self) -> bytes:
        """Return JSON around the event's bytes. The receipt stays outside, where a sender cannot forge it."""
        verified = b"true" if self.verified else b"false"
        return b'{"received_ms":%d,"verified":%b,"event":%b}' % (self.received_ms, verified, self.event)


def parse(line: bytes) -> Receipt | None:
    """Return None for a bare event. One may begin like a receipt, but no receipt has an id."""
    match = _WRAPPED.fullmatch(line)
    if match and not _has_id(line):
        return Receipt(match[3], int(match[1]), match[2] == b"true")
    return None


def _has_id(line: bytes) -> bool:
    """Uses Python's own parser, since the stream reader's bundle has no other."""
    try:
        return "id" in json.loads(line.decode(errors="replace"), parse_int=str)
    except (ValueError, RecursionError):
        return False


def unwrap(line: bytes) -> bytes:
    """Return the event of a line, wrapped or not."""
    receipt = parse(line)
    return receipt.event if receipt else line
