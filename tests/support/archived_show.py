"""The events of a show for tests of archives."""

import json

from primetime.core.event import ulid
from primetime.data.storage.receipts import Receipt
from tests.support.hbase.memory_hbase import RECEIVED_MS

SHOW, HOUR_MS = "quiz-20261121", 3_600_000


def event(number: int, pos_ms: int) -> bytes:
    return json.dumps({"id": ulid(RECEIVED_MS, number), "show": SHOW, "pos_ms": pos_ms, "user": "Zoë"}).encode()


EVENTS = [Receipt(event(n, n * 7 % 5000), RECEIVED_MS + n % 2 * HOUR_MS, True) for n in range(500)]


def quiet(text: str) -> None: ...
