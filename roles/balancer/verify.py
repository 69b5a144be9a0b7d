"""Checks of the balancer, beyond running and listening."""

import re
import urllib.error

from primetime.core import http_client
from primetime.core.waiting import scale_by_load
from primetime.inventory import phones
from primetime.topology import load
from primetime.verify import LiveNode, server_owner
from primetime.verify.host import Host
from primetime.verify.readiness import awaited
from roles.balancer.settings import Balancer

GROUP = "balancer"
CONFIG = "/etc/primetime/balancer/haproxy.cfg"
_STATE = re.compile(r'haproxy_server_status\{proxy="(collectors\w*)",server="([^"]+)",state="UP"\} ([01])')


def _get(node: LiveNode, port: int, path: str) -> str:
    with http_client.urlopen(f"http://{node.address}:{port}{path}", timeout=scale_by_load(10)) as answer:
        return str(answer.read().decode())


@awaited
def test_forwards_to_a_collector(node: LiveNode) -> None:
    if "collector" not in node.settings(Balancer).passes_to:
        return
    assert _get(node, node.settings(Balancer).port, "/ready") == "ready\n"


@awaited
def test_forwards_to_the_app(node: LiveNode) -> None:
    """The app itself reports whether a release is active."""
    if "app" not in node.settings(Balancer).passes_to:
        return
    try:
        body = _get(node, node.settings(Balancer).app_port, "/ready")
    except urllib.error.HTTPError as error:
        body = error.read().decode()
    assert body in ("ready\n", "no release answers\n", "nothing was deployed yet\n"), f"it answers {body!r}"


@awaited
def test_every_collector_is_a_healthy_backend(node: LiveNode) -> None:
    samples = _STATE.findall(_get(node, node.settings(Balancer).metrics_port, "/metrics"))
    settings = node.settings(Balancer)
    backends = ["collectors", "collectors_https"] if settings.certificate else ["collectors"]
    backends = backends if "collector" in settings.passes_to else []
    wanted = {(backend, peer.name): "1" for backend in backends for peer in node.serving_peers("collector")}
    states = {(backend, name): state for backend, name, state in samples}  # a team may have added backends
    assert {server: states.get(server) for server in wanted} == wanted


@awaited
def test_forwards_https_to_a_collector(node: LiveNode) -> None:
    trust = phones.trust(load(node.data["topology"]))
    if trust is None or "collector" not in node.settings(Balancer).passes_to:
        return
    url = f"https://{node.address}:{node.settings(Balancer).https_port}/ready"
    with http_client.urlopen(url, timeout=scale_by_load(10), context=trust.context()) as answer:
        assert answer.read() == b"ready\n"


def test_the_configuration_is_valid(host: Host) -> None:
    """HAProxy must be able to return to its working folder, and root's home is closed to its user."""
    assert host.run(f"cd / && runuser -u balancer -- haproxy -c -q -f {CONFIG}").rc == 0


def test_runs_as_its_own_user(host: Host) -> None:
    pid = host.check_output("systemctl show -P MainPID primetime-balancer")
    assert set(host.check_output("ps -o user= -p %s --ppid %s", pid, pid).split()) == {"balancer"}


def test_the_distribution_s_haproxy_service_is_disabled(host: Host, node: LiveNode) -> None:
    server_owner.require_stopped(host, node, "haproxy", is_masked=True)
