"""The hosts that actions wait for. An action that is not listed waits for all, as each one with a guard must."""

from __future__ import annotations

from contextlib import AbstractContextManager, nullcontext

from primetime.core.hosts import host_knowledge
from primetime.core.hosts.host_knowledge import Needs

_HBASE = ("hbase_thrift", "hbase_regionserver")
_STORES = (*_HBASE, "redis", "redis_sentinel")
_SPOOLS = ("collector", "shipper")
_ON_AIR = ("poll open", "poll close", "stage --desk")
_OF_WAREHOUSE = ("warehouse sql", "audience list", "audience show", "audience export", "show audience", "suggest")
_OF_BOTH = ("warehouse status", "warehouse check", "warehouse export")

NEEDS = {
    **dict.fromkeys(("ssh", "exec", "logs", "app logs", "open"), Needs()),  # their arguments name the hosts
    **dict.fromkeys(_ON_AIR, Needs(_STORES, optional=("collector",), has_state=True)),
    **dict.fromkeys(("poll result", "ledger", "ledger again"), Needs((*_STORES, *_SPOOLS), has_state=True)),
    "poll list": Needs(_STORES),
    **dict.fromkeys(("events", "ledger deadletters list", "ledger deadletters show"), Needs(_HBASE)),
    **dict.fromkeys(_OF_WAREHOUSE, Needs(("warehouse",), has_state=True)),
    **dict.fromkeys(_OF_BOTH, Needs((*_HBASE, *_SPOOLS, "warehouse"), has_state=True)),
    **dict.fromkeys(("app status", "app run"), Needs(("app",), has_state=True)),
    "notify test": Needs(("monitoring",), has_state=True),
}
# They break hosts or run other commands, so no answer holds.
_ALWAYS_ASKING = ("demo", "stage", "drill", "rehearse", "validate", "test", "bench")


def knowledge_for(action: str) -> AbstractContextManager[None]:
    """The block in which the command of an action runs."""
    asks_always = action not in NEEDS and action.split()[0] in _ALWAYS_ASKING
    return nullcontext() if asks_always else host_knowledge.of_command(NEEDS.get(action))
