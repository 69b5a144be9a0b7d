"""A burst with the ids and positions of phones. As a program, it is the generator process that sends such a burst.

A rehearsal's ids count up and its positions follow its clock, which is the best case for HBase and the shipper. Here
each id is what `newId` of clients/javascript makes on a phone of its own: that phone's clock, two digits that count
within a millisecond, and 14 random ones. Each position is what `stamp` gives on a phone whose picture is delayed.
"""

import argparse
import json
import sys
from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import lru_cache
from hashlib import blake2b

from primetime.core.event import CROCKFORD, ID_LENGTH, crockford
from primetime.shows.rehearsal import worker
from primetime.shows.rehearsal.ids import started_ms
from primetime.shows.rehearsal.plan import Burst
from primetime.shows.rehearsal.worker_messages import WorkerAssignment
from primetime.shows.rehearsal.worker_pool import Sender, this_machine

CLOCK_ERROR_MS = 1000  # of a phone, in either direction
DELAYS_MS = 20_000  # a stream is up to so much later than cable
FORGOTTEN = 1000  # viewers on the list of a cluster that has been in use
RANDOM_DIGITS = 14
_TO_DIGITS = CROCKFORD.encode() * 8  # a table for `translate`
_BEFORE_ID = b'{"id":"'
_POSITION = b'"pos_ms":'


@dataclass(frozen=True)
class PhoneBurst(Burst):
    """A rehearsal's events with other ids and positions. With `delays_ms` 0, all have the same position."""

    delays_ms: int = DELAYS_MS

    def events(self, numbers: Sequence[int]) -> list[bytes]:
        plan = self.plan
        start_ms = started_ms(self.run)
        events = []
        for number, event in zip(numbers, super().events(numbers), strict=True):
            chance = blake2b(b"%b%d" % (self.run_bytes, number), digest_size=RANDOM_DIGITS + 8).digest()
            elapsed_ms = number * plan.duration_ms // plan.updates
            clock_error_ms = int.from_bytes(chance[-8:-4]) % (2 * CLOCK_ERROR_MS) - CLOCK_ERROR_MS
            clock = _time_digits(start_ms + elapsed_ms + clock_error_ms)
            event_id = clock + b"00" + chance[:RANDOM_DIGITS].translate(_TO_DIGITS)
            pos_ms = plan.start_pos_ms
            if self.delays_ms:
                pos_ms += elapsed_ms + int.from_bytes(chance[-4:]) % self.delays_ms
            events.append(_with_fields(event, event_id, pos_ms))
        return events


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--forgotten", type=int, default=FORGOTTEN, help=f"viewers on the list (default: {FORGOTTEN})")
    parser.add_argument(
        "--delays-ms",
        type=int,
        default=DELAYS_MS,
        help=f"spread of the phones' positions; 0 gives all the same one (default: {DELAYS_MS})",
    )


def sender() -> Sender:
    """This machine, for `worker_pool.send` of a PhoneBurst."""
    return replace(this_machine(), command=[sys.executable, "-m", "bench.phones"])


def forgotten_names(count: int) -> list[str]:
    """Viewers who send nothing in a burst."""
    return [f"forgotten-by-bench-{number}" for number in range(count)]


@lru_cache(4 * CLOCK_ERROR_MS)
def _time_digits(time_ms: int) -> bytes:
    return crockford(time_ms, 10).encode()


def _with_fields(event: bytes, event_id: bytes, pos_ms: int) -> bytes:
    show, _, from_position = event[len(_BEFORE_ID) + ID_LENGTH :].partition(_POSITION)
    after_position = from_position.partition(b",")[2]
    return b"%b%b%b%b%d,%b" % (_BEFORE_ID, event_id, show, _POSITION, pos_ms, after_position)


def read_assignment(text: str) -> WorkerAssignment:
    share = WorkerAssignment.from_json(text)
    delays_ms = json.loads(text)["burst"]["delays_ms"]
    return replace(share, burst=PhoneBurst(share.burst.run, share.burst.plan, delays_ms))


if __name__ == "__main__":
    worker.main(read_assignment)
