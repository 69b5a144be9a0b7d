"""Compares the collector with servers that give the same guarantee: a 204 only after an fdatasync for all that wait.

All use the same generator, events and cores, one after the other in one run. The servers are in bench/servers/, each
written in the usual way of its platform. Flume's HTTP source only accepts its own envelope, answers 200, and does not
check the events.
"""

import argparse
import contextlib
import os
import subprocess
import sys
import tarfile
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

from jinja2 import Environment, StrictUndefined

from bench import accept, servers, toolchains
from bench.accept import MAX_SECONDS, SERVER_CORE, Case, Measured, by_cpu, measure
from bench.ports import free_port
from bench.servers import Server
from bench.toolchains import Unavailable
from primetime.artifacts import jars
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.parsing.quantities import seconds
from primetime.core.paths import REPO, cache
from primetime.core.terminal.console import table
from primetime.providers.doctor import prerequisites

SOURCES = REPO / "bench" / "servers"
THREADS = 64  # of puma, so 64 requests can wait for one fdatasync
JAVA_MB = 512
GO_SETTINGS = {"GOGC": "off", "GOMEMLIMIT": "256MiB"}  # it collects garbage only near this limit
WARM_S = 2.0  # load before the measurement, for servers with a just-in-time compiler
COLUMNS = (
    "server",
    "batch",
    "updates/s",
    "ours / theirs",
    "by CPU second",
    "ours / theirs",
    "p50 ms",
    "p99 ms",
    "acknowledged",
    "stored",
)

# command → the Debian package that contains it
PACKAGES = {"puma": "puma", "java": "default-jre-headless", "mvn": "maven"}
FILES = {f"/var/lib/dpkg/info/{package}.list": package for package in ("ruby-rack", "ruby-rails")}


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench/peers", description=__doc__.partition("\n")[0])
    parser.add_argument("--for", dest="lasting", default="4s", help="duration of each row (default: 4s)")
    parser.add_argument("--batches", default="1,20", help="batch sizes (default: 1,20)")
    parser.add_argument("--connections", type=int, default=64, help="number of connections (default: 64)")
    parser.add_argument("--rounds", type=int, default=1, help="repeat all rows and keep the median of each")
    parser.add_argument("--only", default=",".join(PEERS), help=f"servers to compare with: {', '.join(PEERS)}")
    arguments = parser.parse_args()
    accept.ready()
    names = arguments.only.split(",")
    if unknown := [name for name in names if name not in PEERS]:
        raise UsageError(f"no server {unknown[0]}", hint=f"choose from {', '.join(PEERS)}")
    lasting = min(seconds(arguments.lasting), MAX_SECONDS)
    batches = [int(batch) for batch in arguments.batches.split(",")]
    print(table(compare(names, batches, arguments.connections, lasting, arguments.rounds), COLUMNS))


def compare(
    names: list[str], batches: list[int], connections: int, lasting_s: float, rounds: int
) -> list[tuple[str, ...]]:
    """Return a row for each server and batch size, best first, and a row with the reason for missing servers."""
    runs: dict[tuple[int, str], list[Measured]] = {}
    lacking: dict[str, str] = {}
    for _ in range(rounds):
        for batch in batches:
            for name in ["collector", *(name for name in names if name not in lacking)]:
                server = partial(servers.collector, SERVER_CORE) if name == "collector" else PEERS[name]
                case = Case(name, server, batch, connections, "flume" if name == "flume" else "post")
                try:
                    found = measure(case, lasting_s, WARM_S)
                except Unavailable as error:
                    lacking[name] = str(error)
                    continue
                runs.setdefault((batch, name), []).append(found)
                print(f"  {name}, batch {batch}: {found.answers.per_second * batch:,.0f}/s", file=sys.stderr)
    middle = {key: accept.median_round(each) for key, each in runs.items()}
    order = sorted(middle, key=lambda key: (key[0], -middle[key].answers.per_second))
    rows = [_row(name, batch, middle[batch, name], middle[batch, "collector"]) for batch, name in order]
    return rows + [(name, "-", "not available", *"-" * 6, why) for name, why in lacking.items()]


