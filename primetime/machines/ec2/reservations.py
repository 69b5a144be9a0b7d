"""Finds capacity units that are still reserved at a balancer. AWS bills them until they are reset."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from datetime import UTC, datetime, timedelta

from primetime.drivers.aws.errors import AwsError
from primetime.inventory.ec2.resources import Aws, ExistingResource
from primetime.topology import Topology, cloud_of
from primetime.topology.crowds import RESERVING_REGIONS
from primetime.topology.schedule import broadcasts

AHEAD = timedelta(hours=12)  # AWS can take hours to provide the units
UNIT_PER_HOUR = 0.006  # US dollars for a used unit; a reserved one is assumed to cost the same


def warnings(services: Aws, topology: Topology, found: Iterable[ExistingResource]) -> Iterator[str]:
    """A sentence for each balancer with a reservation, unless the cluster is about to serve a show."""
    cloud, now = cloud_of(topology), datetime.now(UTC)
    if cloud.region not in RESERVING_REGIONS or (broadcasts(cloud.shows, now, now + AHEAD) and not cloud.is_parked):
        return
    for balancer in (thing for thing in found if thing.kind == "balancer"):
        try:
            units = services.balancing.ex_reserved_units(balancer.id)
        except AwsError as error:
            yield f"the reservation of balancer {balancer.name} was not read: {error.message}"
            continue
        if units:
            yield (
                f"balancer {balancer.name} has {units:,} reserved units outside a show, for about "
                f"{units * UNIT_PER_HOUR:,.2f} US dollars an hour: run aws elbv2 modify-capacity-reservation --region "
                f"{cloud.region} --load-balancer-arn {balancer.id} --reset-capacity-reservation"
            )
