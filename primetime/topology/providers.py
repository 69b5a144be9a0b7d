"""The one table of providers: their names in a topology, their abilities, and the code that does their work."""

from __future__ import annotations

from dataclasses import dataclass, replace
from pkgutil import resolve_name
from typing import Any, Literal

from primetime.drivers import vagrant
from primetime.topology.abilities import Ability

LOCAL, EC2, SSH = FAMILIES = "local", "ec2", "ssh"  # providers with the same keys
Part = Literal["provider", "locator", "state", "driver"]


@dataclass(frozen=True)
class Row:
    """Each part names a callable below `primetime` that takes the topology. So only the part in use is imported."""

    family: str
    abilities: frozenset[Ability]
    provider: str
    locator: str
    state: str
    driver: str


_LOCAL = Row(
    LOCAL,
    frozenset((Ability.RUN_HERE, Ability.CREATE_HOSTS, Ability.LOG_IN)),
    provider="providers.local.provider:LocalProvider",
    locator="providers.local.locator:LocalLocator",
    state="providers.local.state:LocalState",
    driver="inventory.providers:hosts_driver",
)
TABLE = {
    "nspawn": _LOCAL,
    **{f"vagrant:{name}": _LOCAL for name in vagrant.PROVIDERS},
    "ec2": Row(
        EC2,
        frozenset(Ability) - {Ability.RUN_HERE, Ability.SHARE_SERVERS},
        provider="providers.ec2.provider:Ec2Provider",
        locator="providers.ec2.locator:Ec2Locator",
        state="providers.ec2.state:BucketState",
        driver="inventory.providers:no_driver",
    ),
    "ssh": Row(
        SSH,
        frozenset((Ability.SHARE_SERVERS, Ability.LOG_IN)),
        provider="providers.servers.provider:ServersProvider",
        locator="providers.servers.locator:ServersLocator",
        state="providers.servers.state:ServersState",
        driver="inventory.providers:servers_driver",
    ),
    "processes": replace(
        _LOCAL,
        abilities=_LOCAL.abilities - {Ability.LOG_IN},
        provider="providers.processes.provider:ProcessesProvider",
        driver="inventory.providers:processes_driver",
    ),
}
PROVIDERS = tuple(TABLE)


def row_of(provider: object) -> Row:
    """An unknown provider counts as a local one, so that the rest of its file can be checked."""
    return TABLE.get(str(provider), _LOCAL)


def create_part(topology: Any, part: Part) -> Any:
    """A topology's `Provider`, `Locator`, `ClusterState` or libcloud driver."""
    name = getattr(row_of(topology.provider), part)
    return resolve_name(f"primetime.{name}")(topology)
