"""The probe event, with which `up` tests the way from the public address to HBase.

Its show is not a valid name of a show. So no topology can declare it, and every sink but HBase's skips the event.
"""

from __future__ import annotations

import re

SHOW = "_probe"
_EVENT = re.compile(rb'\{"id":"([0-7][0-9A-HJKMNP-TV-Z]{25})","show":"_probe","pos_ms":0\}')


def event(event_id: str) -> bytes:
    """Return the probe with this id. Collectors accept exactly these bytes, alone in a batch."""
    return f'{{"id":"{event_id}","show":"{SHOW}","pos_ms":0}}'.encode()


def id_of(stored: bytes) -> str | None:
    """Return the id of a probe, or None for any other event."""
    match = _EVENT.fullmatch(stored)
    return match[1].decode() if match else None
