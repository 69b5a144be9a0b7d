"""Renders the shipper's status as Prometheus metrics (described in docs/metrics.md).

Counters are per lane. Each resets when its process restarts, which a sum over lanes would hide.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from itertools import accumulate
from typing import Any

from primetime.agents.shipper.sink_kinds import sink_of
from primetime.data.storage.spool.client_report import BOUNDS_S

PREFIX = "primetime_shipper_"

Labels = Mapping[str, str]

_ESCAPES = str.maketrans({"\\": r"\\", '"': r"\"", "\n": r"\n"})
_SINK = {
    "lag_seconds": ("lag_seconds", "Age of the oldest event that the sink has yet to take; 0 when there is none."),
    "lag_bytes": ("lag_bytes", "Bytes in the spool that the sink has yet to take."),
    "lag_events": ("lag_events", "Estimated events in the spool that the sink has yet to take."),
    "failing_s": ("failing_seconds", "Time for which every write to the sink has failed; 0 after a success."),
}
_LANE = {
    "batches": ("batches_total", "Batches that the sink has taken."),
    "events": ("events_total", "Events that the sink has taken."),
    "retries": ("retries_total", "Writes to the sink that failed and were repeated."),
    "dead_letters": ("dead_letters_total", "Events that HBase cannot store as they are, kept as dead letters."),
    "resent": ("resent_total", "Events that were sent again, and that the sink already had."),
}
_CLIENT = {
    "reports": "Reports that phones have sent about their own requests.",
    "failing_reports": "Reports of phones with an error or a refusal.",
    "retries": "Requests that failed and were repeated, as phones report them.",
    "refusals": "Events that collectors refused for good, as phones report them.",
    "errors": "Errors of the app, as phones report them.",
}


def render(status: Mapping[str, Any]) -> str:
    """Return the metrics in Prometheus' text format."""
    return "".join(line + "\n" for line in _lines(status))


def _lines(status: Mapping[str, Any]) -> Iterator[str]:
    sinks = {name: sink for name, sink in status["sinks"].items() if not sink.get("disabled")}
    for key, (name, help_text) in _SINK.items():
        yield from _family(name, "gauge", help_text, [({"sink": sink}, report[key]) for sink, report in sinks.items()])
    last_batches = [
        ({"sink": sink}, report["last_batch_ms"] / 1000) for sink, report in sinks.items() if report["last_batch_ms"]
    ]
    yield from _family("last_batch_timestamp_seconds", "gauge", "When the sink last took a batch.", last_batches)
    for key, (name, help_text) in _LANE.items():
        samples = [(_lane_labels(lane), report[key]) for lane, report in status["lanes"].items() if key in report]
        yield from _family(name, "counter", help_text, samples)
    kept = [({"sink": sink}, len(report["kept"])) for sink, report in sinks.items()]
    yield from _family("kept_segments", "gauge", "Segments that cannot be stored whole and stay in the spool.", kept)
    lost = [({"sink": sink}, sum(report["lost"].values())) for sink, report in sinks.items() if "lost" in report]
    yield from _family("lost_segments", "gauge", "Segments that are gone without having been stored whole.", lost)
    for name, kind, help_text, value in (
        ("covered_spools", "gauge", "Spools with segments below a mount.", len(status.get("covered", ()))),
        ("spool_segments", "gauge", "Segments in the spool.", status["segments"]),
        ("spool_bytes", "gauge", "Disk space of the segments in the spool.", status["spool_bytes"]),
        ("lane_deaths_total", "counter", "Lanes that died and were started again.", status["restarts"]),
        ("trouble", "gauge", "1 while dead writers' segments cannot be closed.", int(bool(status["trouble"]))),
        ("start_time_seconds", "gauge", "When the shipper started.", status["started_ms"] / 1000),
        ("report_timestamp_seconds", "gauge", "When the shipper last updated its metrics.", status["at_ms"] / 1000),
    ):
        yield from _family(name, kind, help_text, [({}, value)])
    votes = list(_vote_samples(status["lanes"]))
    yield from _family("votes_total", "counter", "Accepted votes of each open poll, by their outcome.", votes)
    yield from _client_lines(status["lanes"])


def _vote_samples(lanes: Mapping[str, Any]) -> Iterator[tuple[Labels, float]]:
    for lane, report in lanes.items():
        for poll in report.get("polls", ()):
            for outcome, count in poll["votes"].items():
                yield {"show": poll["show"], "poll": poll["poll"], "outcome": outcome, "lane": lane}, count


def _client_lines(lanes: Mapping[str, Any]) -> Iterator[str]:
    clients = [
        ({"lane": lane, "version": sums["version"], "device": sums["device"]}, sums)
        for lane, report in lanes.items()
        for sums in report.get("clients", ())
    ]
    for key, help_text in _CLIENT.items():
        samples = [(labels, sums[key]) for labels, sums in clients]
        yield from _family(f"client_{key}_total", "counter", help_text, samples)
    skipped = [
        ({"lane": lane, "reason": reason}, count)
        for lane, report in lanes.items()
        for reason, count in report.get("skipped_reports", {}).items()
    ]
    yield from _family(
        "client_skipped_reports_total", "counter", "Reports of phones that were late or invalid.", skipped
    )
    if clients:
        yield f"# HELP {PREFIX}client_ack_seconds Time from a phone's send() to the acknowledgement."
        yield f"# TYPE {PREFIX}client_ack_seconds histogram"
    for labels, sums in clients:
        for bound, count in zip((*BOUNDS_S, "+Inf"), accumulate(sums["acked"]), strict=True):
            yield _sample("client_ack_seconds_bucket", {**labels, "le": str(bound)}, count)
        yield _sample("client_ack_seconds_count", labels, sum(sums["acked"]))


def _lane_labels(lane: str) -> Labels:
    return {"sink": sink_of(lane), "lane": lane}


def _family(name: str, kind: str, help_text: str, samples: Sequence[tuple[Labels, float]]) -> Iterator[str]:
    if samples:
        yield f"# HELP {PREFIX}{name} {help_text}"
        yield f"# TYPE {PREFIX}{name} {kind}"
    for labels, value in samples:
        yield _sample(name, labels, value)


def _sample(name: str, labels: Labels, value: float) -> str:
    label_text = ",".join(f'{label}="{text.translate(_ESCAPES)}"' for label, text in labels.items())
    return f"{PREFIX}{name}{{{label_text}}} {value}" if label_text else f"{PREFIX}{name} {value}"
