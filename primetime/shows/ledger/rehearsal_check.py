"""Compares rehearsals with HBase by id, and finds acknowledged events that are not stored anywhere."""

from __future__ import annotations

import random
import re
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path

from primetime.core import program
from primetime.core.errors import PrimetimeError
from primetime.core.event import CROCKFORD, SALTS, ULID, salt
from primetime.data.storage.hbase import Hbase
from primetime.shows.ledger.segment_status import Discrepancy
from primetime.shows.rehearsal.ids import RUN_LENGTH, event_id, started_ms
from primetime.shows.rehearsal.read_back import StoredEvents
from primetime.shows.rehearsal.record import Record
from primetime.shows.rehearsal.rehearsal_report import RehearsalReport, certify
from primetime.shows.rehearsal.worker_messages import ACKED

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
    created_ms = min(started_ms(ulid) for ulid in ulids)
    runs = sorted((path.parent for path in folder.glob("*/run.json")), reverse=True)
    own_runs = [run for run in runs if _RUN_NAME.fullmatch(run.name) and started_ms(run.name) >= created_ms]
    return own_runs[:most]


def compare(folders: Sequence[Path], hbase: Hbase, progress: Callable[[str], None]) -> list[RehearsalReport]:
    """A new certificate of each run. Runs recorded by an incompatible version are skipped with a message."""
    certificates = []
    for folder in folders:
        try:
            record = Record.load(folder)
        except PrimetimeError as error:
            progress(f"skipped: {error}")
            continue
        progress(f"reading run {record.burst.run}")
        stored = StoredEvents(record.burst)
        stored.read(hbase)
        certificates.append(certify(record, stored))
    return certificates


def spot_checked(folder: Path, hbase: Hbase) -> RehearsalReport | None:
    """The first certificate of a large run, if it found all events and HBase still has a drawn one of each salt.

    This notices the loss of a region, a table or a show. Returns None if the whole run must be read.
    """
    try:
        record = Record.load(folder)
        certificate = RehearsalReport.load(folder / "certificate.json")
    except (PrimetimeError, OSError, ValueError, TypeError):
        return None
    if certificate.missing or certificate.acked <= MAX_FULL_READ_EVENTS:
        return None
    stored = StoredEvents(record.burst)
    numbers = _one_of_each_salt(record)
    stored.look_up(hbase, numbers)
    return certificate if len(numbers) == SALTS and not stored.missing(numbers) else None


def _one_of_each_salt(record: Record) -> list[int]:
    """Random acknowledged events; fewer than SALTS if nearly no request was acknowledged."""
    burst = record.burst
    drawn = dict[int, int]()
    for number in random.choices(range(burst.plan.updates), k=SAMPLE_DRAWS):
        if record.outcomes[number // burst.plan.batch] == ACKED:
            drawn[salt(event_id(burst.run_bytes, number))] = number
    return list(drawn.values())


def problems(certificates: Iterable[RehearsalReport]) -> list[Discrepancy]:
    """Missing events of these runs. Certificates name only some of the ids; the rest is one problem."""
    discrepancies = []
    for certificate in certificates:
        run = certificate.run
        for missing_id in certificate.missing_ids:
            discrepancies.append(Discrepancy("missing", missing_id, f"acknowledged in run {run}, not stored"))
        if unnamed := certificate.missing - len(certificate.missing_ids):
            command = program.command("rehearse", "--check", run)
            discrepancies.append(Discrepancy("missing", f"{unnamed} more of run {run}", f"{command} shows them"))
    return discrepancies
