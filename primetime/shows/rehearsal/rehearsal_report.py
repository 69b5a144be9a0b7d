"""Compares the acknowledged events of a rehearsal with the stored ones, id by id.

An acknowledged event that is neither stored nor a dead letter is missing. Fields: docs/formats/results.md.
"""

from __future__ import annotations

import json
from dataclasses import asdict, dataclass, field, fields, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from primetime.core import program
from primetime.core.event import ID_LENGTH
from primetime.core.files import write_bytes
from primetime.core.plurals import plural
from primetime.core.records.verdict import Verdict
from primetime.data.storage.hbase import Hbase
from primetime.shows.rehearsal.ids import event_id, started_ms
from primetime.shows.rehearsal.read_back import StoredEvents
from primetime.shows.rehearsal.record import Record
from primetime.shows.rehearsal.worker_messages import ACKED, REFUSED, UNANSWERED

NAMED = 20  # missing ids in a certificate
COLLECTOR_FAULTS = {"kill": "a collector killed", "fill": "a disk filled"}  # these delay acknowledgements
_LIMITS = {
    "generator": "the generator was the limit (its CPU, or too few --connections)",
    "machine": "the machine was the limit (the generator shared its full CPUs with local hosts or other programs)",
    "cluster": "the cluster was the limit (the generator waited for its answers)",
    None: "the record does not say what the limit was",
}


@dataclass(frozen=True)
class RehearsalReport:
    """The result of a rehearsal.

    `accept_seconds`, `p50_ms` and `p99_ms` are None if nothing was acknowledged, `stored_seconds` if some events were
    not readable in time. `sent` = `acked` + `refused` + `unanswered`; `conflicts` counts ids.
    """

    run: str
    show: str
    started: str  # ISO 8601, UTC
    batch: int
    connections: int
    sent: int
    acked: int
    refused: int
    unanswered: int
    stored: int
    unacked_stored: int
    duplicates: int
    conflicts: int
    dead_lettered: int
    missing: int
    missing_ids: list[str]
    accept_seconds: float | None
    stored_seconds: float | None
    p50_ms: float | None
    p99_ms: float | None
    per_second: list[int]
    https: bool = False
    unopened: int = 0  # connections
    planned_seconds: float | None = None  # this and the next: None in certificates of 0.3 and earlier
    in_time: bool | None = None
    limit: str | None = None  # `generator`, `machine` or `cluster`, if the burst took too long
    faults: dict[str, float] = field(default_factory=dict)  # a fault of the live page → its seconds during the run
    viewer_tokens: bool = False

    @classmethod
    def load(cls, path: Path) -> RehearsalReport:
        """Read a certificate of any version. Its verdict is derived again."""
        saved = json.loads(path.read_text())
        return cls(**{key.name: saved[key.name] for key in fields(cls) if key.name in saved})

    @property
    def failures(self) -> list[str]:
        """All generated events are valid, so a refusal or a dead letter is a failure too."""
        faults = (
            (self.missing, f"{self.missing:,} acknowledged but missing"),
            (self.unanswered, f"{self.unanswered:,} not answered"),
            (self.refused, f"{self.refused:,} of {self.sent:,} refused"),
            (self.dead_lettered, plural(self.dead_lettered, "dead letter")),
            (self.unopened, f"{self.unopened:,} of {plural(self.connections, 'connection')} never opened"),
        )
        failures = [text for number, text in faults if number]
        if not self.acked:
            return ["no update was acknowledged", *failures]
        return failures

    @property
    def passed(self) -> bool:
        """Whether every event was acknowledged and stored, however long that took."""
        return not self.failures

    @property
    def delay(self) -> str:
        """A sentence about a burst that took too long; otherwise empty."""
        if not (self.planned_seconds and self.accept_seconds and self.accept_seconds > self.planned_seconds):
            return ""
        took = f"the burst took {self.accept_seconds:g} s, longer than the planned {self.planned_seconds:g} s"
        if self.collector_faults:
            return f"{took}, including {' and '.join(self.collector_faults)} on purpose"
        return f"{took}, and {_LIMITS[self.limit]}"

    @property
    def collector_faults(self) -> list[str]:
        """The deliberate faults that have delayed acknowledgements, in words."""
        return [
            f"{self.faults[kind]:g} s with {text}" for kind, text in COLLECTOR_FAULTS.items() if kind in self.faults
        ]

    @property
    def verdict(self) -> Verdict:
        """The claim is that the cluster takes this burst. A slower one does not prove that."""
        compared = f"{plural(self.acked, 'acknowledged update')} with HBase, by id and content"
        return Verdict((compared,), tuple(self.failures), (self.delay,) if self.delay else ())

    def to_json(self) -> dict[str, Any]:
        return asdict(self) | {"verdict": self.verdict.to_json()}

    def save(self, path: Path) -> None:
        write_bytes(path, (json.dumps(self.to_json(), indent=1) + "\n").encode())

    def text_lines(self) -> list[str]:
        """The certificate as text, with the verdict on the last line."""
        tokens = ", with a token for each viewer" if self.viewer_tokens else ""
        lines = [
            f"run {self.run}: sent {plural(self.sent, 'update')} of {self.show} in batches of {self.batch} over "
            f"{'HTTPS' if self.https else 'plain HTTP'}{tokens}, starting at {self.started}"
        ]
        if self.accept_seconds is not None:
            lines.append(
                f"{self.acked:,} acknowledged within {self.accept_seconds:.2f} s, at most {max(self.per_second):,} per "
                f"second; response time p50 {self.p50_ms} ms, p99 {self.p99_ms} ms"
            )
        conflict = "stored with other content than was sent under the same id"
        for number, *forms in (
            (self.refused, "refused by the collectors; run.json in the run's folder has the reasons"),
            (self.unanswered, f"unanswered within the deadline: check the collectors with {program.command('status')}"),
            (
                self.dead_lettered,
                "dead letter, not stored as an event",
                "dead letters, which could not be stored as events",
            ),
            (self.unacked_stored, "stored without an acknowledgement, which is harmless"),
            (self.duplicates, "duplicate in the spool, stored once", "duplicates in the spool, each stored once"),
            (self.conflicts, f"conflict: {conflict}", f"conflicts: {conflict}"),
        ):
            if number:
                lines.append(plural(number, forms[0], forms[-1]))
        if self.stored_seconds is not None:
            lines.append(f"all events readable in HBase after {self.stored_seconds:.2f} s")
        if self.missing:
            more = "" if self.missing <= len(self.missing_ids) else ", ..."
            lines.append(f"missing: {', '.join(self.missing_ids)}{more}")
            again = program.command("rehearse", "--check", self.run)
            lines.append(f"they may still be stored later; to check again, run {again}")
        if self.unopened:
            lines.append(f"for the connections, check `ulimit -Hn` on this machine, and {program.command('status')}")
        stored = f"all {self.acked:,} acknowledged updates are stored"
        if self.acked == 1:
            stored = "the acknowledged update is stored"
        if not self.passed:
            lines.append(f"FAILED: {', '.join(self.verdict.reasons)}")
        else:
            lines.append(f"too slow: {stored}, but {self.delay}" if self.delay else f"passed: {stored}")
        return lines


