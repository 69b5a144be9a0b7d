"""Alerts for events that a shipper cannot store, and for the behaviour of clients."""

from primetime.rolespec.alerts import Alert
from roles.shipper.vote_alerts import VOTES_NOT_COUNTED, VOTES_NOT_STORED

WORSE_FACTOR = 3  # times the share of all other versions together, since an outage affects all versions
MIN_REPORTS = 100  # on each side of the comparison; one page sends about 30 in five minutes
MIN_DUPLICATES = 1000


def _per_version(counter: str) -> str:
    return f"sum by (version) (increase(primetime_shipper_client_{counter}[$window]))"


def _of_others(per_version: str) -> str:
    return f"(scalar(sum({per_version})) - {per_version})"


def _worse_than_others(bad: str, every: str) -> str:
    """Return an expression for versions whose share `bad / every` is high, and much higher than that of the others."""
    reports = _per_version("reports_total")
    return (
        f"{bad} / {every} > $threshold > {WORSE_FACTOR} * {_of_others(bad)} / {_of_others(every)}"
        f" and {reports} >= {MIN_REPORTS} and {_of_others(reports)} >= {MIN_REPORTS}"
    )


_ACKED = _per_version("ack_seconds_count")
_QUICK = _per_version('ack_seconds_bucket{le=~"1|1.0"}')  # Prometheus 3 writes 1.0
_DUPLICATES, _NEW = (
    f'sum by (node) (increase(primetime_shipper_{name}_total{{sink="redis"}}[$window]))'
    for name in ("resent", "events")
)

ALERTS = (
    VOTES_NOT_STORED,
    VOTES_NOT_COUNTED,
    Alert(
        name="EventsMissing",
        expression=" or ".join(
            f"primetime_shipper_{name} > $threshold" for name in ("lost_segments", "kept_segments", "covered_spools")
        ),
        threshold=0,
        reason="acknowledged events are lost or damaged, which must never happen",
        lasts_s=0,  # the shipper itself waits before it reports a segment as lost
        severity="page",
        says="Segments in the spool of {{ $labels.node }} are missing or cannot be stored completely: {{ $value }}.",
    ),
    Alert(
        name="DeadLettersRising",
        expression="sum by (node) (increase(primetime_shipper_dead_letters_total[$window])) > $threshold",
        threshold=0,
        reason="collectors reject invalid events, so something else writes them to the spool, and will continue",
        lasts_s=0,
        severity="ticket",  # they are kept; if there are too many to keep, EventsMissing fires
        says=(
            '{{ $value | printf "%.0f" }} event{{ if ne (printf "%.0f" $value) "1" }}s{{ end }} '
            'in the spool of {{ $labels.node }} became {{ if eq (printf "%.0f" $value) "1" }}a dead letter '
            "{{ else }}dead letters {{ end }}"
            "in the last 10 minutes."
        ),
        window_s=600,  # it fires for this long after a single one
    ),
    Alert(
        name="AppVersionSlow",
        expression=_worse_than_others(f"({_ACKED} - {_QUICK})", _ACKED),
        threshold=0.2,
        reason="share of events: bad networks make a few slow in every version",
        lasts_s=60,
        severity="ticket",  # without tokens anybody can send reports, and must not be able to page
        says="In app version {{ $labels.version }}, {{ $value | humanizePercentage }} of the events wait more than a "
        "second for their acknowledgement, far more than in the other versions.",
        window_s=300,
    ),
    Alert(
        name="AppVersionFailing",
        expression=_worse_than_others(_per_version("failing_reports_total"), _per_version("reports_total")),
        threshold=0.2,
        reason="share of reports, not a number of errors: one page in a loop must not count more than another",
        lasts_s=60,
        severity="ticket",
        says="In app version {{ $labels.version }}, {{ $value | humanizePercentage }} of the reports have errors or "
        "refused events, far more than in the other versions.",
        window_s=300,
    ),
    Alert(
        name="DuplicatesRising",
        expression=f"{_DUPLICATES} / ({_DUPLICATES} + {_NEW}) > $threshold and {_DUPLICATES} >= {MIN_DUPLICATES}",
        threshold=0.1,
        reason="share of events: clients repeat an event only if its answer is lost or their page closes",
        lasts_s=120,  # longer than the window, so that the repeats after a single failure do not fire it
        severity="ticket",  # each is stored and counted once
        says="{{ $value | humanizePercentage }} of the events on {{ $labels.node }} are duplicates: clients send "
        "events again that have already arrived.",
        window_s=60,
    ),
    Alert(
        name="SinkBehind",
        expression='primetime_shipper_lag_seconds{sink=~"redis|kinesis-.+"} > $threshold',
        threshold=300,
        reason="seconds: half of the time for which segments wait; then the sink never gets their events",
        lasts_s=60,
        severity="ticket",  # HBase has them
        says="The oldest event on {{ $labels.node }} has waited for {{ $labels.sink }} for "
        "{{ $value | humanizeDuration }}.",
    ),
)
