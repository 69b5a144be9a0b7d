"""The probe event of `up`, through a real collector and a real shipper into a simulated HBase."""

import argparse
import socket
from collections.abc import Iterator
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from bench.ports import free_port
from primetime.agents.shipper.selector import Selector
from primetime.certificates import own_authority
from primetime.certificates.trust import Trust
from primetime.cli import up
from primetime.core.errors import PrimetimeError
from primetime.core.terminal.console import Console
from primetime.data.storage.counts.encoding import encode
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.spool.segment_stream import Move
from primetime.data.storage.tables import probe as probe_event
from primetime.data.storage.tables.ledger import everything
from primetime.data.storage.warehouse.client import store
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.hosts import health, live
from primetime.providers.ec2.resources.lookup import find
from primetime.shows.ledger.report import Report
from primetime.shows.ledger.segment_status import Account, reconcile_segments
from primetime.shows.ledger.spool_survey import SurveyedSpool
from primetime.shows.rehearsal import probe
from primetime.shows.rehearsal.probe import Entrance, Outdated, Probe, Stopped
from primetime.topology.ec2 import names as ec2_names
from roles.hbase.settings import HbaseThrift
from tests.support import evening
from tests.support.aws.moto_server import Moto
from tests.support.hbase.gateway import GatewayServer
from tests.support.ready_cluster import DeletingGateway
from tests.support.rehearsal.whole_path import shipper, silent
from tests.support.servers.collector_server import Server, collector, compact, event, new_id
from tests.support.servers.postgres_server import PostgresServer
from tests.support.servers.tokens import by_python
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

STORE = "zookeeper, hdfs/namenode, hdfs/datanode, hbase/master, hbase/regionserver, hbase/thrift"


