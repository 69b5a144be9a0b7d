"""The edits of docs/run/change.md on two small hosts, with a role of the project's own. Each test restores them."""

import json
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import pytest

from primetime.converge.removal import record
from primetime.core import http_client
from primetime.core.paths import REPO
from primetime.drivers.nspawn import cgroup
from tests.support import counter_role
from tests.support.hosts.edited_cluster import Edited
from tests.support.hosts.host_states import differences, states
from tests.support.hosts.outages import CUT_OFF, DESTROYED, STOPPED, driver_of, outage
from tests.support.hosts.predictions import mispredicted
from tests.support.removal import foreign_things
from tests.support.servers.collector_server import SHOW, event

pytestmark = pytest.mark.release

NAME = "test-change"
TOPOLOGY = {
    **{"name": NAME, "provider": "nspawn", "image": "bookworm", "shows": [SHOW], "partial": True},
    "groups": {
        "one": {"roles": ["redis", "counter"], "count": 1, "memory_mb": 384},
        "two": {"roles": ["base"], "count": 1, "memory_mb": 384},
    },
}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Edited]:
    """A project with the role `counter`."""
    project = tmp_path_factory.mktemp("project") / "show"
    subprocess.run([REPO / "bin" / "primetime", "init", project], check=True, capture_output=True)
    counter_role.add(project)
    edited = Edited.of(project / "inventories", TOPOLOGY)
    with edited.converged():
        yield edited


def change(cluster: Edited, **groups: dict[str, Any] | None) -> None:
    """Declare TOPOLOGY with other keys in some groups, or without a group."""
    before: Any = TOPOLOGY["groups"]
    merged = {name: before.get(name, {}) | (groups.get(name) or {}) for name in {**before, **groups}}
    cluster.declare(TOPOLOGY | {"groups": {name: keys for name, keys in merged.items() if groups.get(name, keys)}})


@contextmanager
def changed(cluster: Edited, **groups: dict[str, Any] | None) -> Iterator[None]:
    change(cluster, **groups)
    try:
        yield
    finally:
        change(cluster)
    cluster.run("up")
    cluster.run("converge", "--purge")


def exists(cluster: Edited, node: str, path: str) -> bool:
    return cluster.run("ssh", node, "--", "test", "-e", path, check=False).returncode == 0


def limit_mb(node: str) -> int:
    paths = [path for folder in cgroup.folders(f"primetime/{NAME}/{node}") for path in folder.glob("memory.*")]
    return next(int(path.read_text()) >> 20 for path in paths if path.name in ("memory.max", "memory.limit_in_bytes"))


def test_removed_roles_leave_only_their_data_until_it_is_purged(cluster: Edited) -> None:
    with changed(cluster, one={"roles": ["base"]}):
        assert cluster.json("plan")["roles"] == ["one-1: converge will remove counter, redis"]
        plan = cluster.json("converge", "--dry-run")["plan"]
        [counter] = [step for step in plan if step["operation"] == "Base | Remove the role counter"]
        assert counter["services"] == ["stop primetime-counter", "disable primetime-counter"]
        assert "/opt/primetime/bin/counter: removed" in counter["files"]
        assert mispredicted(cluster, plan) == []
        found = states(cluster)
        assert [line for line in found["one-1"] if "redis" in line or "counter " in line or "/counter" in line] == []
        again = cluster.json("converge")
        assert again["changes"] == []
        assert again["left"] == [{"node": "one-1", "role": "redis", "path": "/var/lib/primetime-redis"}]
        assert exists(cluster, "one-1", "/var/lib/primetime-redis")
        assert cluster.json("converge", "--purge")["left"] == []
        cluster.ssh("one-1", "test ! -e /var/lib/primetime-redis && ! id primetime-counter")


