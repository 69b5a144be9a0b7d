"""Redis starts again after a power cut, with all data that is on the disk, and never overwrites a better copy."""

import shutil
import subprocess
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import pytest

from primetime.converge.operations import rendered
from primetime.core.parallel import in_parallel
from roles.redis import sentinel
from tests.support.docs.repairs_page import type_repair
from tests.support.servers.programs import with_servers_in_path
from tests.support.servers.redis_sentinels import Host, Replicated
from tests.support.servers.redis_server import RedisServer
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

KEYS = 100


@pytest.fixture
def server(tmp_path: Path) -> Iterator[RedisServer]:
    """One with some counts, whose power was cut."""
    server = RedisServer(tmp_path)
    for number in range(KEYS):
        server.client().set(f"total:{number}", number)
    server.kill()
    yield server
    server.kill()


def repair(server: RedisServer, word: str = "start", **environment: str) -> str:
    script = server.folder / "repair"
    script.write_text(rendered("primetime/agents/standalone/redis/repair.sh.j2", data=server.folder).text)
    done = subprocess.run(["sh", script, word], env=with_servers_in_path() | environment, capture_output=True)
    assert done.returncode == 0, done.stderr
    return done.stdout.decode()


def newest(server: RedisServer | Host) -> Path:
    return max(server.folder.glob("appendonlydir/*.incr.aof"))


def zeros(path: Path) -> None:
    with path.open("ab") as file:
        file.write(bytes(4096))


def half_a_command(path: Path) -> None:
    with path.open("ab") as file:
        file.write(b"*3\r\n$3\r\nSET\r\n$5\r\ntot")


def half_a_transaction(path: Path) -> None:
    with path.open("ab") as file:
        file.write(b"*1\r\n$5\r\nMULTI\r\n*3\r\n$3\r\nSET\r\n$7\r\ntotal:0\r\n$1\r\n7\r\n")


@pytest.mark.parametrize("damage", [zeros, half_a_command, half_a_transaction])
def test_it_starts_without_what_never_reached_the_disk(server: RedisServer, damage: Callable[[Path], None]) -> None:
    damage(newest(server))
    assert "truncated" in repair(server)
    server.start()
    assert [server.client().get(f"total:{number}") for number in range(KEYS)] == [str(each) for each in range(KEYS)]


def test_a_sound_file_is_left_as_it_is(server: RedisServer) -> None:
    before = newest(server).read_bytes()
    assert repair(server) == ""
    assert newest(server).read_bytes() == before


def test_a_file_that_cannot_be_repaired_is_set_aside(server: RedisServer) -> None:
    """Redis said so by its exit code, after the first look had found nothing at the end of the newest file."""
    (base,) = server.folder.glob("appendonlydir/*.base.rdb")
    base.write_bytes(b"REDIS" + bytes(100))
    assert repair(server) == ""
    repair(server, "stopped", EXIT_CODE="exited", EXIT_STATUS="1")
    assert "the shippers count again" in repair(server)
    server.start()
    assert server.client().dbsize() == 0
    assert (server.folder / "damaged" / base.name).exists()


@pytest.fixture
def replicated(tmp_path: Path) -> Iterator[Replicated]:
    """A primary and a replica that have counted 1,000 votes."""
    with closing(Replicated(tmp_path)) as cluster:
        client = cluster.client()
        for _ in range(1000):
            client.incr("total:quiz")
        wait_for(lambda: totals(cluster) == ["1000"] * 2, "the replica's copy")
        wait_for(lambda: not cluster.hosts[1].client().info()["aof_rewrite_in_progress"], "the replica's file")
        yield cluster


def totals(cluster: Replicated) -> list[object]:
    return [host.client().get("total:quiz") for host in cluster.hosts[:2]]


def wait_for_start(host: Host) -> None:
    wait_for(lambda: "Ready to accept" in (host.folder / "log").read_text().rpartition("is starting")[2], "its start")


def zero_a_block(host: Host) -> None:
    with newest(host).open("r+b") as file:
        file.seek(4096)
        file.write(bytes(4096))


def lose_the_files(host: Host) -> None:
    shutil.rmtree(host.folder / "appendonlydir")


def replace_the_disk(host: Host) -> None:
    lose_the_files(host)
    (host.folder / "redis.conf").unlink()


@pytest.mark.parametrize("damage", [zero_a_block, pytest.param(replace_the_disk, marks=pytest.mark.release)])
def test_a_primary_that_has_lost_data_returns_as_a_replica(
    replicated: Replicated, damage: Callable[[Host], None]
) -> None:
    primary, replica, _ = replicated.hosts
    primary.kill()
    damage(primary)
    primary.start()
    wait_for(replicated.is_complete, "a replica that follows")
    assert (replicated.primary(), totals(replicated)) == (replica, ["1000"] * 2)


