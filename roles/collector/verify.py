"""Checks of the collector, beyond running and listening. None of them writes an event."""

from datetime import UTC, datetime

from primetime.core import http_client
from primetime.core.event import ULID
from primetime.core.waiting import scale_by_load, wait_for
from primetime.inventory import phones
from primetime.shows.rehearsal.show_names import CHECK
from primetime.topology import load
from primetime.topology.shows import series
from primetime.verify import LiveNode, server_owner
from primetime.verify.host import Host
from primetime.verify.prometheus_text import samples
from primetime.verify.readiness import awaited
from roles.collector.settings import Collector

GROUP = "collector"


def _request(node: LiveNode, method: str, path: str, body: str | None = None, show: str = "") -> tuple[int, str]:
    connection = http_client.Connection(node.address, node.settings(Collector).port, timeout=scale_by_load(10))
    try:
        connection.request(
            method, path, body, phones.headers(load(node.data["topology"]), show or node.data["shows"][0])
        )
        response = connection.getresponse()
        return response.status, response.read().decode()
    finally:
        connection.close()


def _main_pid(host: Host) -> str:
    return str(host.check_output("systemctl show -P MainPID primetime-collector"))


def test_is_live(node: LiveNode) -> None:
    assert _request(node, "GET", "/live") == (200, "live\n")


@awaited
def test_is_ready_for_traffic(node: LiveNode) -> None:
    assert _request(node, "GET", "/ready") == (200, "ready\n")


def test_is_ready_for_https_traffic(node: LiveNode) -> None:
    """With the declared certificate, which has not expired."""
    settings, trust = node.settings(Collector), phones.trust(load(node.data["topology"]))
    if trust is None:
        return
    connection = http_client.Connection(
        node.address, settings.https_port, timeout=scale_by_load(10), context=trust.context()
    )
    try:
        connection.request("GET", "/ready")
        assert connection.getresponse().status == 200
    finally:
        connection.close()


def test_rejects_an_invalid_batch_with_the_reason(node: LiveNode) -> None:
    assert _request(node, "POST", "/events", CHECK + "}]") == (400, "event 0 has no show (byte 46 of the body)\n")


def test_accepts_declared_shows_only(node: LiveNode) -> None:
    event = CHECK + ',"show":"%s"}]'
    status, text = _request(node, "POST", "/events", event % "not-declared")
    assert (status, text.split(" (")[0]) == (400, "event 0 has a show that is not declared")
    topology = load(node.data["topology"])
    upcoming = (series.next_broadcast(topology, name, datetime.now(UTC)) for name in series.calendars(topology))
    dated = [broadcast.name for broadcast in upcoming if broadcast]
    for show in [*node.data["shows"], *dated]:  # rejected only after the check of the show, so nothing is stored
        status, text = _request(node, "POST", "/events", (event % show).replace("}]", ',"pos_ms":0}]'), show)
        assert (status, text.split(" (")[0]) == (400, "event 0 has id, show or pos_ms twice"), f"{show}: {text}"


def _metrics(node: LiveNode) -> dict[str, float]:
    return samples(node.address, node.settings(Collector).metrics_port)


def test_metrics_count_its_responses(node: LiveNode) -> None:
    metric = 'primetime_collector_requests_total{route="other",code="404"}'
    before = _metrics(node).get(metric, 0)
    assert _request(node, "GET", "/verify")[0] == 404
    assert wait_for(lambda: _metrics(node).get(metric, 0) > before, 10)


def test_metrics_report_the_spool(node: LiveNode) -> None:
    metric = "primetime_collector_spool_looked_timestamp_seconds"
    before = _metrics(node).get(metric, 0)
    assert wait_for(lambda: _metrics(node).get(metric, 0) > before, 10)


def test_the_configuration_is_valid(host: Host) -> None:
    """With a login's limit of open files, nginx would log a false warning. The test opens the ports too."""
    bind = "--inh-caps=+net_bind_service --ambient-caps=+net_bind_service"
    as_collector = f"setpriv --reuid=collector --regid=collector --init-groups {bind}"
    command = "ulimit -n $(ulimit -Hn); nginx -t -e stderr -c /etc/primetime/collector/nginx.conf"
    assert host.run(f"{as_collector} sh -c %s", command).rc == 0


@awaited
def test_has_the_declared_number_of_workers(host: Host, node: LiveNode) -> None:
    declared = node.settings(Collector).workers or int(host.check_output("nproc"))
    assert int(host.check_output("pgrep -c -P %s", _main_pid(host))) == declared


def test_runs_as_its_own_user(host: Host) -> None:
    pid = _main_pid(host)
    assert set(host.check_output("ps -o user= -p %s --ppid %s", pid, pid).split()) == {"collector"}


def test_has_priority_over_the_shipper(host: Host, node: LiveNode) -> None:
    assert int(host.check_output("ps -o ni= -p %s", _main_pid(host))) == node.settings(Collector).nice


def test_workers_can_open_a_file_for_each_connection(host: Host, node: LiveNode) -> None:
    limits = host.file(f"/proc/{_main_pid(host)}/limits").content_string
    (effective,) = (line.split()[3] for line in limits.splitlines() if line.startswith("Max open files"))
    assert int(effective) > node.settings(Collector).worker_connections


def test_the_spool_has_the_right_owner_and_mode(host: Host, node: LiveNode) -> None:
    spool = host.file(node.settings(Collector).spool_path)
    assert (spool.user, spool.group, oct(spool.mode)) == ("collector", "primetime-spool", "0o2770")


def test_the_spool_is_on_its_declared_volume(host: Host, node: LiveNode) -> None:
    spool = node.settings(Collector).spool_path
    mounted = host.run("findmnt -n -o FSTYPE %s", spool).stdout.strip()
    if node.data["spool_volume"]:
        assert mounted == "ext4"
    elif mounted:
        unit = host.run("systemctl show --value --property=FragmentPath %s", spool).stdout.strip()
        assert unit, f"no service would wait for {spool}: add it to /etc/fstab, and run systemctl daemon-reload"


@awaited
def test_the_spool_has_a_ulid(host: Host, node: LiveNode) -> None:
    read = host.run("cat %s", f"{node.settings(Collector).spool_path}/spool.ulid")  # host.file takes 4 round trips
    assert ULID.fullmatch(read.stdout.removesuffix("\n")), read.stderr or f"it is {read.stdout!r}"


def test_the_distribution_s_nginx_service_is_disabled(host: Host, node: LiveNode) -> None:
    server_owner.require_stopped(host, node, "nginx", is_masked=True)


def test_the_web_server_cannot_connect_to_the_store(host: Host, node: LiveNode) -> None:
    """HBase has no login, so a flaw in the public web server could otherwise delete all events."""
    connect = "runuser -u collector -- timeout 5 bash -c ': <>/dev/tcp/$0/$1' %s %s"
    reachable = [
        f"{flow['name']} at {flow['address']}:{flow['port']}"
        for flow in (*node.data["flows_in"], *node.data["flows_out"])
        if flow["users"] and host.run(connect, flow["address"], str(flow["port"])).rc == 0
    ]
    assert not reachable, f"the user collector can connect to {', '.join(reachable)}"
