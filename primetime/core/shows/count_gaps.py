"""The reasons why a poll has no live counts until the shippers have repaired them. The keys are labels of a metric."""

TIMES = "times"
LOSS = "loss"
SERVER = "server"
RESTORE = "restore"

REASONS = {
    TIMES: "Redis has not counted by the poll's present times",
    LOSS: "Redis has missed votes",
    SERVER: "Redis has restarted or failed over",
    RESTORE: "of a restore of the store",
}
SELF_REPAIR = "the shippers count it from HBase when no event has come for a minute"


def describe(gap: str) -> str:
    return f"no live counts, because {REASONS.get(gap, gap)}: the shippers repair them from HBase"
