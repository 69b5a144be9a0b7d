"""The addresses to which phones send, and a curl command that casts a trial vote there."""

from __future__ import annotations

import json
import secrets
import shlex
import time
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlsplit
from urllib.request import getproxies

from primetime.core.errors import PrimetimeError
from primetime.core.event import DRILL_SHOW, ulid
from primetime.core.shows.viewer_tokens import sign_token
from primetime.inventory import phones
from primetime.inventory.locator import locator_of
from primetime.inventory.model import Inventory
from primetime.topology import Topology
from primetime.topology.secrets import topology as topology_secrets
from primetime.topology.shows import series

VIEWER = "trial"
STANDARD_PORTS = {"http": 80, "https": 443}


@dataclass(frozen=True)
class Address:
    """A URL for phones. `target` is the HOST:PORT behind it, if the cluster does not know where its name leads."""

    url: str
    target: str = ""


def find_addresses(inventory: Inventory, details: Mapping[str, Any], without: Collection[str] = ()) -> list[Address]:
    """`details` are those of the provider's status. The hosts in `without` accept nothing now."""
    topology = inventory.topology
    if group := topology.scaling_collectors:
        return _of_managed_balancer(topology, group.name, details)
    if not topology.in_group("collector"):
        return []
    scheme = "https" if phones.certificate_source(topology) else "http"
    if public := phones.public_addresses(topology):
        return [Address(_url(scheme, name, port)) for name, port in public]
    role = "balancer" if topology.in_group("balancer") else "collector"
    name = _certified_name(topology)
    addresses = []
    for node in topology.in_group(role):
        if node.name in inventory.down or node.name in without:
            continue
        host = locator_of(topology).visitor_address(inventory.located[node.name])
        [(_, port)] = inventory.endpoints_on([node], role, scheme)
        addresses.append(Address(_url(scheme, name or host, port), f"{host}:{port}" if name else ""))
    return addresses


def _of_managed_balancer(topology: Topology, group: str, details: Mapping[str, Any]) -> list[Address]:
    urls = details.get("urls", {}).get(group)
    if not urls:
        return []
    balancer = details["balancers"][group]
    is_known = urlsplit(urls[0]).hostname in (balancer, topology.dns)
    return [Address(urls[0], "" if is_known else f"{balancer}:")]


def _certified_name(topology: Topology) -> str:
    """A name in a given certificate. Empty for an own one, which has the hosts' addresses."""
    if phones.certificate_source(topology) != "given":
        return ""
    if names := phones.host_names(topology):
        return names[0]
    from primetime.certificates import pem  # imported late, because it slows every start

    certified = pem.read(topology_secrets.value(topology, "collector_certificate").text).names
    return certified[0].replace("*", VIEWER) if certified else ""


def _url(scheme: str, host: str, port: int) -> str:
    return f"{scheme}://{host}" if port == STANDARD_PORTS[scheme] else f"{scheme}://{host}:{port}"


def trial_show(topology: Topology) -> str:
    """The accepted show that is never a broadcast; empty if there is none. The first show may be a real one."""
    rehearsed = series.rehearsal_show(topology)
    if rehearsed not in topology.shows:
        return rehearsed
    return DRILL_SHOW if DRILL_SHOW in topology.shows and not series.has_time(topology, DRILL_SHOW) else ""


def curl_command(topology: Topology, address: Address) -> str:
    """A command that votes for the first choice of the first poll. PrimetimeError if there can be none."""
    show = trial_show(topology)
    if not show:
        hint = f"add {DRILL_SHOW} at the end of shows, and run {topology.command('converge')}"
        raise PrimetimeError("it could count in a real show", hint)
    event: dict[str, Any] = {
        "id": ulid(time.time_ns() // 1_000_000, secrets.randbits(80)),
        "show": show,
        "pos_ms": 0,
        "user": VIEWER,
        "type": "vote",
        "data": _first_choice(topology),
    }
    body = json.dumps([event], separators=(",", ":"))
    options = [*_connection_options(topology, address), *_token_options(topology, show)]
    return shlex.join(["curl", "-i", *options, f"{address.url}/events", "-d", body])


def _first_choice(topology: Topology) -> dict[str, str]:
    poll, choices = next(iter(topology.polls.items()), (VIEWER, ("a",)))
    return {"poll": poll, "choice": choices[0]}


def _connection_options(topology: Topology, address: Address) -> list[str]:
    options = []
    if phones.certificate_source(topology) == "own":
        from primetime.certificates import own_authority  # imported late, because it slows every start

        options += ["--cacert", str(own_authority.file())]
    if address.target:
        options += ["--connect-to", f"::{address.target}"]
    is_public = bool(topology.instance_groups or phones.public_addresses(topology))
    if not is_public and getproxies().keys() - {"no"}:
        options += ["--noproxy", "*"]
    return options


def _token_options(topology: Topology, show: str) -> list[str]:
    """Output ends up in logs, so the token is only for the trial's viewer and show, and for an hour."""
    if not phones.settings(topology).checks_tokens:
        return []
    key = topology_secrets.value(topology, "collector_token_key").text
    token = sign_token(key.encode(), show.encode(), VIEWER.encode(), int(time.time()) + phones.TOKEN_S)
    return ["-H", f"Authorization: Bearer {token.decode()}"]