def _row(name: str, batch: int, theirs: Measured, ours: Measured) -> tuple[str, ...]:
    answers = theirs.answers
    rates = f"{answers.per_second * batch:,.0f}", f"{by_cpu(theirs) * batch:,.0f}"
    ratios = f"{ours.answers.per_second / answers.per_second:.2f}", f"{by_cpu(ours) / by_cpu(theirs):.2f}"
    counted = f"{answers.acked * batch:,}", f"{theirs.stored:,}"
    return (
        name,
        str(batch),
        rates[0],
        ratios[0],
        rates[1],
        ratios[1],
        str(answers.p50_ms),
        str(answers.p99_ms),
        *counted,
    )


@contextlib.contextmanager
def _writing(command: Callable[[int, Path], list[str]], **environment: str) -> Iterator[Server]:
    """Run a server that appends its events to one file."""
    with servers.folder() as root:
        data, port = root / "data", free_port()
        data.mkdir()
        file = data / "events"
        variables = {**os.environ, "HOME": str(root), "EVENTS_FILE": str(file), **environment}
        with servers.running(command(port, file), root, data, port, SERVER_CORE, env=variables) as server:
            yield server


def _bring(*commands: str, files: dict[str, str] | None = None) -> None:
    lacking = prerequisites.missing({command: PACKAGES[command] for command in commands}, files)
    try:
        prerequisites.install(lacking, lambda text: print(text, file=sys.stderr))
    except PrimetimeError as error:
        raise Unavailable(f"apt-get install {' '.join(lacking)}: {str(error).splitlines()[-1]}") from error


@contextlib.contextmanager
def _node() -> Iterator[Server]:
    toolchains.require_node()
    with _writing(lambda port, file: ["node", str(SOURCES / "node.js"), str(port), str(file)]) as server:
        yield server


@contextlib.contextmanager
def _go() -> Iterator[Server]:
    toolchains.require_go()
    with servers.folder() as built:
        binary = built / "server"
        settings = {**os.environ, "GOCACHE": str(cache() / "go")}
        command = ["go", "build", "-C", str(SOURCES), "-buildvcs=false", "-o", str(binary), "server.go"]
        done = subprocess.run(
            command, capture_output=True, text=True, stdin=subprocess.DEVNULL, env=settings, cwd=built
        )
        if done.returncode:
            raise Unavailable(f"go build: {done.stderr[-300:]}")
        with _writing(lambda port, file: [str(binary), str(port), str(file)], **GO_SETTINGS) as server:
            yield server


@contextlib.contextmanager
def _puma(application: str) -> Iterator[Server]:
    _bring("puma", files=FILES)

    def command(port: int, file: Path) -> list[str]:
        threads = f"{THREADS}:{THREADS}"
        return [
            "puma",
            "-q",
            "-C",
            "-",
            "-e",
            "production",
            "-t",
            threads,
            "-b",
            f"tcp://127.0.0.1:{port}",
            str(SOURCES / application),
        ]

    with _writing(command) as server:
        yield server


@contextlib.contextmanager
def _flume() -> Iterator[Server]:
    _bring("java", "mvn")
    try:
        packed = jars.ensure(lambda text: print(f"Flume: {text}", file=sys.stderr), SOURCES / "flume") / jars.TAR
    except PrimetimeError as error:
        raise Unavailable(f"Maven: {str(error).splitlines()[0]}") from error
    with servers.folder() as root:
        data, port = root / "data", free_port()
        data.mkdir()
        with tarfile.open(packed) as archive:
            archive.extractall(root / "lib")
        template = Environment(undefined=StrictUndefined).from_string(
            (SOURCES / "flume" / "flume.properties.j2").read_text()
        )
        (root / "flume.properties").write_text(template.render(port=port, root=root, data=data))
        command = ["java", f"-Xmx{JAVA_MB}m", "-cp", f"{root}/lib/*", "org.apache.flume.node.Application"]
        command += ["-n", "a", "-f", str(root / "flume.properties"), "--no-reload-conf"]
        with servers.running(command, root, data, port, SERVER_CORE) as server:
            yield server


PEERS: dict[str, Callable[[], contextlib.AbstractContextManager[Server]]] = {
    "node": _node,
    "go": _go,
    "rack": partial(_puma, "rack.ru"),
    "rails": partial(_puma, "rails.ru"),
    "flume": _flume,
}


if __name__ == "__main__":
    main()
