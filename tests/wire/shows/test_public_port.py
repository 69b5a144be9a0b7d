"""`show ready`, its timer and `rehearse` take the phones' way through a team's own load balancer."""

import contextlib
import select
import socket
import socketserver
import threading
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest

from bench.ports import free_port
from primetime.certificates import own_authority, pem
from primetime.certificates.trust import Trust
from primetime.core.errors import PrimetimeError
from primetime.data.storage.hbase import Hbase
from primetime.inventory import phones
from primetime.maintenance.notifications import Alertmanager
from primetime.shows.ready import entrance, from_outside, scheduled
from primetime.shows.ready.declared import Occasion, broadcast_of, declared_by
from primetime.shows.ready.result import FAILED, PASSED, TITLES, run_checks, skipped
from primetime.shows.rehearsal import destination, probe, worker_pool
from primetime.shows.rehearsal.ids import new_run
from primetime.shows.rehearsal.plan import Burst, Plan
from primetime.topology import parse
from tests.support.ready_cluster import DeletingGateway
from tests.support.rehearsal.whole_path import shipper
from tests.support.servers.collector_server import SHOW, collector
from tests.support.show_verdicts import TOPOLOGY

NAME = "localhost"


class SharedBalancer(socketserver.BaseRequestHandler):
    """Passes on only TLS connections that ask for the name, like a balancer that serves several sites on one port."""

    def handle(self):
        hello = self.request.recv(65536)
        with contextlib.suppress(OSError), socket.create_connection(self.server.backend) as backend:
            backend.sendall(hello)
            while NAME.encode() in hello:
                source = select.select([self.request, backend], [], [])[0][0]
                if not (data := source.recv(65536)):
                    return
                (backend if source is self.request else self.request).sendall(data)


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    folder, gateway = tmp_path_factory.mktemp("site"), DeletingGateway()
    gateway.start()
    text = own_authority.authority(folder / "authority").issue([NAME], 90)
    with (
        collector(certificate="given", https_port=free_port()) as server,
        shipper(folder, server.spool, gateway),
        socketserver.ThreadingTCPServer(("127.0.0.1", 0), SharedBalancer) as balancer,
        pytest.MonkeyPatch.context() as patch,
    ):
        (server.root / "tls" / "certificate.pem").write_text(text)
        server.stop()
        server.start()
        balancer.daemon_threads, balancer.backend = True, ("127.0.0.1", server.settings.https_port)
        threading.Thread(target=balancer.serve_forever, daemon=True).start()
        trust = Trust(pem.read(text).leaf, pinned=True)
        patch.setattr(phones, "trust", lambda _: trust)
        patch.setattr(phones, "way_in", lambda *_, **__: ([balancer.backend], trust))
        patch.setattr(probe, "shipper_problems", lambda _: [])
        patch.setattr(probe, "RETRY_S", 0.02)
        patch.setattr(entrance, "EVENTS", 2)
        for module in (from_outside, from_outside.services, destination):
            patch.setattr(module, "hbase_of", lambda *_: Hbase("127.0.0.1", gateway.port))
        for module in (entrance, destination):
            patch.setattr(module, "ACCEPTED_WITHIN_S", 0)
        yield SimpleNamespace(
            folder=folder, server=server, gateway=gateway, own=balancer.backend, port=balancer.server_address[1]
        )
        balancer.shutdown()


def cluster(public_port):
    settings = f"collector_certificate: given, collector_names: [{NAME}], collector_public_port: {public_port}, "
    now = datetime.now(UTC)
    text = TOPOLOGY.format(show=SHOW, start=now + timedelta(hours=1)).replace("settings: {", "settings: {" + settings)
    topology = parse(text, "own.yml")
    occasion = Occasion(declared_by(topology), broadcast_of(topology, SHOW, now), now, topology.command)
    return SimpleNamespace(topology=topology, occasion=occasion, located={})


