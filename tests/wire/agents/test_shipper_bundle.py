"""The shipper's bundle runs on its own, and is the same wherever it is built."""

import re
import shutil
import subprocess
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from bench.ports import free_port
from primetime.artifacts import bundle
from primetime.core.errors import PrimetimeError
from tests.support.hbase.gateway import GatewayServer
from tests.support.servers.redis_server import RedisServer
from tests.support.shipping import Writer, event, shipper_config

pytestmark = pytest.mark.release


@pytest.fixture(scope="module")
def built() -> Path:
    return bundle.SHIPPER.ensure()


@pytest.fixture
def redis_port(tmp_path: Path) -> Iterator[int]:
    port = free_port()
    server = RedisServer(tmp_path, port)
    yield port
    server.kill()


def test_it_needs_nothing_but_python(built: Path, tmp_path: Path, redis_port: int) -> None:
    tree, spool, run = tmp_path / "tree", tmp_path / "spool", tmp_path / "run"
    spool.mkdir()
    Writer(spool).write(event(1)).seal()
    gateway = GatewayServer()
    gateway.start()
    tree.mkdir()
    subprocess.run(["tar", "-xf", built, "-C", tree], check=True)
    password = str(tmp_path / "redis.password")
    config = tmp_path / "shipper.toml"
    config.write_text(
        shipper_config(
            **{"spool": str(spool), "run": str(run), "poll_active_ms": 5, "poll_idle_ms": 50},
            **{"metrics_address": "", "metrics_port": 0},
            hbase={"lanes": 1, "batch_events": 10, "timeout_s": 5.0, "dead_letters": 10}
            | {"hosts": ["127.0.0.1"], "port": gateway.port},
            redis={"lanes": 1, "batch_events": 10, "grace_s": 60.0, "nice": 19}
            | {"host": "127.0.0.1", "port": redis_port, "user": "shipper", "password": password},
        )
    )
    python = shutil.which("python3", path="/usr/bin") or "python3"
    command = [python, "-S", "-B", "-m", "primetime.agents.shipper", "--config", str(config), "--drain"]
    done = subprocess.run(command, cwd="/", env={"PYTHONPATH": str(tree)}, capture_output=True, text=True, timeout=60)
    assert (done.returncode, done.stderr) == (0, "")
    assert gateway.events() == [event(1)]


def test_it_has_the_compiled_loops(built: Path, tmp_path: Path) -> None:
    subprocess.run(["tar", "-xf", built, "-C", tmp_path], check=True)
    command = ["/usr/bin/python3", "-S", "-c", "from primetime.core.native import loops; print(loops.library())"]
    library = subprocess.check_output(command, cwd=tmp_path, env={}, text=True)
    assert f"{tmp_path}/primetime/core/native/libloops.so" in library


def test_two_machines_build_the_same_bytes(built: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PRIMETIME_CACHE", str(tmp_path))
    again = bundle.SHIPPER.ensure()
    assert again != built
    assert (again.name, again.read_bytes()) == (built.name, built.read_bytes())


def test_what_is_in_the_cache_is_not_built_again(built: Path) -> None:
    progress_lines: list[str] = []
    assert (bundle.SHIPPER.ensure(progress_lines.append), progress_lines) == (built, [])


def test_a_wheel_that_is_not_the_locked_one_is_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    lock = tmp_path / "shipper.lock"
    wrong = "0" * 64
    lock.write_text(f"async-timeout==5.0.1 --hash=sha256:{wrong}\n")
    monkeypatch.setenv("PRIMETIME_CACHE", str(tmp_path))
    with pytest.raises(PrimetimeError) as refused:
        replace(bundle.SHIPPER, lock=lock).ensure()
    pattern = (
        rf"async_timeout-5\.0\.1-py3-none-any\.whl: {lock} expects sha256 {wrong}, but pip downloaded "
        f"[0-9a-f]{{64}}: "
    )
    assert re.match(pattern, str(refused.value))
    assert list(tmp_path.glob("bundles/*.tar")) == []
