"""Redis starts again after a power cut, with all data that is on the disk."""

from __future__ import annotations

import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from primetime.converge.operations import rendered
from tests.support.servers.redis_server import RedisServer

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
    script.write_text(rendered("templates/redis/repair.sh.j2", data=server.folder).text)
    done = subprocess.run(["sh", script, word], env={"PATH": "/usr/bin:/bin", **environment}, capture_output=True)
    assert done.returncode == 0, done.stderr
    return done.stdout.decode()


def newest(server: RedisServer) -> Path:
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
    assert "ledger reconcile --apply" in repair(server)
    server.start()
    assert server.client().dbsize() == 0
    assert (server.folder / "damaged" / base.name).exists()