def command(site, public_port):
    hosts = cluster(public_port)
    run = from_outside._Run(hosts.topology, hosts.occasion, len, 60, SHOW)
    run._inventory_or_error = hosts
    way = {name: check for name, check in run.checks().items() if name in ("dns", "certificate", "burst")}
    return {line.check: line for line in run_checks(dict.fromkeys(TITLES, skipped("")) | way, "", len)}


def timer(site, public_port, **more):
    occasion, absent = cluster(public_port).occasion, ("127.0.0.1", free_port())
    gateways = [("127.0.0.1", site.gateway.port)]
    config = scheduled.Config(occasion.declared, 3600, False, absent, absent, gateways, [site.own], [], **more)
    alertmanager = Alertmanager("own", absent, occasion.declared.routes, occasion.command)
    result = scheduled._check(config, site.folder, occasion, alertmanager)
    lines = {line.check: line for line in result.lines}
    assert lines["burst"].text in scheduled._alerts(result, occasion.broadcast, alertmanager)[0]["annotations"]["says"]
    return lines


@pytest.mark.parametrize("run", [command, timer])
def test_the_public_port_decides_while_the_collector_is_healthy(site, run):
    for port, state in ((site.port, PASSED), (free_port(), FAILED)):
        lines = run(site, port)
        for line in (lines["certificate"], lines["burst"]):
            assert line.state == state and f"{NAME}:{port}" in line.detail, line
        assert "warning" not in lines["burst"].detail


def test_without_the_setting_the_collectors_port_passes_with_a_warning(site):
    burst = command(site, 0)["burst"]
    assert burst.state == PASSED and f"warning: only port {site.own[1]} was tried" in burst.detail
    assert "collector_public_port" in burst.next_step


@pytest.mark.parametrize("run", [command, timer])
def test_a_served_chain_without_a_known_root_gets_a_warning(site, run, monkeypatch):
    line = run(site, site.port)["certificate"]
    assert line.state == PASSED and "warning: the chain leads to no known root" in line.detail and line.next_step
    (root := site.folder / "root.pem").write_text(own_authority.authority(site.folder / "authority").pem)
    monkeypatch.setenv("SSL_CERT_FILE", str(root))
    assert "warning" not in run(site, site.port)["certificate"].detail


def test_the_timer_can_bypass_a_balancer_that_it_cannot_reach(site):
    burst = timer(site, free_port(), is_direct=True)["burst"]
    assert burst.state == PASSED and "{}:{}".format(*site.own) in burst.detail


def choose(port, wait_s=60, direct=False):
    plan, printed = Plan(show=SHOW, updates=20, seconds=0.1, batch=10, connections=2, stored_deadline_s=wait_s), []
    reporter = SimpleNamespace(print=printed.append, progress=len)
    return plan, printed, *destination.choose(cluster(port), plan, reporter, plain=False, direct=direct)


def test_a_rehearsal_goes_through_the_public_name_and_says_so(site):
    plan, printed, addresses, trust = choose(site.port)
    assert (printed, addresses) == ([f"sending to https://{NAME}:{site.port}"], [(NAME, site.port)])
    before = len(site.server.stored())
    worker_pool.send(Burst(new_run(1), plan), phones.resolve(addresses), len, trust)
    assert len(site.server.stored()) == before + plan.updates
    assert choose(free_port(), direct=True)[2] == [site.own]


def test_a_rehearsal_is_refused_if_the_name_leads_nowhere_or_to_another_cluster(site, monkeypatch):
    with pytest.raises(PrimetimeError, match=r"no burst was sent: .* before a collector"):
        choose(free_port())
    (other := DeletingGateway()).start()
    monkeypatch.setattr(destination, "hbase_of", lambda *_: Hbase("127.0.0.1", other.port))
    with pytest.raises(PrimetimeError, match=r"no burst was sent: .* leads to this cluster"):
        choose(site.port, wait_s=0.1)