def certify(record: Record, in_store: StoredEvents) -> RehearsalReport:
    """Create the certificate from the record of a run and the events found in HBase."""
    burst = record.burst
    acked = record.numbers(ACKED)
    missing = in_store.missing(acked)
    stored = in_store.stored.count(1)
    return RehearsalReport(
        run=burst.run,
        show=burst.plan.show,
        started=datetime.fromtimestamp(started_ms(burst.run) / 1000, UTC).isoformat(timespec="milliseconds"),
        batch=burst.plan.batch,
        connections=burst.plan.connections,
        sent=burst.plan.updates,
        acked=len(acked),
        refused=len(record.numbers(REFUSED)),
        unanswered=len(record.numbers(UNANSWERED)),
        stored=stored,
        unacked_stored=stored - sum(map(in_store.stored.__getitem__, acked)),
        duplicates=record.duplicates,
        conflicts=len({identity[:ID_LENGTH] for identity in in_store.others}),
        dead_lettered=in_store.dead.count(1),
        missing=len(missing),
        missing_ids=[event_id(burst.run_bytes, number).decode() for number in missing[:NAMED]],
        accept_seconds=record.accept_seconds,
        stored_seconds=record.stored_seconds,
        p50_ms=record.p50_ms,
        p99_ms=record.p99_ms,
        per_second=record.per_second,
        https=record.https,
        viewer_tokens=record.burst.plan.viewer_tokens,
        unopened=record.unopened,
        planned_seconds=burst.plan.seconds,
        in_time=record.in_time,
        limit=record.limit,
    )


def check(folder: Path, hbase: Hbase) -> RehearsalReport:
    """Certify a finished run again with the present content of HBase. `folder` has its record."""
    record = Record.load(folder)
    in_store = StoredEvents(record.burst)
    in_store.read(hbase)
    saved = folder / "certificate.json"
    certificate = certify(record, in_store)
    faults = RehearsalReport.load(saved).faults if saved.exists() else {}
    return replace(certificate, faults=faults)
