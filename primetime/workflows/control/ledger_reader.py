"""Reads the ledger and the certificates of rehearsals for the live page."""

from __future__ import annotations

import json
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from primetime.core.records.verdict import Outcome
from primetime.data.storage.tables.ledger import CORRUPT, GATED, LOST, everything
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.model import Inventory
from primetime.shows.ledger import rehearsal_check as audit_runs
from primetime.shows.rehearsal.ids import started_ms
from primetime.shows.rehearsal.record import runs
from primetime.workflows.control.cluster_readers import SourceUnavailable
from primetime.workflows.control.page_state import Proof

MAX_RUNS = 200
READ_BACK_S = 300


class RunComparisons:
    """The last comparison of each rehearsal's ids, from its certificate or a later check."""

    def __init__(self) -> None:
        self._since: dict[str, tuple[int, int]] = {}

    def note(self, missing: Mapping[str, int]) -> None:
        """Record a comparison that has just ended: run → number of missing ids."""
        now_ms = time.time_ns() // 1_000_000
        self._since |= {run: (entry, now_ms) for run, entry in missing.items()}

    def has(self, run: str) -> bool:
        """Whether a check has compared a run, which may have been aborted before its certificate."""
        return run in self._since

    def last(self, certificate: Mapping[str, Any]) -> tuple[int, int]:
        """The number of missing ids, and the time of the comparison in epoch milliseconds."""
        own = int(certificate["missing"]), _checked_ms(certificate)
        return max(own, self._since.get(certificate["run"], own), key=lambda candidate: candidate[1])


class LedgerReader:
    """Reads the ledger and the certificates of this cluster's rehearsals."""

    def __init__(self, inventory: Inventory) -> None:
        self._hbase = hbase_of(inventory, timeout_s=5) if inventory.topology.in_group("hbase_thrift") else None
        self._records = runs(inventory.topology)
        self._certificates: dict[str, dict[str, Any]] = {}
        self._compared = RunComparisons()
        self._verdict: Mapping[str, Any] = {}  # of the last `ledger`
        self._checked_table: str | None = ""  # the identity of `events` at that time; None until the next reading

    def note(self, report: Mapping[str, Any]) -> None:
        """Record the result of `ledger --json`, which also knows spools and events of real phones."""
        self._compared.note({run["run"]: run["missing"] for run in report.get("runs", ())})
        self._verdict = report.get("verdict", {})
        self._checked_table = None

    def _reasons(self, outcome: Outcome) -> list[str]:
        return list(self._verdict["reasons"]) if self._verdict.get("outcome") == outcome.value else []

    def read(self) -> Proof:
        """All totals except `waiting`, which comes from the shippers."""
        if self._hbase is None:
            raise SourceUnavailable("no ledger, since this topology has no hbase/thrift")
        rows = everything(self._hbase)
        table = self._hbase.identity()
        if self._checked_table is None:
            self._checked_table = table
        doubts = self._reasons(Outcome.NOT_PROVED)
        if table != self._checked_table and not all(row.is_of(table) for row in rows.values()):
            doubts.append("the table events was replaced: press C")
        folders = audit_runs.recent_runs(self._records, (segment.source for segment in rows), MAX_RUNS)
        certificates = {folder: self._certificate(folder) for folder in folders}
        runs_ = [certificate for certificate in certificates.values() if certificate]
        unfinished = [folder for folder, certificate in certificates.items() if not certificate]
        comparing = sum(_updates_being_compared(folder) for folder in unfinished if not self._compared.has(folder.name))
        wrong = {LOST: "missing in the spool", CORRUPT: "corrupt", GATED: "too many dead letters"}
        return Proof(
            sent=sum(run["sent"] for run in runs_) + comparing,
            stored=sum(row.stored for row in rows.values()),
            duplicates=sum(run["duplicates"] for run in runs_),
            dead=sum(row.dead for row in rows.values()),
            missing=sum(self._compared.last(run)[0] for run in runs_),
            comparing=comparing,
            at_ms=time.time_ns() // 1_000_000,
            checked_ms=max((self._compared.last(run)[1] for run in runs_), default=0),
            problems=(
                *(f"{segment}: {wrong[row.state]}" for segment, row in rows.items() if row.state in wrong),
                *self._reasons(Outcome.FAILED),
            ),
            doubts=tuple(doubts),
        )

    def _certificate(self, folder: Path) -> dict[str, Any] | None:
        path = folder / "certificate.json"
        try:
            changed = path.stat().st_mtime_ns
            known = self._certificates.get(folder.name)
            if known is None or known["changed"] != changed:
                known = {**json.loads(path.read_text()), "changed": changed}
                self._certificates[folder.name] = known
            return known
        except (OSError, ValueError):
            return None  # the rehearsal is running or was aborted

    def close(self) -> None:
        if self._hbase:
            self._hbase.close()


def _updates_being_compared(folder: Path) -> int:
    """The number of updates of a rehearsal that is being compared, or 0 if it was aborted."""
    if started_ms(folder.name) < time.time_ns() // 1_000_000 - READ_BACK_S * 1000:
        return 0
    try:
        return int(json.loads((folder / "run.json").read_text())["burst"]["plan"]["updates"])
    except (OSError, ValueError, KeyError, TypeError):
        return 0


def _checked_ms(certificate: Mapping[str, Any]) -> int:
    return max(int(certificate["changed"]) // 1_000_000, started_ms(certificate["run"]))