def test_foreign_files_and_mounts_stay_and_are_named(cluster: Edited) -> None:
    shared = "/opt/primetime/bin"  # base keeps this folder, so its other entries are in no removal's way
    folders, data = ("/etc/primetime/redis", shared), ["/var/lib/primetime-redis"]
    with (
        changed(cluster, one={"roles": ["base"]}),
        foreign_things(lambda script: cluster.ssh("one-1", script), folders, data) as planted,
    ):
        named = set()
        for options in ((), ("--purge",)):
            kept = cluster.json("converge", "--dry-run", *options)["kept"]
            assert cluster.json("converge", *options)["kept"] == kept
            named |= {entry["path"] for entry in kept}
        assert named == {path for path in planted if not path.startswith(shared)}
        cluster.ssh("one-1", f'test "$(ls -A {data[0]})" = their-mount')


def test_a_role_that_moves_and_returns_finds_its_data(cluster: Edited) -> None:
    before = states(cluster)
    cluster.ssh("one-1", "touch", "/var/lib/primetime-redis/mark")
    with changed(cluster, one={"roles": ["counter"]}, two={"roles": ["redis"]}):
        assert cluster.run("verify", check=False).returncode == 3
        assert mispredicted(cluster) == []
        cluster.run("verify")
    assert exists(cluster, "one-1", "/var/lib/primetime-redis/mark")
    assert not exists(cluster, "two-1", "/var/lib/primetime-redis")
    assert not differences(states(cluster), before)


def test_a_role_is_removed_from_a_host_that_has_lost_its_record(cluster: Edited) -> None:
    cluster.ssh("one-1", "rm", record.PATH)
    assert cluster.json("verify")["failed"] == []
    with changed(cluster, one={"roles": ["counter"]}):
        assert mispredicted(cluster) == []
        assert [line for line in states(cluster)["one-1"] if "redis" in line] == []
        assert exists(cluster, "one-1", "/var/lib/primetime-redis")


def test_a_role_whose_folder_was_deleted_is_removed(cluster: Edited) -> None:
    project = cluster.topology.parents[1]
    for name in ("roles", "deploy.py"):
        (project / name).rename(project / f"{name}.away")
    with changed(cluster, one={"roles": ["redis"]}):
        try:
            cluster.run("converge")
            assert not exists(cluster, "one-1", "/etc/systemd/system/primetime-counter.service")
            cluster.run("verify")
        finally:
            for name in ("roles", "deploy.py"):
                (project / f"{name}.away").rename(project / name)


def test_a_spool_with_events_is_refused_before_any_host_changes(cluster: Edited) -> None:
    with changed(cluster, two={"roles": ["collector"]}):
        cluster.run("converge")
        address, port = cluster.json("status")["endpoints"]["collector"].split(":")
        connection = http_client.Connection(address, int(port))
        connection.request("POST", "/events", json.dumps([event()]))
        assert connection.getresponse().status == 204
        connection.close()
        before = states(cluster)
        change(cluster, one={"roles": ["base"]})
        for command in (["plan"], ["converge", "--dry-run"], ["converge"], ["converge", "--purge"], ["verify"]):
            done = cluster.run(*command, check=False)
            assert done.returncode == 3 and "has events that are not being stored" in done.stdout + done.stderr, command
        change(cluster, two=None)
        refused = cluster.run("converge", check=False)
        assert refused.returncode == 3 and "--node two-1" in refused.stderr
        change(cluster, two={"roles": ["collector"]})
        assert not differences(states(cluster), before)
        cluster.ssh("two-1", "systemctl stop primetime-collector; rm /var/spool/primetime/*.sealed")
    assert not exists(cluster, "two-1", "/var/spool/primetime")


def test_up_resizes_a_running_host_and_converge_refuses_until_then(cluster: Edited) -> None:
    change(cluster, two={"memory_mb": 512})
    try:
        assert cluster.json("plan")["steps"] == ["resize two-1 (memory_mb 384 to 512)"]
        refused = cluster.run("converge", check=False)
        assert refused.returncode == 3 and "two-1: it has 384 MiB, not 512: resize it with" in refused.stderr
        assert (cluster.json("up")["changed"], limit_mb("two-1")) == (1, 512)
    finally:
        change(cluster)
    assert "0 created or started, 1 resized" in cluster.run("up").stdout and limit_mb("two-1") == 384


