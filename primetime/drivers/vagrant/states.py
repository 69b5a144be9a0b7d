"""Vagrant's names for the states of machines, of all providers."""

from libcloud.compute.types import NodeState

STATES = {
    "running": NodeState.RUNNING,
    "stopped": NodeState.STOPPED,
    "poweroff": NodeState.STOPPED,
    "aborted": NodeState.STOPPED,
    "shutoff": NodeState.STOPPED,
    "not_running": NodeState.STOPPED,
    "saved": NodeState.SUSPENDED,
    "suspended": NodeState.SUSPENDED,
    "pmsuspended": NodeState.SUSPENDED,
    "paused": NodeState.PAUSED,
    "frozen": NodeState.PAUSED,
    **dict.fromkeys(("starting", "restoring"), NodeState.STARTING),
    **dict.fromkeys(("stopping", "saving", "aborting", "shutting_down"), NodeState.STOPPING),
    **dict.fromkeys(("gurumeditation", "inaccessible", "crashed"), NodeState.ERROR),
}
GONE = ("not_created", "")
