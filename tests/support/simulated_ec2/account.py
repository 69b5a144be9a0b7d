"""The simulated account for the topology `production`, whose operator has a laptop outside of it."""

from collections.abc import Iterator
from contextlib import contextmanager

from tests.support.simulated_ec2.balancer import balancer
from tests.support.simulated_ec2.instances import SimulatedEc2, simulated_ec2
from tests.support.simulated_ec2.sizes import BALANCER, CONFIGURING_MB, HOSTS, MEMORY_MB

# The laptop has no route to the package index, so this machine fills the cache that both use.
FILL_CACHE = """
import tempfile, pathlib
from primetime.providers.ec2.boot import config_bundle
from primetime.topology import load
with tempfile.TemporaryDirectory() as scratch:
    config_bundle.files(load("tv-production"), pathlib.Path(scratch), print)
"""


@contextmanager
def simulated_account() -> Iterator[SimulatedEc2]:
    """An empty account with a load balancer, whose instances have Debian 13 and the sizes of sizes.py."""
    with (
        simulated_ec2(
            "test-ec2-walk", HOSTS, lambda name: MEMORY_MB.get(name.partition("-")[0], 0) + CONFIGURING_MB, "trixie"
        ) as aws,
        balancer(aws, BALANCER),
    ):
        yield aws
