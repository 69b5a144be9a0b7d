"""What each kind of provider can do. Code asks for an ability, and not for the provider's name."""

from __future__ import annotations

from enum import Enum


class Ability(Enum):
    """The value completes the sentence "this provider cannot ..."."""

    RUN_HERE = "run hosts on this machine"  # with their state, and a driver that can break them
    CREATE_HOSTS = "create hosts"
    LOG_IN = "log in to hosts"  # every provider whose nodes have a system of their own
    SHARE_SERVERS = "use servers that others own"  # primetime is a guest there
    SCALE = "scale groups"  # hosts come and go, so they are looked up
    MANAGE_ACCOUNT = "manage the resources of a cloud account"  # with plans, quotas and prices
    KEEP_STATE = "keep state outside of the hosts"  # the lock, records, releases and secrets
    BALANCE = "provide a load balancer"
    ATTACH_VOLUMES = "attach volumes"
    FREEZE = "freeze changes around a show"
