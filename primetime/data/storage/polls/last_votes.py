"""The time of each open poll's last vote, as the shipper publishes it for the collector and its guard."""

from __future__ import annotations

from pathlib import Path
from urllib.parse import quote, unquote

ON_AIR_S = 600  # after the last vote, so that a poll that nobody closes does not hold a cluster for ever
_KIND = "voted"


def format_line(show: str, poll: str, voted_ms: int) -> str:
    return f"{_KIND}\t{show}\t{quote(poll)}\t{voted_ms}\n"


def read(answers: Path) -> dict[tuple[str, str], int]:
    """(show, poll) → the time of its last vote in ms. The file is missing until a poll exists."""
    try:
        lines = answers.read_text().split("\n")
    except OSError:
        return {}
    rows = (line.split("\t") for line in lines if line.startswith(f"{_KIND}\t"))
    return {(show, unquote(poll)): int(voted_ms) for _, show, poll, voted_ms in rows}
