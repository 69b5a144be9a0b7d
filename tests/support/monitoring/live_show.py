"""Samples of a show on air, in promtool's notation: a healthy cluster, and faults that begin after two minutes."""

from dataclasses import dataclass, field

STEP_S, FAULT_S, STEPS = 5, 120, 150


def changes(before: str | int, after: str | int, at_s: int = FAULT_S) -> str:
    return f"{before}x{at_s // STEP_S} {after}x{STEPS}"


def up(job: str, node: str) -> str:
    return f'up{{job="{job}",node="{node}"}}'


def probe(group: str, node: str, metric: str = "probe_success") -> str:
    return f'{metric}{{job="probe",group="{group}",node="{node}",instance="{node}:1"}}'


def collector(name: str, node: str = "collector-1", **labels: object) -> str:
    return f"primetime_collector_{name}{{" + "".join(f'{key}="{labels[key]}",' for key in labels) + f'node="{node}"}}'


def shipper(name: str, sink: str) -> str:
    return f'primetime_shipper_{name}{{node="collector-1",sink="{sink}"}}'


def requests(code: int) -> str:
    return collector("requests_total", route="events", code=code)


def votes(outcome: str) -> str:
    return f'primetime_shipper_votes_total{{node="collector-1",show="quiz",poll="final",outcome="{outcome}"}}'


def refused_votes(reason: str) -> str:
    return collector("refused_votes_total", show="quiz", poll="final", reason=reason)


def stalled(sink: str, at_s: int = FAULT_S) -> dict[str, str]:
    waiting = dict.fromkeys((shipper("lag_seconds", sink), collector("spool_oldest_seconds")), changes(0, "5+5", at_s))
    return waiting | {shipper("batches_total", sink): changes("0+5", at_s, at_s)}


def silent(*series: str, at_s: int = FAULT_S) -> dict[str, str]:
    return dict.fromkeys(series, changes(1, 0, at_s))


ONE, ZERO, RISES = f"1x{STEPS}", f"0x{STEPS}", f"0+5x{STEPS}"
ENDS, BEGINS, FLOOD = changes("0+5", FAULT_S), changes(0, "5+5"), changes(0, "0+50000")
START = 'primetime_show_begins_timestamp_seconds{show="quiz"}'
NEEDED, POLL = 'primetime_show_collectors{show="quiz"}', collector("open_poll_votes", show="quiz", poll="final")
STORE = [up(job, "store-1") for job in ("base_exporter", "hbase_regionserver", "zookeeper_exporter")]
WAREHOUSE = [up("base_exporter", "sql-1"), up("warehouse_exporter", "sql-1"), probe("warehouse", "sql-1")]
COLLECTOR = [up("collector", "collector-2"), up("shipper", "collector-2"), probe("collector", "collector-2")]
READY = [collector("ready"), collector("ready", "collector-2")]
EVENTS, ADDRESS = collector("show_events_total", show="quiz"), probe("phones-address", "watch-1")
HEALTHY = {  # with one vote a second
    **dict.fromkeys((*STORE, *WAREHOUSE, *COLLECTOR, *READY, NEEDED, up("monitoring", "watch-1")), ONE),
    **dict.fromkeys((probe("collector", "collector-1"), probe("warehouse", "sql-1", "up")), ONE),
    **dict.fromkeys((collector("events_total"), requests(204), POLL, EVENTS, votes("counted")), RISES),
    collector("unverified_events_total"): ZERO,
    **dict.fromkeys((START, shipper("lag_seconds", "hbase"), shipper("lag_seconds", "redis")), ZERO),
}
NO_GAIN = dict.fromkeys((POLL, votes("counted")), ENDS)
NO_VOTES = NO_GAIN | dict.fromkeys((collector("events_total"), requests(204), EVENTS), ENDS)
EMPTY_POLL = dict.fromkeys((POLL, votes("counted")), changes("_", 0))
BREAK = NO_VOTES | dict.fromkeys((POLL, votes("counted")), "5x24 stale")
WRONG_SHOW = NO_VOTES | dict.fromkeys((requests(400), collector("invalid_requests_total", reason="show")), BEGINS)
INVALID = dict.fromkeys((requests(400), collector("invalid_requests_total", reason="format")), BEGINS)
INVALID_VOTES = INVALID | {refused_votes("format"): BEGINS}
WRONG_KEY = NO_GAIN | dict.fromkeys(
    (collector("unverified_events_total"), collector("tokens_total", result="wrong")), BEGINS
)
EXPIRED = collector("show_refusals_total", show="quiz", reason="ended")
OFF_AIR = {START: f"86400x{STEPS}"}
REDIS_GAPS = 'redis_keys_count{job="redis_exporter",key="gap:*",node="redis-1"}'
COUNT_GAP = collector("poll_count_gap", show="quiz", poll="final", reason="times")
DEAD_REGIONSERVER = 'server_num_dead_region_servers{job="hbase_master",node="master-1"}'


