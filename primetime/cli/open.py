"""`open`: forwards a service of the cluster to its caller through ssh, and prints its address."""

import argparse
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import partial

from primetime.cli import add_topology
from primetime.core import notices, ssh
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.hosts.own_port import LOOPBACK, OwnPort
from primetime.core.terminal.console import Console
from primetime.inventory.clients.answering import using
from primetime.inventory.live import live
from primetime.inventory.model import HostsDown, Inventory
from primetime.maintenance.handover import is_active_master
from primetime.rolespec.dependencies import label
from primetime.topology import NodeSpec, load

SCHEMES = {"http": "http", "tls": "https"}  # by an endpoint's protocol
# Service → its inventory group, its endpoint, and its URL on this machine.
SERVICES = {
    "prometheus": ("monitoring", "prometheus", "http://{}/"),
    "alertmanager": ("monitoring", "alertmanager", "http://{}/"),
    "hbase": ("hbase_master", "http", "http://{}/jmx"),
    "postgresql": ("warehouse", "postgresql", "postgresql://reader@{}/warehouse"),
    "nagios": ("nagios", "https", "https://{}/"),
    "jenkins": ("jenkins", "https", "https://{}/"),
}
# For people, where the URL above is for programs: the page, and what that URL is.
PAGES = {
    "hbase": ("http://{}/master-status", "metrics"),
    "prometheus": ("http://{}/consoles/index.html", "queries and API"),
}


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    what = parser.add_mutually_exclusive_group(required=True)
    what.add_argument("service", nargs="?", choices=SERVICES, help="the service to forward")
    what.add_argument(
        "--endpoint", metavar="ROLE:NAME", help="any other port that `status -v` lists, for example grafana:http"
    )
    parser.add_argument(
        "--node",
        help="the host, if several run the service (default: the first that answers, or HBase's active master)",
    )
    parser.add_argument("--port", type=int, default=0, help="the port on this machine (default: a free one)")


def run(arguments: argparse.Namespace, console: Console) -> int:
    service = arguments.service or arguments.endpoint
    with _listen(arguments.port) as own_port:
        inventory = live(load(arguments.topology))
        group, endpoint, url = SERVICES.get(arguments.service) or _find_endpoint(inventory, arguments.endpoint)
        inventory = using(inventory, group)
        node = _choose_node(inventory, group, service, arguments.node)
        [own_port.target] = inventory.endpoints_on([node], group, endpoint)
        listen = f"{LOOPBACK}:{own_port.port}"
        page, purpose = PAGES.get(service, (url, ""))
        url = url.format(listen)
        page = page.format(listen)
        try:
            config = inventory.located[node.name].ssh_config
            login = ssh.log_in(config, node.name)
            with _keeping_busy(config, node.name) as session, suppress(KeyboardInterrupt):
                console.print(f"{service} of {node.name}: {page} (until Ctrl-C)")
                if page != url:
                    console.print(f"its {purpose}: {url}")
                console.result({"service": service, "node": node.name, "url": url, "page": page})
                while session.poll() is None:
                    own_port.handle_request()
                raise ConnectionError(login.last_message())
        except ConnectionError as error:
            hint = f"check {inventory.topology.command('status')}"
            raise PrimetimeError(f"ssh to {node.name}: {error}", hint=hint) from None
    return 0


@contextmanager
def _keeping_busy(config: str, node: str) -> Iterator[subprocess.Popen[bytes]]:
    """A session that lasts until the host is lost. Without one, the login would be idle, and end."""
    command = ssh.plain_command(config, node, "cat")
    quiet = subprocess.DEVNULL
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=quiet, stderr=quiet, process_group=0) as session:
        try:
            yield session
        finally:
            session.kill()


def _find_endpoint(inventory: Inventory, wanted: str) -> tuple[str, str, str]:
    """Like a row of SERVICES, for ROLE:NAME."""
    found = {}
    for node in inventory.topology.nodes:
        for group, endpoint in inventory.endpoints(node, inventory.settings(node)):
            if endpoint.transport == "tcp" and not endpoint.loopback:
                url = f"{SCHEMES.get(endpoint.protocol, 'tcp')}://{{}}/"
                found[f"{label(group)}:{endpoint.name}"] = group, endpoint.name, url
    if wanted not in found:
        raise UsageError(f"{inventory.topology.name} has no endpoint {wanted}", hint=f"choose from {', '.join(found)}")
    return found[wanted]


def _choose_node(inventory: Inventory, group: str, service: str, name: str | None) -> NodeSpec:
    nodes = {node.name: node for node in inventory.topology.in_group(group)}
    name = name or _default_node(inventory, group)
    if name not in nodes:
        inventory.running(group)  # UsageError if no host has it
        raise UsageError(f"{name} does not run {service}", hint=f"choose from {', '.join(nodes)}")
    if down := inventory.down_among([nodes[name]]):
        raise HostsDown(inventory.topology, down)
    return nodes[name]


def _default_node(inventory: Inventory, group: str) -> str:
    """The first host that answers. A standby master of HBase has nothing to show, so the active one comes before it."""
    first, *others = inventory.running(group)
    return next((node for node in others if group == "hbase_master" and is_active_master(inventory, node)), first).name


def _listen(port: int) -> OwnPort:
    """Listen on `port`, or on any free port for 0. Raises UsageError if it cannot be used."""
    try:
        own_port = OwnPort(port, partial(notices.send, "refused a connection from another account of this machine"))
    except (OSError, OverflowError) as error:
        raise UsageError(f"--port {port}: {error}", hint="choose another port, or leave the option out") from None
    own_port.timeout = 0.2  # of each wait for a connection
    return own_port