def test_verify_fails_on_a_host_that_is_too_small_and_up_shrinks_none_that_is_too_full(cluster: Edited) -> None:
    with changed(cluster, two={"memory_mb": 512}):
        [failed] = cluster.json("verify", check=False)["failed"]
        assert (failed["node"], "it has 384 MiB, not 512" in failed["promise"]) == ("two-1", True)
        cluster.run("up")
        cluster.ssh("two-1", "head -c 120M /dev/zero >/dev/shm/full")
        change(cluster, two={"memory_mb": 128})
        refused = cluster.run("up", check=False)
        cluster.ssh("two-1", "rm", "/dev/shm/full")
        assert (refused.returncode, "too much for 128" in refused.stderr, limit_mb("two-1")) == (3, True, 512)


def test_a_change_that_cannot_be_applied_is_refused(cluster: Edited) -> None:
    cluster.declare(TOPOLOGY | {"settings": {"base_ssh_port": 2222}})
    try:
        for command in ("plan", "converge"):
            done = cluster.run(command, check=False)
            assert (done.returncode, "which the firewall would close" in done.stdout + done.stderr) == (3, True)
    finally:
        change(cluster)
    assert cluster.json("converge")["changes"] == []


@pytest.mark.parametrize("is_stopped", [False, True])
def test_the_host_of_a_deleted_group_is_named_and_removed_alone(cluster: Edited, is_stopped: bool) -> None:
    with changed(cluster, one=None):
        up = cluster.run("up", check=False)
        assert up.returncode == 3 and "down" in up.stderr and "--node one-1" in up.stderr
        assert cluster.json("converge")["undeclared"] == ["one-1"]
        assert "not declared: one-1" in cluster.run("verify").stdout
        assert cluster.json("down", "--node", "one-1", "--dry-run")["would_remove"] == ["one-1 (running)"]
        driver = driver_of(cluster)
        if is_stopped:
            driver.stop_node(driver.list_nodes()[0])
        cluster.run("down", "--node", "one-1")
        assert [node.name for node in driver.list_nodes()] == ["two-1"]


def test_the_mode_of_a_folder_is_repaired(cluster: Edited) -> None:
    cluster.ssh("one-1", "chmod 700 /etc/primetime/redis; chmod 2777 /opt/primetime/bin")
    assert mispredicted(cluster) == []
    assert cluster.ssh("one-1", "stat -c %a /etc/primetime/redis /opt/primetime/bin").split() == ["755", "755"]


def test_exec_groups_equal_output_and_fails_with_any_host(cluster: Edited) -> None:
    assert cluster.run("exec", "--", "echo", "a  b").stdout == "one-1, two-1:\n    a  b\n"
    failed = cluster.run("exec", "--", "test $(hostname) = one-1 || exit 7", check=False)
    assert (failed.returncode, failed.stdout) == (1, "one-1:\ntwo-1 (exit code 7):\n")


@pytest.mark.parametrize("how", [STOPPED, CUT_OFF, DESTROYED])
def test_commands_work_on_one_host_while_the_other_is_down(cluster: Edited, how: str) -> None:
    cluster.ssh("one-1", "echo '# by hand' >>/etc/primetime/redis/redis.conf")
    with outage(cluster, "two-1", how):
        assert cluster.run("logs", "--role", "redis", "--since", "1h").stdout
        assert list(cluster.json("logs", check=False)["not_read"]) == ["two-1"]
        ran = cluster.run("exec", "--", "hostname", check=False)
        assert (ran.returncode, ran.stdout, "two-1" in ran.stderr) == (3, "one-1:\n    one-1\n", True)
        done = cluster.run("converge", "--json", check=False)
        result = json.loads(done.stdout)
        assert (done.returncode, result["down"]) == (3, ["two-1"])
        assert [change["operation"] for change in result["changes"]] == [  # the firewall keeps the other host
            "Redis | Write redis.conf",
            "Redis | Restart Redis on its new configuration",
        ]
