"""The firewall's rules for places outside the cluster: apt's sources, alert receivers, and other declared services."""

import re
import shlex
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from ipaddress import IPv4Address
from typing import Any
from urllib.parse import urlsplit

from primetime.core.paths import program_beside
from primetime.inventory import phones
from primetime.inventory.firewall import ANY
from primetime.rolespec.incidents import PUBLIC
from primetime.rolespec.settings import from_data, value
from primetime.topology import app_entrance, load
from primetime.topology.app import App
from primetime.topology.secrets.value import Value
from roles.monitoring.settings import Monitoring

APT_URLS = shlex.join(["sh", "-c", program_beside(__file__, "apt_urls.sh")])
_PORTS = {"http": 80, "https": 443, "ssh": 22, "git": 9418}
_USERS_OF_AWS = ("backup", "stream", "shipper_kinesis", "collector_renewer")
_ANY_HTTPS = "https://service"


def declared_urls(
    groups: Collection[str], data: Any, secret: Callable[[str], Value], aws_endpoints: Mapping[str, str]
) -> Iterator[str]:
    """The places that the roles of a host connect to. A setting that is not used gives an empty one."""
    yield value("base", "proxy", data)  # on every host, since an app or a team's role may use it too
    if "monitoring" in groups:
        yield from _receivers(from_data(Monitoring, data), secret)
        yield from (probe["targets"][0] for probe in data.get("probes", ()) if probe["labels"].get("group") == PUBLIC)
    if "monitoring_ready" in groups:
        topology = load(data.get("topology"))
        yield from (f"tcp://{name}:{port}" for name, port in phones.public_addresses(topology))
        yield phones.acme_directory(topology)
        yield from app_entrance.origins(topology).values()
    if "collector_renewer" in groups:
        yield value("collector", "acme_directory", data)
    if "jenkins" in groups:
        yield from (value("jenkins", name, data) for name in ("repository", "plugins_from", "jobs_from"))
    if "logs_archive" in groups:
        to, endpoint = (value("logs_archive", name, data) for name in ("to", "endpoint"))
        if to.startswith("s3:"):
            yield from [endpoint] if endpoint else aws_endpoints.values() or [_ANY_HTTPS]
        elif urlsplit(to).hostname:  # another cluster's HDFS
            yield from (to, f"tcp://datanodes:{value('hdfs_datanode', 'data_port', {})}")
    if "backup" in groups:
        yield from (place["endpoint"] or _ANY_HTTPS for place in value("backup", "earlier", data))
    if "backup" in groups and (endpoint := value("backup", "endpoint", data)):
        yield from (endpoint, _ANY_HTTPS)  # on EC2, it also reads the history
        groups = set(groups) - {"backup"}
    if any(group in groups for group in _USERS_OF_AWS):
        yield from aws_endpoints.values() or [_ANY_HTTPS]


def _receivers(settings: Monitoring, secret: Callable[[str], Value]) -> Iterator[str]:
    yield from (settings.webhook, settings.remote_write)
    yield from (url for _, url in settings.scrape_urls())
    for name, kind in settings.own_channels.items():
        if kind in ("pagerduty", "opsgenie"):
            yield settings.notify.get(kind, {}).get("url", _ANY_HTTPS)
        else:
            yield secret(f"monitoring_channel_{name}").text.strip()
    for channel in (*settings.channels("page", "ticket", "changes"), *["heartbeat"] * settings.has_heartbeat):
        if channel == "mail":
            yield f"smtp://{settings.notify['mail']['server']}"
        elif channel in ("pagerduty", "opsgenie"):
            yield settings.notify.get(channel, {}).get("url", _ANY_HTTPS)
        else:
            yield secret(f"monitoring_{channel}_url").text.strip()


def app_rules(app: App | None) -> list[tuple[str, int]]:
    """The rules for `reaches`. A name may also lead into the cluster's network, as that of a database in its VPC."""
    services = app.reaches if app else ()
    return [(address or ANY, port) for address, port in rules((f"tcp://{each}" for each in services), ())]


def rules(urls: Iterable[str], open_ports: Collection[int]) -> list[tuple[str, int]]:
    """(address, TCP port) for each URL that needs a rule. A name has no address, because that may change."""
    targets = set()
    for url in urls:
        with suppress(ValueError):  # its own role reports an invalid one
            parts = urlsplit(url)
            name, port = parts.hostname, parts.port or _PORTS.get(parts.scheme)
            if name and port and port not in open_ports and not re.fullmatch(r"localhost|127\.[\d.]+|::1", name):
                targets.add((str(IPv4Address(name)) if re.fullmatch(r"[\d.]+", name) else "", port))
    return sorted(targets)
