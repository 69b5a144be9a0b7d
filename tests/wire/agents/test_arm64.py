"""The bundles for Graviton work with Debian's arm64 Python, and the collector with its nginx, in an emulator."""

import importlib
import shutil
import subprocess
import tarfile
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from bench.ports import free_port
from primetime.artifacts import bundle
from primetime.artifacts.release import native_code
from primetime.core.architectures import ARM64
from primetime.core.paths import REPO
from primetime.providers.ec2.boot import config_bundle
from primetime.topology import parse
from tests.support.fuzzing.batches import with_each_byte
from tests.support.fuzzing.comparison import BY_BOTH, acceptances
from tests.support.hbase.gateway import GatewayServer
from tests.support.hosts import arm64
from tests.support.servers import collector_server
from tests.support.servers.redis_server import RedisServer
from tests.support.shipping import Writer, event, shipper_config

pytestmark = pytest.mark.release  # downloads Debian's packages, the wheels and the compiler

GRAVITON = """\
name: graviton
provider: ec2
region: eu-central-1
zones: [eu-central-1a, eu-central-1b]
network: 10.40.0.0/20
image: bookworm
shows: [quiz]
groups:
  cache: {roles: [redis], size: m7g.large, cores: 2, memory_mb: 8192, count: 1, disk_gb: 20}
partial: true
"""


def unpack(tar: Path, folder: Path) -> str:
    assert native_code.x86_only(tar) == []
    with tarfile.open(tar) as archive:
        archive.extractall(folder)
    return str(folder)


@pytest.fixture
def shipper(tmp_path: Path) -> str:
    return unpack(bundle.SHIPPER.ensure(architecture=ARM64), tmp_path / "shipper")


@pytest.fixture
def port() -> int:
    return free_port()


@pytest.fixture
def redis(tmp_path: Path, port: int) -> Iterator[RedisServer]:
    server = RedisServer(tmp_path, port)
    yield server
    server.kill()


def test_the_shipper_ships_a_spool(shipper: str, redis: RedisServer, port: int, tmp_path: Path) -> None:
    spool, config = tmp_path / "spool", tmp_path / "shipper.toml"
    spool.mkdir()
    events = [event(number) for number in range(500)]
    Writer(spool).write(*events).seal()
    gateway = GatewayServer()
    gateway.start()
    config.write_text(
        shipper_config(
            **{"spool": str(spool), "run": str(tmp_path / "run"), "poll_active_ms": 5, "poll_idle_ms": 50},
            **{"metrics_address": "", "metrics_port": 0},
            hbase={"lanes": 1, "batch_events": 100, "timeout_s": 60.0, "dead_letters": 10}
            | {"hosts": ["127.0.0.1"], "port": gateway.port},
            redis={"lanes": 1, "batch_events": 100, "grace_s": 600.0, "nice": 0}
            | {
                "host": "127.0.0.1",
                "port": port,
                "user": "shipper",
                "password": f"{tmp_path}/redis.password",
            },
        )
    )
    arm64.python("-m", "primetime.agents.shipper", "--config", str(config), "--drain", path=shipper)
    assert sorted(gateway.events()) == sorted(events)
    assert redis.client().dbsize() > 0


def test_the_compiled_loops_give_the_results_of_python(shipper: str, tmp_path: Path) -> None:
    """Runs the loops' own tests against the bundle. They fail if its library does not load."""
    tools = tmp_path / "tools"
    tools.mkdir()
    for name in ("pytest", "_pytest", "pluggy", "iniconfig", "packaging", "pygments"):  # all in pure Python
        (tools / name).symlink_to(importlib.import_module(name).__path__[0])
    (tools / "py.py").symlink_to((tools / "pytest").resolve().with_name("py.py"))
    Path(shipper, "primetime/artifacts").mkdir()
    Path(shipper, "primetime/artifacts/loops.py").write_text("def ensure(): 'The bundle has the library already.'\n")
    shutil.copytree(
        REPO / "primetime/data/backup", Path(shipper, "primetime/data/backup")
    )  # which uses the same library
    tests = shutil.copy(REPO / "tests/unit/core/test_loops.py", tmp_path)
    options = ("-q", "-p", "no:cacheprovider", "--assert=plain", "-k", "not AVX2", "--rootdir", str(tmp_path))
    output = arm64.python("-m", "pytest", *options, str(tests), path=f"{shipper}:{tools}")
    assert " passed, 2 deselected" in output


