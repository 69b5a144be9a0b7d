"""A cluster of the last release moves from Debian 12 to 13 while phones send, and then gets a new key for its backups.

In between, a server of each release boots with late disks and a late link.

The tests type the commands of the manual, and depend on their order.
"""

import json
import shlex
from collections.abc import Iterator, Sequence
from contextlib import ExitStack

import pytest
import yaml

from primetime.rolespec.settings import data_dirs
from roles.collector.settings import Collector
from tests.support.docs.documented import block_with, texts
from tests.support.first_show.steps import SHOW, editing
from tests.support.hosts.ageing_servers import EDGE, NAME, RACKS, STORE, Cluster, bare_servers
from tests.support.hosts.late_hardware import LateHardware
from tests.support.hosts.lost_tables import empty_tables_command
from tests.support.viewers import viewer
from tests.support.waiting import CLUSTER_S, LostEvent, wait_for

pytestmark = [pytest.mark.release, pytest.mark.needs("history"), pytest.mark.random_order(disabled=True)]

PAGE = "docs/run/debian.md"
SPOOL = Collector().spool_path
FORGOTTEN = viewer(3)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with bare_servers(tmp_path_factory.mktemp("t")) as made:
        made.create()
        yield made


def type_block(cluster: Cluster, part: str) -> str:
    return "".join(map(cluster.operator.run, block_with(PAGE, part)))


def type_as_root(cluster: Cluster, lines: Sequence[str]) -> None:
    """Type these at the console of the store's server, and answer each question with Enter."""
    cluster.console(STORE, "yes '' | sh -ec " + shlex.quote("\n".join(lines)))


def stored(cluster: Cluster) -> dict[str, str]:
    """The viewer of each id in HBase."""
    lines = cluster.operator.run(f"primetime events {SHOW}", code=None).splitlines()
    return {event["id"]: event["user"] for event in (json.loads(line) for line in lines if line.startswith("{"))}


def ask_warehouse(cluster: Cluster, query: str) -> list[str]:
    psql = "cd /; runuser -u postgres -- psql -At -h /run/primetime-warehouse -d warehouse -c"
    return cluster.console(STORE, f"{psql} {shlex.quote(query)}").split()


def wait_until_stored(cluster: Cluster) -> None:
    def is_complete() -> bool:
        copied = ask_warehouse(cluster, "SELECT id FROM events")
        return cluster.sent.keys() <= set(copied) and cluster.sent.items() <= stored(cluster).items()

    wait_for(is_complete, "every acknowledged id is in HBase and in the warehouse", 2 * CLUSTER_S, LostEvent)


def assert_stays_out_until_converged(cluster: Cluster, node: str, reason: str) -> None:
    *_, converge, end, verify = block_with(PAGE, f"converge --node {node}")
    assert reason in cluster.operator.run(end, code=3)
    assert not cluster.post(node)
    cluster.operator.run(converge)
    assert not cluster.post(node)
    cluster.operator.run(end)
    assert cluster.post(node)
    cluster.operator.run(verify)


def test_a_new_image_names_the_servers_that_are_behind_and_keeps_their_packages(cluster: Cluster) -> None:
    with cluster.sending():
        type_block(cluster, "primetime backup")
        with editing(cluster.operator) as topology:
            topology |= yaml.safe_load(texts(PAGE, "yaml")[0])
        assert f"behind image trixie: {STORE}, {EDGE} with Debian 12" in type_block(cluster, "primetime plan")
        assert cluster.operator.json("primetime converge")["changes"] == []


def test_a_server_is_upgraded_in_place(cluster: Cluster) -> None:
    *upgrade, reboot = block_with(PAGE, "full-upgrade")
    started = f"primetime ssh {STORE} -q -- systemctl show --property=UserspaceTimestampMonotonic"
    with cluster.sending():
        type_block(cluster, f"maintain {STORE} --for")
        type_as_root(cluster, upgrade)
        before = cluster.operator.run(started).split()[-1]
        cluster.console(STORE, f"systemd-run --quiet --on-active=1 --timer-property=AccuracySec=1 {reboot}")

        def is_back() -> bool:
            now = cluster.operator.run(started, code=None)
            return "Monotonic=" in now and before not in now

        wait_for(is_back, "the reboot", CLUSTER_S)


def test_the_upgraded_server_gets_work_only_after_a_converge_and_the_mixed_cluster_passes(cluster: Cluster) -> None:
    with cluster.sending():
        assert_stays_out_until_converged(cluster, STORE, "it runs Debian 13, but was converged for Debian 12")
        assert cluster.operator.json("primetime status")["behind"] == [EDGE]
        assert cluster.operator.json("primetime converge")["changes"] == []
    wait_until_stored(cluster)


