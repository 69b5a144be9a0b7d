"""Alerts for collectors that do not accept events, or cannot pass them on."""

from primetime.rolespec import incidents
from primetime.rolespec.alerts import SPOOL_SHARE, UNLESS_UNBALANCED, Alert
from roles.collector.vote_alerts import FAILURE, REQUESTS_REFUSED, VOTES_NOT_ACCEPTED

# reports that it is ready, and answers probes from another host
READY_AND_REACHABLE = (
    'primetime_collector_ready == 1 and on (node) probe_success{group="collector"} == 1' + UNLESS_UNBALANCED
)
_NOT_READY = incidents.query(f'topk(3, up{{job="collector"}} unless on (node) ({READY_AND_REACHABLE}))')

_UNVERIFIED = "sum by (node) (increase(primetime_collector_unverified_events_total[$window]))"
_ACCEPTED = "sum by (node) (increase(primetime_collector_events_total[$window]))"
MIN_UNVERIFIED = 20  # in the window, so that one phone between shows does not fire the alert

ALERTS = (
    VOTES_NOT_ACCEPTED,
    REQUESTS_REFUSED,
    Alert(
        name="CollectorNotReady",
        # Members of a scaling group drain whenever it shrinks. ShowSoon notices if too few are left.
        expression=f'primetime_collector_ready{{node!~"{incidents.MEMBER}"}} < $threshold and on () {incidents.ON_AIR}',
        threshold=1,
        reason="it answers every probe, but the show has lost a collector, and its cause may reach the others",
        lasts_s=30,
        severity="page",
        says="{{ $labels.node }} runs, but accepts no events: its spool is full or slow, or it is draining.",
        incident=incidents.HOST,
    ),
    Alert(
        name="SpoolOld",
        expression="primetime_collector_spool_oldest_seconds > $threshold"
        ' unless on (node) primetime_shipper_lag_seconds{sink="hbase"} <= $threshold',  # other sinks have tickets
        threshold=60,
        reason="seconds: while the shipper works, an event is stored within a few",
        lasts_s=60,  # long enough to replace a dead RegionServer, including the replay of its log
        severity="page",
        says="The oldest event in the spool of {{ $labels.node }} has waited for {{ $value | humanizeDuration }}.",
        incident=incidents.caused_by("SpoolOld", incidents.NOT_STORING, incidents.SHIPPING_FAILURE),
    ),
    Alert(
        name="ShowSoon",
        expression=(
            f"primetime_show_collectors > on () group_left () (count({READY_AND_REACHABLE}) or vector(0))"
            " and on (show) primetime_show_begins_timestamp_seconds - time() < $threshold * 60"
        ),
        threshold=15,
        reason="minutes: collectors start 30 before a show, which leaves 15 to fix a problem",
        lasts_s=30,
        severity="page",
        says=(
            "{{ $labels.show }} starts within 15 minutes or is on air, and needs {{ $value }} "
            "collector{{ if ne $value 1.0 }}s{{ end }}: "
            "fewer are ready{{ range $i, $each := " + _NOT_READY + ' | sortByLabel "node" }}'
            "{{ if $i }},{{ else }}. Not ready:{{ end }} {{ $each.Labels.node }}{{ end }}."
        ),
        incident=incidents.caused_by("ShowSoon", FAILURE, incidents.firing(VOTES_NOT_ACCEPTED.name)),
    ),
    Alert(
        name="SpoolFilling",
        expression=f"{SPOOL_SHARE} > $threshold",
        threshold=0.5,
        reason="the rest holds one evening's bursts (13 million events); at 100 %, phones get 503",
        lasts_s=30,
        severity="page",
        says="The spool of {{ $labels.node }} is {{ $value | humanizePercentage }} full. A full one accepts nothing.",
    ),
    Alert(
        name="EventsUnverified",
        expression=f"{_UNVERIFIED} / {_ACCEPTED} > $threshold and {_UNVERIFIED} >= {MIN_UNVERIFIED}",
        threshold=0.1,
        reason="share of events: clients get their token before they send, so few lack a valid one",
        lasts_s=15,  # a poll may be open for only a few minutes
        severity="ticket",  # a stranger can send such events
        says="{{ $value | humanizePercentage }} of the events on {{ $labels.node }} have no valid token. "
        "Votes among them do not count.",
        window_s=120,
    ),
)
