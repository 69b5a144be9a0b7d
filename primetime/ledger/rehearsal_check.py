"""Compares rehearsals with HBase by id, and finds acknowledged events that are not stored anywhere."""

from __future__ import annotations

import random
import re
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path

from primetime.core import program
from primetime.core.errors import PrimetimeError
from primetime.core.event import CROCKFORD, SALTS, ULID, salt
from primetime.ledger.segment_status import Discrepancy
from primetime.rehearsal.certificate import Certificate, certify
from primetime.rehearsal.ids import RUN_LENGTH, event_id, started_ms
from primetime.rehearsal.read_back import StoredEvents
from primetime.rehearsal.record import Record
from primetime.rehearsal.worker_messages import ACKED
from primetime.storage.hbase import Hbase

MAX_FULL_READ_EVENTS = 100_000  # events of a run; they take a fraction of a second
SAMPLE_DRAWS = 2000  # nearly always enough for each salt
_RUN_NAME = re.compile(rf"[0-7][{CROCKFORD}]{{{RUN_LENGTH - 1}}}")


def recent_runs(folder: Path, sources: Iterable[str], most: int) -> list[Path]:
    """Records of the last `most` runs on this cluster, newest first.

    Runs before the creation of the oldest spool belong to an earlier cluster of the same name. A spool's name begins
    with its creation time.
    """
    ulids = [source[:26] for source in sources if ULID.fullmatch(source[:26])]
    if not ulids or not folder.is_dir():
        return []
    born_ms = min(started_ms(ulid) for ulid in ulids)
    runs = sorted((path.parent for path in folder.glob("*/run.json")), reverse=True)
    return [run for run in runs if _RUN_NAME.fullmatch(run.name) and started_ms(run.name) >= born_ms][:most]


def compare(folders: Sequence[Path], hbase: Hbase, progress: Callable[[str], None]) -> list[Certificate]:
    """A new certificate of each run. Runs recorded by an incompatible version are skipped with a message."""
    certificates = []
    for folder in folders:
        try:
            record = Record.load(folder)
        except PrimetimeError as error:
            progress(f"skipped: {error}")
            continue
        progress(f"reading run {record.burst.run}")
        found = StoredEvents(record.burst)
        found.read(hbase)
        certificates.append(certify(record, found))
    return certificates


def spot_checked(folder: Path, hbase: Hbase) -> Certificate | None:
    """The first certificate of a large run, if it found all events and HBase still has a drawn one of each salt.

    This notices the loss of a region, a table or a show. None: the whole run must be read.
    """
    try:
        record, first = Record.load(folder), Certificate.load(folder / "certificate.json")
    except (PrimetimeError, OSError, ValueError, TypeError):
        return None
    if first.missing or first.acked <= MAX_FULL_READ_EVENTS:
        return None
    found, numbers = StoredEvents(record.burst), _one_of_each_salt(record)
    found.look_up(hbase, numbers)
    return first if len(numbers) == SALTS and not found.missing(numbers) else None


def _one_of_each_salt(record: Record) -> list[int]:
    """Random acknowledged events; fewer than SALTS if nearly no request was acknowledged."""
    burst, drawn = record.burst, dict[int, int]()
    for number in random.choices(range(burst.plan.updates), k=SAMPLE_DRAWS):
        if record.outcomes[number // burst.plan.batch] == ACKED:
            drawn[salt(event_id(burst.run_bytes, number))] = number
    return list(drawn.values())


def problems(certificates: Iterable[Certificate]) -> list[Discrepancy]:
    """Missing events of these runs. Certificates name only some of the ids; the rest is one problem."""
    found = []
    for certificate in certificates:
        named = [
            Discrepancy("missing", id_, f"acknowledged in run {certificate.run}, not stored")
            for id_ in certificate.missing_ids
        ]
        more = certificate.missing - len(named)
        rest = Discrepancy(
            "missing",
            f"{more} more of run {certificate.run}",
            f"{program.command('rehearse', '--check', certificate.run)} shows them",
        )
        found += [*named, rest] if more else named
    return found
