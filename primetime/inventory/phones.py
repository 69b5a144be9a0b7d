"""Connection data for phones: addresses, and the certificate to trust for HTTPS."""

from __future__ import annotations

import socket
import time
from collections.abc import Collection
from ipaddress import ip_address
from typing import TYPE_CHECKING, Any

from primetime.certificates.trust import Trust
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.paths import page
from primetime.core.shows.viewer_tokens import EVERYBODY, sign_token
from primetime.inventory.locator import locator_of
from primetime.rolespec.settings import from_data, settings_classes
from primetime.topology import Topology, app_entrance, app_names, cloud_of
from primetime.topology.abilities import Ability
from primetime.topology.secrets import topology as secrets

if TYPE_CHECKING:
    from primetime.inventory.model import Inventory

TOKEN_S = 3600
NO_HTTPS = (
    "no HTTPS: apps on phones and pages served over HTTPS cannot send to these collectors until "
    f"collector_certificate is set ({page('run/https.md')})"
)


def settings(topology: Topology) -> Any:
    """The settings of a topology's collectors."""
    return from_data(settings_classes()["collector"], topology.settings)


def certificate_source(topology: Topology) -> str:
    """Origin of the collectors' certificate: `own` or `given`; empty without HTTPS."""
    return str(settings(topology).certificate)


def lacks_https(topology: Topology) -> bool:
    """Whether phones can connect to this topology only by plain HTTP."""
    groups = {group for each in topology.instance_groups for group in each.roles}
    return bool(topology.in_group("collector") or "collector" in groups) and not has_https(topology)


def has_https(topology: Topology) -> bool:
    return bool(certificate_source(topology)) or has_tls_balancer(topology)


def acme_directory(topology: Topology) -> str:
    """The ACME server that issues the certificate that phones see; empty if there is none."""
    collector = settings(topology)
    uses_acme = collector.certificate_is_given and collector.acme_dns and not has_tls_balancer(topology)
    return collector.acme_directory if uses_acme else ""


def has_tls_balancer(topology: Topology) -> bool:
    """Whether the phones' TLS ends at AWS's load balancer."""
    return topology.can(Ability.BALANCE) and bool(cloud_of(topology).acm_certificate)


def public_trust(topology: Topology) -> Trust | None:
    """The certificate to trust at the address for phones; None without HTTPS."""
    if not has_tls_balancer(topology):
        return trust(topology)
    return locator_of(topology).tls_entrance()[1]


def trust(topology: Topology) -> Trust | None:
    """What clients must trust to connect to the collectors by HTTPS; None without HTTPS."""
    from primetime.certificates import own_authority, pem  # imported late, because it slows every start

    source = certificate_source(topology)
    if source == "own":
        return Trust(own_authority.authority().pem)
    return Trust(pem.read(secrets.value(topology, "collector_certificate").text).leaf, pinned=True) if source else None


def token(topology: Topology, show: str, now: float | None = None) -> str:
    """Return a token with which a backend may send events for all viewers of a show; empty without token checks."""
    if not settings(topology).checks_tokens:
        return ""
    return token_for_all_viewers(
        secrets.value(topology, "collector_token_key").text, show, int(now or time.time()) + TOKEN_S
    )


def token_for_all_viewers(key: str, show: str, ends_s: int) -> str:
    """A token for all viewers of a show, which ends at `ends_s` in epoch seconds."""
    return sign_token(key.encode(), show.encode(), EVERYBODY, ends_s).decode()


def headers(topology: Topology, show: str) -> dict[str, str]:
    """Return the show's Authorization header."""
    made = token(topology, show)
    return {"Authorization": f"Bearer {made}"} if made else {}


def host_names(topology: Topology) -> list[str]:
    """The names that phones use, without wildcards and IP addresses."""
    names = [name for name in (topology.dns, *settings(topology).names) if name not in app_entrance.names(topology)]
    return list(dict.fromkeys(name for name in names if name and _is_host_name(name)))


def certified_names(topology: Topology) -> list[str]:
    """The names to request for the cluster's certificate. Let's Encrypt refuses one beside its own wildcard."""
    names = settings(topology).names
    return [*names, *app_names.uncovered_names(app_entrance.certified_names(topology), names)]


def tls_ports(topology: Topology) -> dict[str, int]:
    """Group → the port on which its hosts serve the cluster's certificate."""
    of_app = {"app_web": app_entrance.settings(topology).https_port} if app_entrance.certified_names(topology) else {}
    return {**of_app, "collector": settings(topology).https_port}


def require_app_names(topology: Topology, certified: Collection[str]) -> None:
    """UsageError unless a certificate for these names can serve the app."""
    if lacking := app_names.uncovered_names(app_entrance.certified_names(topology), certified):
        renew, store = topology.command("certificate", "renew"), topology.command("certificate", "set", "CHAIN", "KEY")
        raise UsageError(
            f"the certificate is for {', '.join(certified)}, but the app also needs {', '.join(lacking)}",
            hint=f"get one for all names with {renew}, or store one with {store}",
        )


def _is_host_name(name: str) -> bool:
    try:
        ip_address(name)
    except ValueError:
        return "*" not in name
    return False


def public_addresses(topology: Topology) -> list[tuple[str, int]]:
    """Each name with `collector_public_port`; empty if that is not set. IP addresses count only without a name."""
    collector = settings(topology)
    if not collector.public_port:
        return []
    names = host_names(topology) or [name for name in collector.names if "*" not in name]
    return [(name, collector.public_port) for name in names]


def way_in(inventory: Inventory, *, plain: bool = False) -> tuple[list[tuple[str, int]], Trust | None]:
    """(the cluster's own addresses and ports for phones, what they must trust). See also `public_addresses`.

    It is HTTPS if that is available and not `plain`. Otherwise the trust is None.
    """
    from primetime.inventory.records import maintenance  # late: most users of this module need no live hosts

    if has_tls_balancer(inventory.topology) and not plain:
        address, pinned = locator_of(inventory.topology).tls_entrance()
        return [address], pinned
    inventory = maintenance.without_paused_collectors(inventory)
    trusted = None if plain else trust(inventory.topology)
    return locator_of(inventory.topology).entrance(inventory, "https" if trusted else "http"), trusted


def resolve(entrance: list[tuple[str, int]]) -> list[tuple[str, int]]:
    """Replace each name by all its addresses: a load balancer has one in each zone. PrimetimeError if it has none."""
    addresses = []
    for host, port in entrance:
        try:
            records = socket.getaddrinfo(host, port, socket.AF_INET, socket.SOCK_STREAM)
        except socket.gaierror as error:
            hint = "a new load balancer's name needs a few minutes, so try again later"
            raise PrimetimeError(f"{host} cannot be resolved ({error.strerror})", hint=hint) from None
        addresses += sorted({(str(record[4][0]), port) for record in records})
    return addresses
