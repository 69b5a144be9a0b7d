"""The definition of "accepted", "stored" and "counted", for the first page, `status` and Grafana's files.

roles/monitoring/verdict_queries.py turns it into PromQL, and shows/flow/vote_losses.py applies it to counters.
"""

from __future__ import annotations

from typing import NamedTuple

from primetime.core import vote_outcomes
from primetime.core.vote_outcomes import FAULTS, UNVERIFIED

STEPS = ("accepted", "stored", "counted")
ACCEPTED, STORED, COUNTED = STEPS
STATES = ("no", "partly", "late", "unknown", "yes", "idle")  # the worst first
NO, PARTLY, LATE, UNKNOWN, YES, IDLE = STATES
DESPITE_ALERT = {YES: PARTLY, IDLE: NO}  # the step's alert has looked for longer

WINDOW_S = 20
TOLERATED = 1 / 20  # of the votes, for "accepted" and "counted" together
MOST = 1 / 2
ALL = 0.999  # Prometheus' increases are no whole numbers
LATE_S = 10.0

SINKS = {STORED: "hbase", COUNTED: "redis"}
# The groups that each step needs, besides collectors and shippers. Writes go on without HBase's master.
NEEDED = {
    STORED: ("zookeeper", "hdfs_journalnode", "hdfs_namenode", "hdfs_datanode", "hbase_regionserver", "hbase_thrift"),
    COUNTED: ("redis",),
}
KEPT = "segments of the spool cannot be stored"  # their events are not in the lag
REASONS = {
    **vote_outcomes.REASONS,
    "unauthorized": "the requests have no valid token (401)",
    "unread": "the origin, method, size or encoding is wrong (4xx)",
    "unavailable": "the spool is full or slow, or the collector is draining (503)",
    "handshake": "too many phones wait for a TLS handshake",
    "dead_letter": "HBase cannot store the events as they are",
}


class Metric(NamedTuple):
    """Counters of one of the cluster's jobs. `labels` has regular expressions."""

    job: str
    suffix: str
    labels: tuple[tuple[str, str], ...] = ()
    is_in_events: bool = False  # and is compared with requests, so it is divided by the size of a batch

    @property
    def name(self) -> str:
        return f"primetime_{self.job}_{self.suffix}"

    @property
    def selector(self) -> str:
        labels = "".join(f",{label}=~'{pattern}'" for label, pattern in self.labels)
        return f"{self.name}{{job='{self.job}'{labels}}}"

    def where(self, **labels: str) -> Metric:
        return self._replace(labels=(*self.labels, *labels.items()))


class Cause(NamedTuple):
    """Counts failures, less those of `without`. The key of REASONS is `reason`, or else the value of `label`."""

    metric: Metric
    reason: str = ""
    label: str = "reason"
    without: tuple[Metric, ...] = ()
    is_of_host: bool = False  # so its message names the host


class Comparison(NamedTuple):
    """Compares what has failed with all that was `sent`, for each value of the labels `by`."""

    by: tuple[str, ...]
    sent: tuple[Metric, ...]
    causes: tuple[Cause, ...]
    needs_live_counts: bool = False  # while they wait, only the refused votes are known


CLUSTER, SHOW, POLL = (), ("show",), ("show", "poll")
EVENTS = Metric("collector", "events_total", is_in_events=True)
UNVERIFIED_EVENTS = Metric("collector", "unverified_events_total", is_in_events=True)
SHOW_EVENTS = Metric("collector", "show_events_total", is_in_events=True)
REQUESTS = Metric("collector", "requests_total").where(route="events|beacon")
ACCEPTED_REQUESTS = REQUESTS.where(code="204")
REFUSED_REQUESTS = REQUESTS.where(code="[45]..")
VOTES = Metric("shipper", "votes_total")
COUNTED_VOTES = VOTES.where(outcome=vote_outcomes.COUNTED)
FAULTY_VOTES = VOTES.where(outcome="|".join(FAULTS))
_INVALID = Metric("collector", "invalid_requests_total")
_HANDSHAKES = Metric("collector", "handshakes_refused_total")
_OF_SHOW = Metric("collector", "show_refusals_total")
_OF_POLL = Metric("collector", "refused_votes_total")
_DEAD_LETTERS = Metric("shipper", "dead_letters_total").where(sink="hbase")

# These requests name no declared show, so their share is held against every show.
_WITHOUT_SHOW = Comparison(
    CLUSTER,
    sent=(EVENTS, REFUSED_REQUESTS, _HANDSHAKES),
    causes=(
        Cause(_INVALID.where(reason="show"), "show", without=(_OF_SHOW.where(reason="show"),)),
        Cause(_INVALID.where(reason="token"), "token", without=(_OF_SHOW.where(reason="token"),)),
        Cause(
            REQUESTS.where(code="400"),
            "format",
            without=(_INVALID.where(reason="show|token"), _OF_SHOW.where(reason="format")),
        ),
        Cause(REQUESTS.where(code="401"), "unauthorized", without=(_OF_SHOW.where(reason="none|wrong|ended"),)),
        Cause(REQUESTS.where(code="429"), "limited", without=(_OF_SHOW.where(reason="limited"),)),
        Cause(REQUESTS.where(code="40[2-9]|42[0-8]|4[13-9]."), "unread"),
        Cause(REQUESTS.where(code="5.."), "unavailable", is_of_host=True),
        Cause(_HANDSHAKES, "handshake", is_of_host=True),
    ),
)
# A show loses the cluster's share, and its own share of the rest. If one of its polls loses more, that share counts,
# because an app's other events may be valid while its votes are not.
COMPARISONS = {
    ACCEPTED: (
        _WITHOUT_SHOW,
        Comparison(SHOW, sent=(SHOW_EVENTS, _OF_SHOW), causes=(Cause(_OF_SHOW),)),
        Comparison(
            POLL,
            sent=(VOTES, _OF_POLL),
            causes=(Cause(_OF_POLL), Cause(VOTES.where(outcome=UNVERIFIED), UNVERIFIED)),
            needs_live_counts=True,
        ),
    ),
    STORED: (
        Comparison(
            CLUSTER,
            sent=(Metric("shipper", "events_total").where(sink="hbase"), _DEAD_LETTERS),
            causes=(Cause(_DEAD_LETTERS, "dead_letter", is_of_host=True),),
        ),
    ),
    COUNTED: (Comparison(POLL, sent=(COUNTED_VOTES, FAULTY_VOTES), causes=(Cause(FAULTY_VOTES, label="outcome"),)),),
}


def alert_of(step: str) -> str:
    """The name of the alert that pages for a step."""
    return f"VotesNot{step.title()}"
