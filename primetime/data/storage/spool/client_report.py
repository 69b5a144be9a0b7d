"""Client reports as lines of the spool (docs/formats/events.md). They become metrics, and are not stored."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import NamedTuple

MARK = b"\t"  # no event contains it, and searching a record for one byte costs nearly nothing
START = MARK + b'{"report":'
BOUNDS_S = (0.1, 0.25, 0.5, 1, 2.5, 5, 10)  # of the buckets in `acked`; the last bucket has no bound
DEVICES = ("phone", "tablet", "computer", "tv", "other")

_FORM = re.compile(
    r'\t\{"report":1,"version":"([0-9A-Za-z][0-9A-Za-z._+-]{0,31})","device":"(DEVICE)","acked":\[#,#,#,#,#,#,#,#\],'
    r'"retries":#,"refusals":#,"errors":#\}'.replace("#", "([0-9]{1,3})")
    .replace("DEVICE", "|".join(DEVICES))
    .encode()
)


class ClientReport(NamedTuple):
    """The counts of one page since its last report. `acked`: events by the time until their acknowledgement."""

    version: str
    device: str
    acked: Sequence[int]
    retries: int
    refusals: int
    errors: int


def parse(line: bytes) -> ClientReport | None:
    """Return the report in a line of the spool, or None if it has another form."""
    match = _FORM.fullmatch(line)
    if match is None:
        return None
    *acked, retries, refusals, errors = map(int, match.groups()[2:])
    return ClientReport(match[1].decode(), match[2].decode(), acked, retries, refusals, errors)


def separate(lines: list[bytes]) -> tuple[list[bytes], list[bytes]]:
    """Return the events and the reports among lines of the spool."""
    reports = [line for line in lines if line < b" " and line.startswith(START)]  # comparing is faster than a call
    if not reports:
        return lines, []
    return [line for line in lines if line >= b" " or not line.startswith(START)], reports
