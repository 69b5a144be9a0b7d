"""Prices on the live page: the cost per hour on EC2. For a local cluster, it is that of the topology `production`.

Like in `plan`, these are on-demand prices without load balancers, volumes and traffic.
"""

from typing import Any

from primetime.core.texts import Texts
from primetime.topology import Cloud, Topology, cloud_of, load
from primetime.topology.abilities import Ability
from primetime.topology.ec2.prices import cost, price

PRICING_TOPOLOGY = "production"  # used for local clusters


def bill(topology: Topology) -> dict[str, str]:
    """Descriptions → prices, in display order."""
    cloud, is_own = _priced(topology)
    least = _sizes(cloud, most=False)
    most = _sizes(cloud, most=True)
    texts = topology.brand.texts
    whose = "" if is_own else f"{PRICING_TOPOLOGY}, "
    between = texts("live.price_of_least", price=_money(least, cloud, texts), count=len(least))
    during = texts("live.price_of_most", price=_money(most, cloud, texts), count=len(most))
    return {whose + texts("live.price_between"): between, whose + texts("live.price_during"): during}


def price_of(topology: Topology) -> str:
    """A short summary of the prices."""
    cloud, _ = _priced(topology)
    texts = topology.brand.texts
    least = _money(_sizes(cloud, most=False), cloud, texts)
    most = _money(_sizes(cloud, most=True), cloud, texts)
    return texts("live.price_on_ec2", price=texts("live.price", least=least, most=most))


def capacity(topology: Topology) -> tuple[dict[str, Any], ...]:
    """All groups: {"name", "least", "most", "size", "hour": price of a host in dollars, or None if unknown}."""
    cloud, _ = _priced(topology)
    return tuple(
        {
            "name": group.name,
            "least": group.least or group.count or 0,
            "most": group.most or group.count or 0,
            "size": group.sizes[0],
            "hour": price(group.sizes[0], cloud.region).per_hour,
        }
        for group in cloud.groups
    )


def _priced(topology: Topology) -> tuple[Cloud, bool]:
    """The declaration whose prices are shown, and whether it is the topology's own."""
    is_own = topology.can(Ability.MANAGE_ACCOUNT)
    return cloud_of(topology if is_own else load(PRICING_TOPOLOGY)), is_own


def _sizes(cloud: Cloud, *, most: bool) -> list[str]:
    """The instance type of each host, with all groups at their largest or smallest."""
    sizes = []
    for group in cloud.groups:
        limit = group.most if most else group.least
        sizes += [group.sizes[0]] * (limit or group.count or 0)
    return sizes


def _money(sizes: list[str], cloud: Cloud, texts: Texts) -> str:
    total = cost(sizes, cloud.region)
    dollars = texts("live.dollars", amount=float(total.per_hour))
    if not total.unknown:
        return dollars
    return texts("live.price_without", price=dollars, sizes=", ".join(total.unknown))