@pytest.mark.parametrize("damage", [lose_the_files, replace_the_disk])
@pytest.mark.parametrize("number", [0, 1], ids=["primary", "replica"])
def test_a_redis_that_has_lost_data_waits_for_a_good_copy_that_is_down(
    replicated: Replicated, number: int, damage: Callable[[Host], None]
) -> None:
    damaged, good = replicated.hosts[number], replicated.hosts[1 - number]
    for host in (damaged, good):
        host.kill()
    damage(damaged)
    with ThreadPoolExecutor() as pool:
        start = pool.submit(damaged.start)
        wait_for(lambda: f"waits until {good.address}" in (damaged.folder / "log").read_text(), "the wait")
        if (number, damage) == (1, lose_the_files):
            assert not wait([start], 95).done  # longer than systemd waits for a start
        good.start()
        start.result()
    wait_for(replicated.is_complete, "a replica that follows")
    assert totals(replicated) == ["1000"] * 2


def test_the_logged_command_ends_the_wait_for_a_lost_copy(replicated: Replicated) -> None:
    primary = replicated.hosts[0]
    replicated.close()
    zero_a_block(primary)
    with ThreadPoolExecutor() as pool:
        start = pool.submit(primary.start_redis)
        advice = wait_for(lambda: (primary.folder / "log").read_text().partition("is lost, run: ")[2], "the advice")
        subprocess.run(["sh", "-c", advice], check=True)
        start.result()


@pytest.mark.parametrize(("emptied", "total"), [([], "1000"), ([0], "1000"), ([1], "1000"), ([0, 1], None)], ids=str)
def test_of_two_damaged_copies_the_larger_one_wins(replicated: Replicated, emptied: list[int], total: object) -> None:
    for host in replicated.hosts[:2]:
        host.kill()
        zeros(newest(host))
    for number in emptied:
        lose_the_files(replicated.hosts[number])
    for host in replicated.hosts[:2]:
        host.start_sentinel()
    in_parallel(Host.start_redis, replicated.hosts[:2])
    wait_for(replicated.is_complete, "a replica that follows")
    assert totals(replicated) == [total] * 2


def test_a_sentinel_that_is_repaired_by_the_manual_votes_in_the_next_failover(replicated: Replicated) -> None:
    first, second, third = replicated.hosts
    first.kill()
    wait_for(lambda: replicated.ask_sentinel(second)["ip"] == second.address, "the end of the failover")
    third.kill()
    (third.folder / "sentinel/sentinel.conf").write_text("sentinel myid 12\n")
    third.start()
    assert third.processes[0].wait(60)

    verbs = {"stop": lambda _: third.kill(), "start": lambda _: third.start()}
    type_repair("A Sentinel", {sentinel.DATA: third.folder / "sentinel"}, verbs)

    first.start()
    wait_for(lambda: replicated.is_complete() and replicated.primary() == second, "a replica that follows")
    second.kill()
    wait_for(lambda: first.client().info()["role"] == "master", "a failover by two Sentinels")
    assert first.client().get("total:quiz") == "1000"


def test_a_new_primary_starts_after_its_replica_with_users_that_do_not_permit_dbsize(replicated: Replicated) -> None:
    replicated.close()
    primary, replica, _ = replicated.hosts
    for host in (replica, primary):
        replace_the_disk(host)
        users = host.folder / "users.acl"
        users.write_text(users.read_text().replace("+replconf +ping +dbsize", "+replconf +ping"))
        (log := host.folder / "log").unlink()
        host.start_redis()
        wait_for(lambda log=log: "Ready to accept" in log.read_text(), "its start")
    assert replicated.primary() == primary


@pytest.mark.parametrize("damage", [lose_the_files, replace_the_disk])
def test_an_emptied_replica_that_is_promoted_at_once_has_the_data(
    replicated: Replicated, damage: Callable[[Host], None]
) -> None:
    primary, replica, _ = replicated.hosts
    replica.kill()
    damage(replica)
    replica.start()
    primary.kill()
    wait_for_start(replica)
    wait_for(lambda: replica.client().info()["role"] == "master", "a failover")
    primary.start()
    wait_for(replicated.is_complete, "a replica that follows")
    assert totals(replicated) == ["1000"] * 2
    assert not list(replica.folder.glob("copy*"))


def test_an_emptied_replica_waits_for_a_primary_that_fails_during_the_copy(replicated: Replicated) -> None:
    primary, replica, _ = replicated.hosts
    for host in (replica, primary):
        host.kill()
    lose_the_files(replica)
    usual = replicated.redis
    replicated.redis = replace(usual, extra_lines=("repl-diskless-sync-delay 3600",))
    primary.start()
    replicated.redis = usual
    wait_for_start(primary)
    replica.start_sentinel()
    with ThreadPoolExecutor() as pool:
        start = pool.submit(replica.start_redis)
        try:
            wait_for(lambda: primary.client().info()["connected_slaves"], "the request for a copy")
            primary.kill()
            wait_for(lambda: start.done() or "waits until" in (replica.folder / "log").read_text(), "the wait")
            assert not start.done()
        finally:
            primary.kill()
            primary.start()
        start.result()
    wait_for(replicated.is_complete, "a replica that follows")
    assert totals(replicated) == ["1000"] * 2