def test_servers_with_late_disks_and_a_late_link_recover_by_themselves_and_lose_nothing(cluster: Cluster) -> None:
    folders = [SPOOL, *data_dirs(["zookeeper", "hdfs_datanode", "redis", "warehouse"])]

    def have_outlasted_the_default_limit() -> bool:
        restarts = cluster.console(STORE, "systemctl show -P NRestarts primetime-redis primetime-warehouse")
        return min(map(int, restarts.split())) > 5

    def status() -> str:
        return cluster.operator.run("primetime status", code=None)

    with ExitStack() as stack, cluster.sending():
        store = LateHardware(cluster.company, RACKS[STORE], folders, stack)
        edge = LateHardware(cluster.company, RACKS[EDGE], [SPOOL], stack)
        store.reboot_without()
        assert cluster.post(EDGE)  # so its disk has events that are not stored
        edge.reboot_without()
        edge.connect()
        assert cluster.console(STORE, f"find {' '.join(folders)} -mindepth 1") == ""
        store.attach_disks()
        wait_for(have_outlasted_the_default_limit, "services start again and again without an address", CLUSTER_S)
        store.connect()
        waiting = f"{EDGE}: primetime-collector is waiting for the disk /run/disk0 at {SPOOL}"
        wait_for(lambda: waiting in status(), "status names the disk", CLUSTER_S)
        assert not cluster.post(EDGE)
        edge.attach_disks()
        wait_for(lambda: all(map(cluster.post, RACKS)), "both collectors accept events", CLUSTER_S)
    wait_until_stored(cluster)
    cluster.operator.run("primetime ledger --every-id")


def test_votes_below_a_mounted_copy_of_the_spool_fail_the_ledger_until_they_are_shipped(cluster: Cluster) -> None:
    cluster.console(EDGE, "systemctl stop primetime-shipper")
    assert cluster.post(EDGE)
    cluster.console(EDGE, f"until cp -a {SPOOL} /srv/copy; do rm -r /srv/copy; done")  # a segment may be renamed
    assert cluster.post(EDGE)
    cluster.console(EDGE, f"mount --bind /srv/copy {SPOOL}; systemctl start primetime-shipper")
    assert not cluster.post(EDGE)
    assert "a mount hides segments" in cluster.operator.run("primetime ledger", code=3)
    cluster.console(EDGE, "\n".join(block_with("docs/repair/disks.md", "unshare")))
    wait_for(lambda: cluster.post(EDGE), "the collector accepts events")
    wait_until_stored(cluster)
    cluster.operator.run("primetime ledger reconcile --apply", "primetime ledger")


def test_the_warehouse_moves_to_the_new_postgresql(cluster: Cluster) -> None:
    assert ask_warehouse(cluster, "SHOW server_version")[0].startswith("15.")
    with cluster.sending():
        for part in ("pg_upgrade", "rm -r"):
            type_as_root(cluster, block_with(PAGE, part))
    assert ask_warehouse(cluster, "SHOW server_version")[0].startswith("17.")


def test_a_server_is_reinstalled(cluster: Cluster) -> None:
    with cluster.sending():
        type_block(cluster, f"maintain {EDGE} --for")
        cluster.company.reinstall(RACKS[EDGE], "trixie")
        cluster.operator.run(block_with(PAGE, f"converge --node {EDGE}")[0])
        assert_stays_out_until_converged(cluster, EDGE, "it has no roles yet")


def test_all_servers_have_debian_13_and_no_event_is_missing(cluster: Cluster) -> None:
    wait_until_stored(cluster)
    assert "behind image" not in type_block(cluster, "primetime ledger")
    assert {cluster.console(node, "cut -d. -f1 /etc/debian_version") for node in RACKS} == {"13"}


def test_a_viewer_stays_forgotten_when_a_backup_with_the_replaced_key_is_restored(cluster: Cluster) -> None:
    operator, before = cluster.operator, stored(cluster)
    others = {key: user for key, user in before.items() if user != FORGOTTEN}
    backup = operator.json("primetime backup")["name"]
    operator.run(*block_with("docs/data/backup.md", "backup key --new"))
    cluster.console(STORE, "systemctl start primetime-backup")  # as its timer does, with the new Python and key
    operator.run(f"primetime forget {shlex.quote(FORGOTTEN)} --yes")
    operator.run(empty_tables_command(f"inventories/{NAME}.yml", "events"))
    assert stored(cluster) == {}
    assert operator.json(f"primetime restore --at {backup}")["erased"] == len(before) - len(others) > 0
    assert stored(cluster) == others


def test_the_servers_are_given_back_with_the_packages_that_the_upgrade_has_added(cluster: Cluster) -> None:
    with editing(cluster.operator) as topology:
        del topology["protect_data"]
    cluster.operator.run("primetime up --yes", "primetime down --purge --yes")
    installed = {line.split()[0] for line in cluster.company.state(RACKS[STORE]) if line.endswith(" ii ")}
    assert "systemd-cryptsetup" in installed  # a server with encrypted disks does not boot without it
    assert installed.isdisjoint({"nginx", "openjdk-21-jre-headless", "postgresql-17", "redis-tools"})
