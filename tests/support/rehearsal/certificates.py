"""Certificates of a passed and of a failed rehearsal."""

from dataclasses import replace

from primetime.shows.rehearsal.rehearsal_report import RehearsalReport

PASSED = RehearsalReport(
    **{"run": "01M87KBAJHAA2PA8MW", "show": "quiz-20261121", "started": "2026-11-24T20:18:24.977+00:00"},
    **{"batch": 10, "connections": 64, "sent": 2000, "acked": 2000, "refused": 0, "unanswered": 0, "stored": 2000},
    **{"unacked_stored": 0, "duplicates": 0, "conflicts": 0, "dead_lettered": 0, "missing": 0, "missing_ids": []},
    **{"accept_seconds": 1.99, "stored_seconds": 3.25, "p50_ms": 0.7, "p99_ms": 12.0, "per_second": [1100, 900]},
)  # type: ignore[arg-type]
FAILED = replace(PASSED, missing=1, missing_ids=["01M87KBAJHAA2PA8MW00000007"], stored=1999, stored_seconds=None)
