"""Fixtures for all levels: unit (no machine), wire (local servers), machine (one role on a real host), cluster."""

import json
import os
import re
import shlex
import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest
import redis
import yaml

from primetime.core import connections, paths, program, ssh
from primetime.core.paths import REPO
from primetime.drivers.nspawn.state import Network
from primetime.inventory.clients.redis import client_of
from primetime.inventory.live import live
from primetime.topology import load

pytest.register_assert_rewrite("tests.support")  # so that its failed assertions show their values
from tests.support.aws.isolation import isolate  # noqa: E402
from tests.support.slow_rehearsals import untimed  # noqa: E402
from tests.support.waiting import LostEvent  # noqa: E402

pytest_plugins = ["tests.support.suite.plugin", "tests.support.suite.environment"]

os.environ[program.NAME_VARIABLE] = "bin/primetime"  # however the suite was started
os.environ["PATH"] += ":/usr/sbin:/sbin"  # which Debian leaves out for ordinary users
os.environ.setdefault("PYTHONPATH", str(REPO))  # for child processes of plain pytest, as bin/primetime sets it
isolate()

LOSS = re.compile(r'"missing": [1-9]\d*|\d[\d,]* acknowledged but missing')  # in the output of a rehearsal


def pytest_configure() -> None:
    """Restore Ctrl-C, which a suite ignores if a shell has started it in the background."""
    if signal.getsignal(signal.SIGINT) == signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)


@pytest.fixture(scope="module", autouse=True)
def _forget_last_command() -> None:
    """A command that another file ran in this process would add its `-t` to the hints of this file."""
    program._at_work_on.clear()


@pytest.fixture(autouse=True)
def _forget_loaded_project() -> Iterator[None]:
    yield
    paths.note_loaded_project(None)


@pytest.fixture(autouse=True)
def _forget_gone_hosts() -> Iterator[None]:
    """Later tests use the addresses of deleted hosts again, and those of a test's stand-ins on the loopback."""
    before = dict(connections._routes)
    for address, route in before.items():
        if not Path(route.ssh_config).exists():
            connections.set_route(address, None)
    yield
    for address in connections._routes.keys() - before.keys():
        if str(address).startswith("127."):
            connections.set_route(address, None)


@dataclass(frozen=True)
class Cli:
    """A topology of this test run, driven through the command line as a user would."""

    topology: Path
    repository: Path = REPO

    def execute(self, words: list[str], folder: Path) -> subprocess.CompletedProcess[str]:
        """Run any command in a folder."""
        return subprocess.run(
            words, cwd=folder, capture_output=True, text=True, stdin=subprocess.DEVNULL, env=dict(os.environ)
        )

    def run(self, verb: str, *words: str, check: bool = True) -> subprocess.CompletedProcess[str]:
        """`bin/primetime VERB -t TOPOLOGY words...`; with `check`, an unexpected exit code fails the test."""
        done = self.execute(["bin/primetime", verb, "-t", str(self.topology), *words], self.repository)
        if check and untimed(done.returncode, done.stdout):
            losses = " ".join(LOSS.findall(done.stdout))  # the output's end may lack them
            error = LostEvent if losses else AssertionError
            raise error(f"{verb} exited {done.returncode}: {losses}\n{done.stdout[-3000:]}\n{done.stderr[-6000:]}")
        return done

    def json(self, verb: str, *words: str, check: bool = True) -> dict[str, Any]:
        """The object that `--json` ends standard output with."""
        done = self.run(verb, "--json", *words, check=check)
        parsed = json.loads(done.stdout.splitlines()[-1])
        assert isinstance(parsed, dict)
        return parsed

    @contextmanager
    def converged(self) -> Iterator[Cli]:
        """Create and converge the hosts for the block, then delete them and check that nothing is left."""
        try:
            self.run("up", "--yes")
            self.run("converge")
            yield self
        finally:
            assert self.json("down", "--yes", "--purge", "--during-show")["left"] == []

    def ssh(self, node: str, *command: str) -> str:
        """Standard output of a command on a node. A local host is asked directly, which saves primetime's start."""
        declared = yaml.safe_load(self.topology.read_text()) if self.topology.is_file() else {}
        if declared.get("provider") != "nspawn" or self.repository != REPO:
            return self.run("ssh", node, "--", *command).stdout
        line = command[0] if len(command) == 1 else shlex.join(command)
        done = self.execute(ssh.plain_command(str(Network(declared["name"]).ssh_config), node, line), REPO)
        assert done.returncode == 0, f"{line} exited {done.returncode}:\n{done.stdout[-3000:]}\n{done.stderr[-6000:]}"
        return done.stdout


@dataclass(frozen=True)
class Demo(Cli):
    """The demo's cluster, up and converged. `result` is the output of `demo --json`."""

    result: dict[str, Any] = field(default_factory=dict)

    def __post_init__(self) -> None:
        live(load(str(self.topology)))  # from now on, `connections` and `http_client` reach its ports through ssh

    def endpoint(self, name: str) -> tuple[str, int]:
        host, _, port = self.result["endpoints"][name].rpartition(":")
        return host, int(port)

    def redis(self) -> redis.Redis:
        """The demo's Redis, as the controlling machine logs in."""
        client = client_of(live(load(str(self.topology))))
        assert client
        return client


@pytest.fixture(scope="session")
def demo(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Demo]:
    """The demo topology under a name of its own, so that a demo on this machine is not touched."""
    if running := request.config.getoption("--on"):
        yield Demo(Path(running), result=Cli(Path(running)).json("status"))
        return
    path = tmp_path_factory.mktemp("topology") / "test-demo.yml"
    path.write_text((REPO / "inventories" / "demo.yml").read_text().replace("name: demo", "name: test-demo"))
    cli = Cli(path)
    try:
        result = cli.json("demo", "--no-stage")
    except BaseException:
        cli.run("down", "--yes", "--purge")  # an unfinished store cannot be asked, and a refusal would hide Ctrl-C
        raise
    yield Demo(path, result=result)
    assert cli.json("down", "--yes")["left"] == []


@pytest.fixture(scope="session")
def thrift(demo: Demo) -> tuple[str, int]:
    """The address of the demo's Thrift gateway."""
    return demo.endpoint("thrift")
