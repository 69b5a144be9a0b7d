"""The pages for accepted votes that are not stored in HBase, or not counted in Redis."""

from primetime.core.vote_outcomes import FAULTS
from primetime.rolespec import incidents
from primetime.rolespec.alerts import Alert
from roles.collector.vote_alerts import (
    MIN_COUNTED,
    POLL,
    POLLS,
    THIS_SHOW,
    accepted_votes,
    failing_polls,
    main_reason,
    show_and_polls,
)

# Below the minute of TargetDown, so that the first message of an incident already says that votes suffer.
STALLED_S = 45
_STALLED_REASON = "seconds without progress: a restarted service or its standby is back sooner"
_NO_SHIPPER = "up{job='shipper'} == 0"
_SILENT = "{{ or .Labels.group .Labels.job | reReplaceAll `_exporter` `` }} on {{ .Labels.node }} does not answer"
_REDIS_FAILURE = incidents.newest_failure("redis|shipper")


def _lag(sink: str) -> str:
    return f"primetime_shipper_lag_seconds{{sink='{sink}'}}"


def _stall_expression(name: str, sink: str) -> str:
    """Return an expression for events that wait for a sink. One that works through a burst gets twice the time."""
    is_moving = f"increase(primetime_shipper_batches_total{{sink='{sink}'}}[$window]) > 0"
    is_failing = f"primetime_shipper_failing_seconds{{sink='{sink}'}} > 0"
    late = f"{_lag(sink)} > $threshold"
    stalled = f"({late} unless on (node) ({is_moving} unless on (node) {is_failing})) or {_lag(sink)} > 2 * $threshold"
    # A restarted shipper counts its whole spool as waiting, until it has read its positions.
    waited_before = f"max_over_time({_lag(sink)}[15s] offset 25s) > $threshold - 35"
    return f"(({stalled}) and {waited_before}) or ({late} and on () {incidents.firing(name)})"


def _waiting(sink: str, store: str) -> tuple[str, str]:
    waited = "events on {{ .Labels.node }} have waited for " + store + " for {{ .Value | printf `%.0f` }} s"
    return f"topk(1, {_lag(sink)}) > 10", waited


# Stored segments stay in the spool for a while, so their age alone would page for each restart of a shipper.
_UNSHIPPED = (
    "primetime_collector_spool_oldest_seconds > $threshold"
    " and on (node) avg_over_time(up{job='shipper'}[$window]) < 0.25"  # one that keeps crashing answers at times
)
_FAULTY_VOTES = accepted_votes(*FAULTS)
# A stream shows the call to vote up to half a minute late.
_FAULTY_POLL = f"({failing_polls(_FAULTY_VOTES, MIN_COUNTED)} and on (show, poll) {POLL} offset 30s)"
# Without Redis, the votes are NaN. A poll is then known to be empty only if no event has come since its opening.
_NO_EVENT = (
    f"{POLLS} != {POLLS} unless on (show, poll)"
    f" ({POLL} offset 2m unless on (show) {incidents.firing('VotesNotCounted')})"
    " unless on () increase(primetime_collector_events_total[2m]) > 0"
)
_EMPTY_POLL = (
    f"(({POLLS} == 0 or {_NO_EVENT}) and on (show, poll) {POLL} offset $window and on (show) {incidents.HAS_BEGUN}"
    " unless on (show) last_over_time(ALERTS{alertname='VotesNotAccepted'}[15s]))"  # that page has the reason
)
_GAP = "primetime_collector_poll_count_gap"
_LASTING_GAP = f"({_GAP} and on (show, poll) {_GAP} offset $window)"  # most repairs take seconds

VOTES_NOT_STORED = Alert(
    name="VotesNotStored",
    expression=f"count({_stall_expression('VotesNotStored', 'hbase')} or ({_UNSHIPPED})) and on () {incidents.ON_AIR}",
    threshold=STALLED_S,
    reason=_STALLED_REASON,
    lasts_s=5,
    severity="page",
    says="Votes are not stored: "
    + incidents.first_sentence(
        (incidents.SHIPPING_FAILURE, _SILENT),
        _waiting("hbase", "HBase"),
        (_NO_SHIPPER, _SILENT),
        otherwise="they wait in the spools",
    )
    + ".",
    window_s=45,
    incident=incidents.caused_by("VotesNotStored", incidents.SHIPPING_FAILURE),
)
VOTES_NOT_COUNTED = Alert(
    name="VotesNotCounted",
    expression=incidents.shows_on_air(
        f"{_FAULTY_POLL} or {_EMPTY_POLL} or {_LASTING_GAP}",
        _stall_expression("VotesNotCounted", "redis"),
    ),
    threshold=STALLED_S,
    reason=_STALLED_REASON,
    lasts_s=5,
    severity="page",
    says="Votes are not counted: "
    + incidents.first_sentence(
        main_reason(f"{_FAULTY_VOTES} and on (show, poll) {_FAULTY_POLL} and on (show) {THIS_SHOW}", FAULTS),
        (_REDIS_FAILURE, _SILENT),
        ("redis_memory_used_bytes / redis_memory_max_bytes > 0.98", "Redis on {{ .Labels.node }} is full"),
        ("redis_aof_last_write_status == 0", "Redis on {{ .Labels.node }} cannot write to its disk"),
        _waiting("redis", "Redis"),
        (f"{_GAP} and on (show) {THIS_SHOW}", "the live counts wait for their repair from HBase"),
        (f"{_EMPTY_POLL} and on (show) {THIS_SHOW}", "the open poll has no valid vote"),
        otherwise="they wait in the spools",
    )
    + show_and_polls(f"{_FAULTY_POLL} or {_EMPTY_POLL}", POLLS),
    window_s=45,
    incident=incidents.caused_by("VotesNotCounted", _REDIS_FAILURE),
)
