"""Alerts for a Redis that soon cannot count, or whose counts lack a copy."""

from primetime.rolespec.alerts import Alert

RESYNC_S = 60  # a full sync begins after 5 s, and takes a few more
_JOB = "job='redis_exporter'"  # a team's own targets may have the same metrics
GAPS = f"redis_keys_count{{{_JOB},key='gap:*'}}"

ALERTS = (
    Alert(
        name="RedisIncomplete",
        expression=f"max by (node) ({GAPS}) > $threshold",
        threshold=0,
        reason="the totals of events are too low, without an error",
        lasts_s=0,
        severity="ticket",  # polls are repaired at once, or VotesNotCounted pages
        says="Redis on {{ $labels.node }} has missed events that HBase has: the shippers count them after the show.",
    ),
    Alert(
        name="RedisNearlyFull",
        expression=f"redis_memory_used_bytes{{{_JOB}}} / redis_memory_max_bytes{{{_JOB}}} > $threshold",
        threshold=0.85,
        reason="the rest must be enough for the current burst until the repair; at 100 % counting stops",
        lasts_s=60,
        severity="page",
        says="Redis on {{ $labels.node }} uses {{ $value | humanizePercentage }} of its memory. When it is "
        "full, it cannot count.",
    ),
    Alert(
        name="RedisReplicaBroken",
        # its labels change with the primary
        expression=f"min by (node) (redis_master_link_up{{{_JOB}}}) < $threshold",
        threshold=1,
        reason="a replica without a link has old counts or none, so it cannot take over",
        lasts_s=RESYNC_S,
        severity="ticket",
        says="The Redis replica on {{ $labels.node }} does not follow the primary, and cannot take over.",
    ),
    Alert(
        name="RedisRewriteFailing",
        expression=f"redis_aof_last_bgrewrite_status{{{_JOB}}} < $threshold",
        threshold=1,
        reason="without a rewrite its file grows, each start takes longer, and deleted ballots stay on disk",
        lasts_s=900,  # Redis tries again by itself
        severity="ticket",
        says="Redis on {{ $labels.node }} cannot rewrite its append-only file.",
    ),
)