SEARCH_FOR_VIEWERS = """
from primetime.data.storage.tables.forgotten import ForgottenViewers

names = ["n" * length for length in range(300)]
listed = ForgottenViewers(b"salt", frozenset(map(ForgottenViewers(b"salt").hash, names[::2])))
events = [b'{"user":"%s"}' % name.encode() for name in names]
print(listed.places(events) == set(range(0, 300, 2)), len(listed.suspects(events)) < 160)
"""


def test_the_compiled_search_finds_forgotten_viewers_and_clears_the_others(shipper: str) -> None:
    assert arm64.python("-c", SEARCH_FOR_VIEWERS, path=shipper) == "True True\n"


@pytest.mark.parametrize(
    ("program", "modules"),
    [
        (bundle.STREAMING_SHIPPER, "primetime.agents.shipper.__main__, primetime.drivers.aws.kinesis, psycopg"),
        (bundle.GUARD, "primetime.agents.guard.__main__"),
        (bundle.WORKER, "primetime.agents.worker.__main__"),
        (bundle.STREAM, "primetime.agents.stream_reader.__main__"),
        (bundle.WAREHOUSE, "primetime.agents.audience.__main__, duckdb, httptools, psycopg, psycopg_binary.pq, uvloop"),
    ],
    ids=["shipper", "guard", "worker", "stream", "warehouse"],
)
def test_each_program_loads_with_its_libraries(program: bundle.Bundle, modules: str, tmp_path: Path) -> None:
    path = unpack(program.ensure(architecture=ARM64), tmp_path)
    assert arm64.python("-c", f"import os, {modules}; print(os.uname().machine)", path=path) == "aarch64\n"


def test_the_program_that_configures_a_machine_loads(tmp_path: Path) -> None:
    files = config_bundle.files(parse(GRAVITON, "graviton.yml"), tmp_path, lambda _: None)
    path = ":".join(unpack(file.path, tmp_path / file.name) for file in files)
    modules = (
        "primetime.providers.ec2.boot.self_converge, pyinfra.api, gevent.monkey, paramiko, testinfra, isal.isal_zlib"
    )
    assert arm64.python("-c", f"import os, {modules}; print(os.uname().machine)", path=path) == "aarch64\n"


def test_the_collector_stores_what_it_acknowledges(monkeypatch: pytest.MonkeyPatch) -> None:
    with tempfile.TemporaryDirectory() as folder:
        # nginx runs as nobody, who may not read the cache
        Path(folder).chmod(0o755)
        root, nginx = Path(folder, "root"), Path(folder, "bin/nginx")
        nginx.parent.mkdir()
        subprocess.run(["cp", "-a", arm64.root(), root], check=True)
        nginx.write_text(f'#!/bin/sh\nexec {arm64.EMULATOR} -L {root} {root}/usr/sbin/nginx "$@"\n')
        nginx.chmod(0o755)
        monkeypatch.setattr(collector_server, "nginx_folder", lambda: Path(folder))
        monkeypatch.setattr("primetime.core.architectures.local", lambda: ARM64)
        assert BY_BOTH in acceptances(list(with_each_byte()), Path(folder))
        with collector_server.collector() as server:
            assert "validated in Lua" not in server.log.read_text()
            assert server.process and Path(f"/proc/{server.process.pid}/exe").samefile(arm64.EMULATOR)
            batches = [[collector_server.event() for _ in range(100)] for _ in range(30)]
            assert {server.post(batch).status for batch in batches} == {204}
            assert server.post([collector_server.event(id="1")]).status == 400
            assert server.stored() == [collector_server.compact(each) for batch in batches for each in batch]
