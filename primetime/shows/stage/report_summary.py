"""Summarises rehearsal certificates and results of `ledger` for the live page."""

from typing import Any

from primetime.core.errors import NotAsDeclared
from primetime.core.records.verdict import Outcome
from primetime.core.texts import ENGLISH, Texts
from primetime.shows.rehearsal.rehearsal_report import COLLECTOR_FAULTS

_FAULTS = ("unanswered", "refused", "dead_lettered", "unopened")  # keys of a certificate, and of their texts


def require_passed(certificate: dict[str, Any], line: str) -> str:
    """Return `line`, or raise NotAsDeclared with it if the certificate failed."""
    if certificate["missing"] or any(map(certificate.get, _FAULTS)) or not certificate["acked"]:
        raise NotAsDeclared(line)
    return line


def require_complete(report: dict[str, Any], line: str, texts: Texts) -> str:
    """Return `line` with the verdict of `ledger --json`. Raises NotAsDeclared unless that has proved everything."""
    missing = sum(run["missing"] for run in report["runs"])
    verdict = report["verdict"]
    is_proved = verdict["outcome"] == Outcome.PROVED.value
    line += f" {texts('action.missing', count=missing)}" if missing or is_proved else ""
    if problems := report["problems"]:
        first = f"{problems[0]['what']}: {problems[0]['name']}"
        raise NotAsDeclared(f"{line} {texts('action.problems', count=len(problems), first=first)}")
    if not is_proved:
        raise NotAsDeclared(f"{line} {texts('action.not_proved', reason=verdict['reasons'][0])}")
    return line


def summary(certificate: dict[str, Any], texts: Texts = ENGLISH) -> str:
    """A certificate in a few sentences."""
    acked = certificate["acked"]
    within_s = certificate["accept_seconds"]
    stored_s = certificate["stored_seconds"]
    accepted = texts("action.accepted", count=acked, seconds=within_s) if acked else texts("action.none_accepted")
    readable = texts("action.all_stored", seconds=stored_s) if stored_s is not None else ""
    during = [
        texts(f"action.during_{kind}", seconds=seconds) for kind, seconds in certificate.get("faults", {}).items()
    ]
    missing = texts("action.missing", count=certificate["missing"])
    return " ".join([f"{accepted}{readable}.", *during, missing, *_shortcomings(certificate, texts)])


def _shortcomings(certificate: dict[str, Any], texts: Texts) -> list[str]:
    sentences = [texts(f"action.fault_{key}", count=certificate[key]) for key in _FAULTS if certificate.get(key)]
    if (limit := certificate.get("limit")) and COLLECTOR_FAULTS.keys().isdisjoint(certificate.get("faults", ())):
        sentences.append(texts(f"action.slow_{limit}"))
    return sentences
