"""Checks the capacity units that are reserved at a balancer: a show needs them in force, and later they only cost."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from datetime import UTC, datetime, timedelta

from primetime.core.errors import Problem
from primetime.drivers.aws.errors import AwsError
from primetime.drivers.aws.load_balancer import Reservation
from primetime.providers.ec2.resources.existing import Aws, ExistingResource
from primetime.topology import Topology, cloud_of
from primetime.topology.ec2.prices import RESERVED_UNIT, price
from primetime.topology.shows.crowds import RESERVING_REGIONS, reserved_units
from primetime.topology.shows.schedule import broadcasts

AHEAD = timedelta(hours=12)  # AWS can take hours to provide the units
PROVISIONED = "provisioned"

Check = Callable[[Topology, ExistingResource, Reservation], Iterator[Problem]]


def warnings(services: Aws, topology: Topology, found: Iterable[ExistingResource]) -> Iterator[str]:
    """A sentence for each reservation that is not in force shortly before a show, or that exists at another time."""
    cloud, now = cloud_of(topology), datetime.now(UTC)
    is_needed = bool(broadcasts(cloud.shows, now, now + AHEAD)) and not cloud.is_parked
    check = _check_in_force if is_needed else _describe_cost
    return map(str, _check_each(services, topology, found, check))


def find_unprovisioned(services: Aws, topology: Topology, found: Iterable[ExistingResource]) -> list[Problem]:
    """A problem for each reservation that AWS has not provided in every zone."""
    return list(_check_each(services, topology, found, _check_in_force))


def find_missing(services: Aws, topology: Topology, found: Iterable[ExistingResource]) -> Iterator[Problem]:
    """A problem if a show is near, and the team has not made the reservation that its topology announces."""
    cloud, now = cloud_of(topology), datetime.now(UTC)
    group = topology.scaling_collectors
    by_show = reserved_units(topology) if cloud.reserves_units else {}
    needed = max((by_show.get(each.show.name, 0) for each in broadcasts(cloud.shows, now, now + AHEAD)), default=0)
    if not (group and needed):
        return
    for balancer in (thing for thing in found if thing.key == ("balancer", group.name)):
        with suppress(AwsError):  # `find_unprovisioned` reports it
            if not services.balancing.ex_reservation(balancer.id).units:
                problem = f"balancer {balancer.name} has no reservation, and the show needs {needed:,} units"
                yield Problem(problem, f"run {_reserve_command(topology, balancer, needed)}")


def _check_each(
    services: Aws, topology: Topology, found: Iterable[ExistingResource], check: Check
) -> Iterator[Problem]:
    if cloud_of(topology).region not in RESERVING_REGIONS:
        return
    for balancer in (thing for thing in found if thing.kind == "balancer"):
        try:
            reservation = services.balancing.ex_reservation(balancer.id)
        except AwsError as error:
            yield Problem(f"the reservation of balancer {balancer.name} was not read: {error.message}", error.hint)
            continue
        if reservation.units:
            yield from check(topology, balancer, reservation)


def _check_in_force(topology: Topology, balancer: ExistingResource, reservation: Reservation) -> Iterator[Problem]:
    states = {zone: reservation.states.get(zone, "not listed") for zone in cloud_of(topology).zones}
    lacking = [f"{state} in {zone}" for zone, state in states.items() if state != PROVISIONED]
    if not lacking:
        return
    then = "wait, which can take hours"
    if "failed" in states.values():
        then = f"run {_reserve_command(topology, balancer, reservation.units)}"
    yield Problem(
        f"the {reservation.units:,} reserved units of balancer {balancer.name} are {' and '.join(lacking)}",
        f"give group {balancer.name} equally many members in each zone, then {then}",
    )


def _describe_cost(topology: Topology, balancer: ExistingResource, reservation: Reservation) -> Iterator[Problem]:
    each = price(RESERVED_UNIT, topology.region).per_hour or 0
    yield Problem(
        f"balancer {balancer.name} has {reservation.units:,} reserved units outside a show, for about "
        f"{reservation.units * each:,.2f} US dollars an hour",
        f"run {_modify_command(topology, balancer)} --reset-capacity-reservation",
    )


def _reserve_command(topology: Topology, balancer: ExistingResource, units: int) -> str:
    return f"{_modify_command(topology, balancer)} --minimum-load-balancer-capacity CapacityUnits={units}"


def _modify_command(topology: Topology, balancer: ExistingResource) -> str:
    return f"aws elbv2 modify-capacity-reservation --region {topology.region} --load-balancer-arn {balancer.id}"
