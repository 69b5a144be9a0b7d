"""Independent load tools send an exported show to a collector: their counts equal the stored events."""

import csv
import json
import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from bench import accept
from bench.ports import free_port
from primetime.core.paths import REPO, cache
from tests.support import conda_forge
from tests.support.servers.collector_server import Server, collector, compact, event
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release  # needs k6, tsung, ApacheBench, and JMeter, which Maven fetches once

PEOPLE, EVENTS = 40, 120
JMETER = REPO / "tests" / "wire" / "jmeter" / "pom.xml"


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    with collector(certificate="own", https_port=free_port()) as running:
        yield running


def export(server: Server, tool: str, folder: Path) -> tuple[Path, str]:
    """A small show for a tool, over HTTPS: its file, and with what its ids begin."""
    to = f"https://127.0.0.1:{server.settings.https_port}"
    short = ["--people", str(PEOPLE), "--join", "2s", "--in", "1s", "--tail", "1s"]
    command = [REPO / "bin" / "primetime", "export", tool, "--json", "--to", to, *short]
    made = json.loads(run(*command).splitlines()[-1])
    assert made["events"] == EVENTS
    path = folder / f"show-{tool}"
    path.write_text(made["plan"])
    return path, made["ids_begin_with"]


def run(*command: str | Path, cwd: Path | None = None) -> str:
    done = subprocess.run(command, cwd=cwd, capture_output=True, text=True, stdin=subprocess.DEVNULL, timeout=300)
    assert done.returncode == 0, f"{done.stdout[-3000:]}\n{done.stderr[-3000:]}"
    return done.stdout


def stored(server: Server, name: str) -> dict[str, int]:
    """Different events of a plan in the spool, by type."""
    events = [json.loads(each) for each in set(server.stored())]
    types = [each["type"] for each in events if each["id"].startswith(name)]
    return {each: types.count(each) for each in types}


ALL = {"join": PEOPLE, "vote": PEOPLE, "share": PEOPLE}


@pytest.fixture
def epmd(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Erlang's name server. Tsung would start one that never ends."""
    monkeypatch.setenv("ERL_EPMD_PORT", str(free_port()))
    with subprocess.Popen(["epmd"]) as process:
        try:
            wait_for(lambda: subprocess.run(["epmd", "-names"], capture_output=True).returncode == 0, "epmd to answer")
            yield
        finally:
            process.kill()


@pytest.mark.usefixtures("epmd")
def test_tsung_counts_what_is_stored_even_if_it_starts_its_users_slowly(server: Server, tmp_path: Path) -> None:
    plan, name = export(server, "tsung", tmp_path)
    plan.write_text(re.sub(r'(?<=arrivalrate=")[\d.]+', lambda rate: str(float(rate[0]) / 4), plan.read_text()))
    run("tsung", "-f", plan, "-l", tmp_path / "log", "start")
    (log,) = (tmp_path / "log").glob("*/tsung.log")
    acknowledged = re.findall(r"^stats: 204 \d+ (\d+)$", log.read_text(), re.MULTILINE)[-1]
    assert (int(acknowledged), stored(server, name)) == (EVENTS, ALL)


def test_jmeter_counts_what_is_stored(server: Server, tmp_path: Path) -> None:
    plan, name = export(server, "jmeter", tmp_path)
    results = tmp_path / "results.csv"
    run(*jmeter(), "-n", "-t", plan, "-l", results, "-j", tmp_path / "jmeter.log", cwd=tmp_path)
    with results.open() as lines:
        answers = [row["responseCode"] for row in csv.DictReader(lines)]
    assert (answers, stored(server, name)) == (["204"] * EVENTS, ALL)


def test_wrk_counts_what_is_stored(server: Server, tmp_path: Path) -> None:
    accept.ready()  # with the LuaJIT that nginx works with
    plan, name = export(server, "wrk", tmp_path)
    address = f"https://127.0.0.1:{server.settings.https_port}"
    output = run("wrk", "-t1", "-c64", "-d14s", "--timeout", "30s", "-s", plan, address)
    assert output.splitlines()[-1] == f"{EVENTS} of {EVENTS} events acknowledged"
    assert stored(server, name) == ALL


def k6(plan: Path, summary: Path) -> tuple[int, int]:
    """Its exit code, and its count of acknowledged events."""
    options = ["--no-usage-report", "--address", "127.0.0.1:0", "--summary-export", summary]
    code = subprocess.run([conda_forge.program("k6", "1.2.3"), "run", *options, plan], timeout=300).returncode
    return code, json.loads(summary.read_text())["metrics"]["acknowledged"]["count"]


def test_k6_counts_what_is_stored(server: Server, tmp_path: Path) -> None:
    plan, name = export(server, "k6", tmp_path)
    assert (k6(plan, tmp_path / "summary.json"), stored(server, name)) == ((0, EVENTS), ALL)


def test_k6_fails_if_events_are_refused(server: Server, tmp_path: Path) -> None:
    plan, _ = export(server, "k6", tmp_path)
    plan.write_text(plan.read_text().replace('"type":"share"', '"type":7'))
    assert k6(plan, tmp_path / "summary.json") == (99, EVENTS - PEOPLE)


def test_apachebench_counts_what_is_stored(server: Server, tmp_path: Path) -> None:
    """It sends one body again and again: the same ten events each time."""
    events = [event() for _ in range(10)]
    (tmp_path / "events.json").write_bytes(compact(events))
    before = len(server.stored())
    address = f"https://127.0.0.1:{server.settings.https_port}/events"
    output = run("ab", "-k", "-n", "200", "-c", "10", "-p", tmp_path / "events.json", address)
    complete, failed = (
        int(re.findall(rf"^{word} requests: +(\d+)$", output, re.MULTILINE)[0]) for word in ("Complete", "Failed")
    )
    assert (complete, failed, "Non-2xx" in output) == (200, 0, False)
    assert len(server.stored()) - before == 200 * len(events)
    assert {compact(each) for each in events} <= set(server.stored())


def jmeter() -> list[str | Path]:
    """The command of a JMeter in the cache, laid out as it wants to be."""
    home = cache() / "jmeter-5.6.3"
    if not home.exists():
        made = home.with_suffix(".new")
        shutil.rmtree(made, ignore_errors=True)
        maven = ["mvn", "-B", "-q", "-f", JMETER, f"-Dmaven.repo.local={cache() / 'm2'}"]
        run(*maven, "dependency:copy-dependencies", f"-DoutputDirectory={made / 'lib'}")
        for folder in ("ext", "junit"):
            (made / "lib" / folder).mkdir()
        for jar in (made / "lib").glob("ApacheJMeter_*.jar"):
            shutil.copy(jar, made / "lib" / "ext")
        (config,) = (made / "lib").glob("ApacheJMeter_config-*.jar")
        shutil.unpack_archive(config, made / "config", "zip")
        (made / "config" / "bin").rename(made / "bin")
        made.rename(home)
    return ["java", f"-Djmeter.home={home}", "-cp", f"{home}/lib/*", "org.apache.jmeter.NewDriver"]
