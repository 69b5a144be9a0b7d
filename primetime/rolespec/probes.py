"""The requests that show whether a role's services answer. `status` and a converge send the same ones."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from primetime.rolespec.endpoints import Endpoint
from primetime.rolespec.role_settings import RoleSettings

GET = "GET {} HTTP/1.0\r\nHost: localhost\r\n\r\n"
# For roles without a `probe`, by protocol. These need no login and little work. Any answer shows that it runs.
_BY_PROTOCOL = {"redis": "PING\r\n", **dict.fromkeys(("http", "hadoop", "tls"), GET.format("/-/healthy"))}
_WORKER = ("app_worker", "worker")  # this port leads to the app, which may be busy with one job for hours


class Probe(NamedTuple):
    """A TCP port of a role. Without a `request`, it must only listen. With `needs_text`, hanging up is no answer.

    `service` is the unit behind it, and is empty if the role has several that it could be.
    """

    address: str
    port: int
    request: str
    needs_text: bool
    service: str


def request_for(cls: type[RoleSettings], endpoint: Endpoint, of_group: Sequence[Endpoint]) -> str:
    """A port for metrics is preferred, since a proxy's other ports also wait for the service behind it."""
    if cls.probe:
        request = GET.format(cls.probe) if cls.probe.startswith("/") else cls.probe
        return request if endpoint == of_group[0] else ""
    if any(other.scrape for other in of_group) and not (endpoint.scrape or endpoint.loopback):
        return ""
    return _BY_PROTOCOL.get(endpoint.protocol, "")


def service_of(services: Sequence[str], endpoint: Endpoint) -> str:
    """The only one of a role's services, or the one that is named after the endpoint, or else an empty string."""
    names = [service.removesuffix(".service") for service in services]
    return next((name for name in names if len(names) == 1 or name.endswith(endpoint.name)), "")


def of_role(settings: RoleSettings, address: str) -> list[Probe]:
    """The probes of a role on the host with this address. sshd has none, because each login asks it."""
    endpoints = settings.exposes()
    probes = []
    for endpoint in endpoints:
        if endpoint.transport != "tcp" or endpoint.leader_only or settings.group == "base":
            continue
        is_worker = (settings.group, endpoint.name) == _WORKER
        request = "" if is_worker else request_for(type(settings), endpoint, endpoints)
        needs_text = bool(request and (settings.probe or endpoint.scrape)) and endpoint.protocol != "tls"
        service = service_of(settings.services, endpoint)
        probes.append(Probe("127.0.0.1" if endpoint.loopback else address, endpoint.port, request, needs_text, service))
    return probes


def has_own_judge(cls: type[RoleSettings]) -> bool:
    """Whether a role takes some answers for a problem."""
    return cls.judge_probe is not RoleSettings.judge_probe
