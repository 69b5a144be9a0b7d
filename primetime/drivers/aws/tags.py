"""Tags that guards and operators understand each other by, on all that a topology has."""

from collections.abc import Collection, Mapping

OWNER = "primetime:topology"  # whose a thing is
NAME = "primetime:name"  # which of its resources it is; of a volume: its group
STACK = "aws:cloudformation:stack-id"  # only AWS can set this tag
SHIPPED = "primetime:shipped"  # on a spool's volume: nothing is left on it, so it may be deleted (when: the value)
KEPT = "primetime:kept"  # on a spool's volume: what is left on it cannot be shipped (why: the value)
NEW = "primetime:new"  # on a volume: from its creation until it is formatted, which is before its first mount

APP = "primetime:app"  # on launch templates: the topology has queues, and which buckets (the value)
CERTIFIED = "primetime:certified"  # on a load balancer: the names for which certificates were requested
QUEUE = "primetime:queue"  # on a group: the queue that it follows
DECLARED_MIN = "primetime:min"  # on a group: its minimum as it is declared
LAUNCH_IMAGE = "primetime:launch-image"  # on a group: the image of its launch template, which hosts may not read
FROZEN = "primetime:frozen"  # on a group: who has suspended, or let go on, what would take members away
FROZEN_AT = "primetime:frozen-at"  # on a group: the start of a freeze by hand, in seconds since 1970
SCALED = "primetime:scaled"  # on a group: the size that was set by hand, and until when
BY_CALENDAR, BY_HAND, ENDED = "by the calendar", "by hand", "ended by hand"
# Rebalancing would take healthy members away during a show. Lost ones must still be replaced: groups use only EC2's
# status checks, which a busy collector passes.
SUSPENDED = ("AZRebalance",)
RESUMED = (*SUSPENDED, "ReplaceUnhealthy")  # an operator may have suspended both

DATA_DEVICE = "/dev/sde"  # what a fixed node's disk of its own is attached as
SPOOL_DEVICE = "/dev/sdf"  # what a collector's own volume is attached as
ADOPTED_DEVICES = tuple(f"/dev/sd{letter}" for letter in "ghijklmnop")  # others' volumes


def is_held(tags: Mapping[str, str]) -> bool:
    """Whether an operator has frozen the group. Unlike the guards' freeze during a show, that keeps its members."""
    return tags.get(FROZEN) == BY_HAND


def is_frozen(suspended: Collection[str], tags: Mapping[str, str]) -> bool:
    """Whether a group with these suspended processes is frozen. Its owner may suspend rebalancing for other reasons."""
    return is_held(tags) or set(SUSPENDED if tags.get(FROZEN) else RESUMED) <= set(suspended)
