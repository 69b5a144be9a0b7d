"""The state of a Redis replica, from the answer to INFO."""

from collections.abc import Mapping
from typing import Any


def describe_broken_link(info: Mapping[str, Any]) -> str:
    """Say why this Redis cannot take over. The text is empty for a primary, and for a replica that follows it."""
    if info["role"] == "master" or info["master_link_status"] == "up":
        return ""
    down_s = info["master_link_down_since_seconds"]  # -1 until a sync has succeeded
    state = "has not completed a sync with" if down_s < 0 else "has lost its link to"
    return f"the Redis replica {state} the primary {info['master_host']}"


def link_down_s(info: Mapping[str, Any]) -> int:
    """Return the longest time for which a broken link can have been down."""
    down_s = int(info["master_link_down_since_seconds"])
    return down_s if down_s >= 0 else int(info["uptime_in_seconds"])