@pytest.fixture(autouse=True)
def short_pauses(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(probe, "RETRY_S", 0.05)


@pytest.fixture
def gateway() -> GatewayServer:
    server = DeletingGateway()
    server.start()
    return server


@pytest.fixture
def server() -> Iterator[Server]:
    with collector() as found:
        yield found


def send(entrance: Entrance, hbase_port: int, within_s: float = 60, shippers: tuple[str, ...] = ()) -> str:
    with closing(Hbase("127.0.0.1", hbase_port)) as hbase:
        return Probe(hbase, lambda: list(shippers), lambda *words: " ".join(words), silent, within_s).send(entrance)


def plain(server: Server) -> Entrance:
    return Entrance("127.0.0.1", server.settings.port)


def test_a_probe_is_read_back_and_counts_for_no_show(server: Server, gateway: GatewayServer, tmp_path: Path) -> None:
    with shipper(tmp_path, server.spool, gateway):
        sent = send(plain(server), gateway.port)
        wait_for(lambda: any(row.read for row in everything(gateway.hbase).values()), "the ledger to advance")
        [(segment, row)] = everything(gateway.hbase).items()
    assert server.stored() == [probe_event.event(sent)]
    assert gateway.events() == []  # deleted after it was read
    assert (row.read, row.probes, row.stored, row.dead, row.read_by_show, row.stored_by_show) == (1, 1, 0, 0, {}, {})
    totals = Report("t", [Account(segment, segment.number, "", row)]).totals()
    assert (totals["read"], totals["stored"]) == (0, 0)
    assert (
        reconcile_segments(
            {segment: replace(row, state="done")}, [SurveyedSpool("c", last={segment.source: 1})]
        ).problems
        == []
    )


def test_live_counts_and_streams_skip_a_probe() -> None:
    vote, sent = compact(event()), probe_event.event(new_id())
    assert encode(Move("1:0", "1:9", [sent, vote]), "s", 60) == encode(Move("1:0", "1:9", [vote]), "s", 60)
    assert Selector().of([sent, vote]) == [vote]


def test_the_warehouse_skips_a_probe() -> None:
    postgres = PostgresServer()
    try:
        postgres.empty()
        with postgres.connect() as connection:
            store(connection, "a-w00", probe_event.event(new_id()) + b"\n" + compact(event()))
            found = [
                connection.execute(f"SELECT count(*) FROM {name}").fetchone() for name in ("events", "shows", "odd")
            ]
        assert found == [(1,), (1,), (0,)]
    finally:
        postgres.remove()


def test_a_probe_passes_required_tokens_over_https(gateway: GatewayServer, tmp_path: Path) -> None:
    with (
        collector(tokens="required", certificate="given", https_port=free_port()) as server,
        shipper(tmp_path, server.spool, gateway),
    ):
        trust = Trust((server.root / "authority" / "certificate.pem").read_text())
        entrance = Entrance("127.0.0.1", server.settings.https_port, trust, by_python("first", "news", "*"))
        assert send(entrance, gateway.port)
        with pytest.raises(Stopped, match=r"stopped at a collector: https://\S+ answered 401 a token is needed"):
            send(replace(entrance, token=""), gateway.port, within_s=0)
        other = Trust(own_authority.authority(tmp_path / "other").pem, pinned=True)
        with pytest.raises(Stopped, match=r"was not sent: https://\S+ has another certificate"):
            send(replace(entrance, trust=other), gateway.port, within_s=0)


def test_a_collector_accepts_nothing_else_under_the_probe_s_name(server: Server) -> None:
    exact = probe_event.event(new_id())
    reordered = compact({"show": "_probe", "id": new_id(), "pos_ms": 0})
    others = [exact.replace(b":0}", b":1}"), exact[:-1] + b',"user":"u"}', exact + b"," + exact, reordered]
    assert server.post(b"[%b]" % exact).status == 204
    for body in others:
        assert "has a show that is not declared" in server.post(b"[%b]" % body).text
    assert server.stored() == [exact]


def test_a_failure_names_where_the_probe_stopped(server: Server, gateway: GatewayServer) -> None:
    with pytest.raises(Stopped, match=r"stopped before a collector: http://127.0.0.1:\d+: .*refused"):
        send(Entrance("127.0.0.1", free_port()), gateway.port, within_s=0)
    with pytest.raises(Stopped, match="acknowledged the probe event, but this machine cannot read HBase"):
        send(plain(server), free_port(), within_s=0)
    with pytest.raises(Stopped, match=r"stopped between the collector's spool and HBase \(c-1: no shipper\): run"):
        send(plain(server), gateway.port, within_s=0, shippers=("c-1: no shipper",))


def test_a_probe_on_its_way_is_not_said_to_have_stopped(server: Server, gateway: GatewayServer) -> None:
    def interrupt(line: str) -> None:
        raise InterruptedError(line)

    with (
        closing(Hbase("127.0.0.1", gateway.port)) as hbase,
        pytest.raises(
            InterruptedError, match=r"^waiting: \S+ acknowledged the probe event, and it is not in HBase yet$"
        ),
    ):
        Probe(hbase, list, lambda *words: " ".join(words), interrupt).send(plain(server))


def test_a_shipper_without_hbase_is_named_with_its_error(server: Server, tmp_path: Path) -> None:
    assert server.post([event()]).status == 204
    status = tmp_path / "run" / "status.json"

    def problems() -> str:
        return " ".join(probe.problems_in(status.read_text())) if status.exists() else ""

    with shipper(tmp_path, server.spool, GatewayServer()):  # never started
        wait_for(lambda: "cannot write to HBase: " in problems(), "the shipper's error")


def test_collectors_that_await_a_converge_are_not_waited_for(server: Server, gateway: GatewayServer) -> None:
    with closing(Hbase("127.0.0.1", gateway.port)) as hbase:
        sender = Probe(hbase, list, lambda *words: " ".join(words), silent, awaits_converge=lambda: True)
        with pytest.raises(Outdated, match=r"still have the earlier configuration \(.*refused\): run converge now"):
            sender.send(Entrance("127.0.0.1", free_port()))
        with pytest.raises(Stopped, match="between the collector's spool and HBase"):
            replace(sender, within_s=0.2).burst(plain(server), 1, 60)


class Cloud:
    """A topology with HBase on moto. Its names and addresses lead only to the loopback ports in `routes`."""

    def __init__(self, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        text = evening.TEXT.replace("203.0.113.7/32", "10.9.0.0/24").replace("count: 2", "count: 1")
        text = text.replace("[redis]", f"[{STORE}]") + "settings: {hdfs_replication: 1}\n"
        monkeypatch.setattr(evening, "TEXT", text)
        self.services, self.topology = evening.create(folder, monkeypatch)
        self.balancer = up_down.addresses(self.services, "evening")["collector"]
        self.routes: dict[tuple[str, int], int] = {}
        self._folder, resolve = folder, socket.getaddrinfo

        def route(host: str, port: int, *more: Any, **named: Any) -> Any:
            if host != "127.0.0.1" and (host, port) not in self.routes:
                raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")
            return resolve("127.0.0.1", self.routes.get((host, port), port), *more, **named)

        monkeypatch.setattr(socket, "getaddrinfo", route)
        monkeypatch.setattr("primetime.workflows.lifecycle.up._awaits_converge", lambda *_: False)  # no host has ssh
        monkeypatch.setattr("primetime.core.connections.socket_path", lambda _: None)  # so `routes` stands in for it

    def report(self, log: str) -> None:
        """Upload what the fixed node's user-data uploads."""
        node = find(self.services, "evening")["node", "cache-1"].id
        for key, text in ((ec2_names.host_key("cache", node), "ssh-ed25519 AAAA"), (ec2_names.log("cache", node), log)):
            (self._folder / "upload").write_text(text)
            self.services.keep("evening", key, self._folder / "upload")

    def up(self, *flags: str) -> int:
        parser = argparse.ArgumentParser()
        up.add(parser)
        return up.run(parser.parse_args(["-t", str(self._folder / "evening.yml"), "--yes", *flags]), Console())


def test_up_succeeds_only_when_its_nodes_have_reported_and_its_probe_is_in_hbase(
    moto: Moto,
    server: Server,
    gateway: GatewayServer,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    cloud = Cloud(tmp_path, monkeypatch)
    with monkeypatch.context() as impatient:
        impatient.setattr(health, "BEFORE_S", 0)
        impatient.setattr(probe, "WITHIN_S", 0)
        assert cloud.up("--no-wait") == 0
        with pytest.raises(PrimetimeError, match=r"node cache-1 \(i-\w+\) has not uploaded its host key"):
            cloud.up()
        cloud.report("launch: CONTINUE\n")
        with pytest.raises(Stopped, match=f"the probe event was not sent: {cloud.balancer} cannot be resolved"):
            cloud.up()
    [node] = [each for each in live.machines(cloud.services, cloud.topology) if each.name == "cache-1"]
    cloud.routes = {(cloud.balancer, 80): server.settings.port, (node.address, HbaseThrift.port): gateway.port}
    with shipper(tmp_path, server.spool, gateway):
        assert cloud.up() == 0
    assert f"a probe event sent to http://{cloud.balancer} was read back from HBase" in capsys.readouterr().out
    assert len(server.stored()) == 1