@dataclass(frozen=True)
class Scenario:
    """`incidents` are all that ever page. `says`: alert → its message 90 s after the fault."""

    series: dict[str, str]
    incidents: tuple[str, ...] = ()
    says: dict[str, str] = field(default_factory=dict)


def outcome(verb: str, series: dict[str, str], reason: str, incident: str = "", poll: str = "final") -> Scenario:
    name = f"VotesNot{verb.title()}"
    where = "" if verb == "stored" else f" (show quiz, poll {poll})" if poll else " (show quiz)"
    return Scenario(series, (incident or name,), {name: f"Votes are not {verb}: {reason}{where}."})


_HOST_LOST = silent(*STORE) | stalled("hbase") | {DEAD_REGIONSERVER: changes(0, 1, FAULT_S + 5)}
_LATER = FAULT_S + 60
SCENARIOS = {
    "all is well": Scenario({}),
    "a wrong show name, beside fewer invalid events and harmless missing tokens": outcome(
        "accepted",
        WRONG_SHOW
        | {collector("invalid_requests_total", reason="format"): "0+1x150"}
        | {collector("tokens_total", result="none"): FLOOD},
        "the show is not declared (400), most often on collector-1",
    ),
    "a wrong show name between shows": Scenario(WRONG_SHOW | OFF_AIR),
    "a wrong show name in the lead time": Scenario(
        WRONG_SHOW | OFF_AIR | {START.replace("begins", "lead"): ZERO}, ("VotesNotAccepted",)
    ),
    "a wrong token key": outcome(
        "accepted",
        WRONG_KEY | {EVENTS: ENDS, EXPIRED.replace("ended", "wrong"): BEGINS},
        "the token is signed with an unknown key, most often on collector-1",
    ),
    "a stranger's invalid requests": Scenario({requests(400): FLOOD, requests(401): FLOOD}),
    "a stranger's unverified votes": Scenario(
        {collector("unverified_events_total"): "0+50000x150", collector("events_total"): "0+50005x150"}
    ),
    "votes are refused, but the app's other events are valid": outcome(
        "accepted", INVALID_VOTES | NO_GAIN, "the events are invalid (400), most often on collector-1"
    ),
    "votes are refused from the opening of their poll": Scenario(INVALID_VOTES | EMPTY_POLL, ("VotesNotAccepted",)),
    "a stranger's invalid requests while Redis stalls": Scenario(
        INVALID_VOTES | NO_GAIN | stalled("redis"), ("VotesNotCounted",)
    ),
    "most requests fail": outcome(
        "accepted",
        {requests(503): FLOOD},
        "the spool is full or slow, or the collector is draining (503), most often on collector-1",
    ),
    "the company's balancer is down": outcome(
        "accepted", BREAK | silent(ADDRESS), "watch-1 reaches no collector at watch-1:1", poll=""
    ),
    "nobody votes between polls": Scenario(BREAK),
    "the cluster's balancer is down": outcome(
        "accepted", NO_VOTES | silent(probe("balancer", "front-1")), "the balancer on front-1 is down", "front-1"
    ),
    "one spool is full": Scenario(
        silent(READY[1]) | {NEEDED: f"2x{STEPS}"},
        ("collector-2",),
        {"CollectorNotReady": "collector-2 runs, but accepts no events: its spool is full or slow, or it is draining."},
    ),
    "a member of a scaling group drains": Scenario(silent(collector("ready", "collector-i-0123456789abcdef0"))),
    "a RegionServer hangs": outcome(
        "stored", silent(STORE[1]) | stalled("hbase"), "hbase_regionserver on store-1 does not answer", "store-1"
    ),
    "a host of the store is lost": Scenario(_HOST_LOST, ("store-1",)),
    "a host of the store is lost between shows": Scenario(_HOST_LOST | OFF_AIR, ("store-1",)),
    "the store recovers long after its host": Scenario(
        _HOST_LOST | dict.fromkeys(STORE, "1x24 0x24 1x150"), ("store-1",)
    ),
    "HBase refuses all writes": outcome(
        "stored", stalled("hbase"), "events on collector-1 have waited for HBase for 90 s"
    ),
    "HBase works through a burst": Scenario(
        {shipper("lag_seconds", "hbase"): "0x24 5+5x14 0x150", shipper("batches_total", "hbase"): RISES}
    ),
    "a shipper has stopped": outcome(
        "stored",
        silent(COLLECTOR[1]) | {collector("spool_oldest_seconds", "collector-2"): BEGINS},
        "shipper on collector-2 does not answer",
        "collector-2",
    ),
    "a shipper restarts with stored segments in its spool": Scenario(
        {up("shipper", "collector-1"): "1x24 0x3 1x150", collector("spool_oldest_seconds"): "400+5x150"}
        | {shipper("lag_seconds", sink): "0x24 stale _x3 540+5x3 0x150" for sink in ("hbase", "redis")}
    ),
    "Redis hangs": outcome(
        "counted", silent(probe("redis", "redis-1")) | stalled("redis"), "redis on redis-1 does not answer", "redis-1"
    ),
    "Redis has lost counts, and those of the polls are repaired": Scenario({REDIS_GAPS: changes(0, 1)}),
    "a repair of live counts takes long": outcome(
        "counted", {COUNT_GAP: changes("_", 1)}, "the live counts wait for their repair from HBase"
    ),
    "live counts are repaired within seconds": Scenario({COUNT_GAP: "_x24 1x3 stale"}),
    "Redis lacks counts of an earlier show": Scenario({REDIS_GAPS: ONE}),
    "the app names another poll": outcome(
        "counted",
        EMPTY_POLL | {votes("poll"): BEGINS},
        "the votes name a poll that was not opened, most often on collector-1",
    ),
    "the warehouse is dead": Scenario(silent(*WAREHOUSE) | stalled("warehouse")),
    "the log store has stopped": Scenario(silent(probe("logs_store", "watch-1"))),
    "a project's own role is down": Scenario(silent(up("broker", "sql-1")), ("sql-1",)),
    "a collector vanishes, and then a RegionServer hangs": Scenario(
        silent(*WAREHOUSE, *COLLECTOR) | silent(STORE[1], at_s=_LATER) | stalled("hbase", _LATER),
        ("collector-2", "store-1"),
    ),
    "storing fails long after a host was lost": Scenario(
        silent(*STORE) | stalled("hbase", 300), ("store-1", "VotesNotStored")
    ),
    "Prometheus stores nothing": Scenario(
        {series: values.replace(f"x{STEPS}", "x24") for series, values in HEALTHY.items()},
        ("MonitoringBlind",),
        {
            "MonitoringBlind": "Prometheus on watch-1 stores no samples, so no other alert can fire. "
            "Its disk may be full."
        },
    ),
    "a stranger's votes while viewers only change theirs": Scenario({POLL: ENDS, votes("choice"): FLOOD}),
    "a stranger's requests beside a poll that has died down": Scenario(INVALID | NO_GAIN),
    "a few tokens have expired in a break": Scenario(BREAK | {EXPIRED: BEGINS, requests(401): BEGINS}),
    "all tokens of a show without polls have expired, beside a healthy show": outcome(
        "accepted",
        BREAK | {EXPIRED: FLOOD, collector("events_total"): RISES, START.replace("quiz", "news"): ZERO},
        "the token has expired, most often on collector-1",
        poll="",
    ),
    "all tokens of a series have expired": Scenario(
        BREAK | {EXPIRED: FLOOD, START: "_", START.replace("quiz", "quiz-20261121"): ZERO}, ("VotesNotAccepted",)
    ),
    "only a tester's vote has the right choice": outcome(
        "counted",
        {POLL: ONE, votes("counted"): ONE, votes("choice"): changes(0, "2+2")},
        "the choice is not one of the poll's, most often on collector-1",
    ),
    "the company's balancer is down between shows": Scenario(silent(ADDRESS) | OFF_AIR),
    "monitoring never had a way to the public address": Scenario({ADDRESS: ZERO}),
    "the voting has died down": Scenario(NO_VOTES),
    "the voting has died down without Redis": Scenario(NO_VOTES | {POLL: "NaN " * STEPS}),
    "an open poll gets no event without Redis": Scenario(
        NO_VOTES | {POLL: "_x40 " + "NaN " * STEPS}, ("VotesNotCounted",)
    ),
    "an open poll gets no event": outcome("counted", NO_VOTES | EMPTY_POLL, "the open poll has no valid vote"),
}
