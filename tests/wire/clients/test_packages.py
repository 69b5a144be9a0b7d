"""The clients as packages: their contents, their types, and the size of the browser client."""

import gzip
import json
import subprocess
import sys
from pathlib import Path

import pytest

from primetime.core.paths import REPO

BROWSER, PYTHON = REPO / "clients" / "javascript", REPO / "clients" / "python"
BUDGET = 7000  # bytes of the browser client, compressed as servers send it; docs/develop/clients.md says so

# What a program may write, and one line that its types have to refuse.
TYPESCRIPT = """
import { PrimetimeClient, newId } from "primetime-client"
import { followPoll } from "primetime-client/polls"
import { ClientReports } from "primetime-client/reports"
import { ShowClock } from "primetime-client/signal"
import { Ballot } from "primetime-client/votes"
const client = new PrimetimeClient(["https://one.example"], { storage: localStorage, prefix: "p", timeoutMs: 1 })
const id: string = client.send({ show: "quiz", pos_ms: 1, type: "vote", data: { poll: "q1", choice: "a" }, extra: 1 })
const reasons: string[] = client.parked().concat(client.takeParked()).map(({ reason }) => reason)
const trouble: string | null = client.trouble
client.connect().then(() => client.close())
console.log(id, reasons, trouble, client.waiting().length, newId(Date.now()))
const clock = new ShowClock([{ show: "quiz", toMs: 60000, startsAt: new Date() }], { storage: localStorage })
clock.listen().then(() => clock.state === "locked" && clock.now()?.pos_ms)
clock.at("quiz", 1000, () => client.send(clock.stamp({ type: "vote" })))()
new ClientReports(client, { version: "1.0", sample: 1, device: "tv" }).error()
followPoll("https://one.example", "quiz", "final", (poll) => poll.round)
followPoll("https://one.example", "quiz", "final", (poll) => new Ballot(client, "ann").vote(poll, "a", { place: 2 }))
new Ballot(client, "ann").status({ show: "quiz", poll: "final" }).vote?.state === "late"
new PrimetimeClient("https://one.example", { token: async () => false as const }).refreshToken()
// @ts-expect-error: an event has a show
client.send({ pos_ms: 1 })
"""
TYPED = """
from primetime_client import Client, Parked
with Client(["https://one.example"], "outbox.db", timeout_s=1) as client:
    identity: str = client.send({"show": "quiz", "pos_ms": 1})
    parked: list[Parked] = client.parked() + client.take_parked()
    trouble: str | None = client.trouble
"""


@pytest.mark.parametrize(
    ("source", "copy"),
    [
        (BROWSER / "primetime-client.js", "primetime-client.js"),
        (PYTHON / "primetime_client" / "__init__.py", "primetime_client.py"),
    ],
)
def test_the_files_in_the_documentation_are_links_to_those_of_the_packages(source: Path, copy: str) -> None:
    link = REPO / "docs" / "clients" / copy
    assert link.is_symlink() and link.samefile(source)


def test_the_browser_client_stays_within_its_budget() -> None:
    size = len(gzip.compress((BROWSER / "primetime-client.js").read_bytes()))
    assert size <= BUDGET
    assert f"{BUDGET:,} bytes" in (REPO / "docs" / "develop/clients.md").read_text()


def test_a_wheel_of_the_python_client_has_its_types(tmp_path: Path) -> None:
    source, site = tmp_path / "source", tmp_path / "site"
    subprocess.run(["cp", "-r", PYTHON, source], check=True)  # a build leaves things beside what it builds
    pip = [sys.executable, "-m", "pip", "-q", "--disable-pip-version-check"]
    subprocess.run([*pip, "wheel", "--no-deps", "-w", tmp_path, source], check=True)
    subprocess.run([*pip, "install", "--no-deps", "--target", site, *tmp_path.glob("*.whl")], check=True)
    (tmp_path / "program.py").write_text(TYPED)
    mypy = [sys.executable, "-m", "mypy", "--strict", "--config-file=", f"--cache-dir={tmp_path}", "program.py"]
    done = subprocess.run(mypy, cwd=tmp_path, env={"MYPYPATH": str(site)}, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout
    assert (site / "primetime_client" / "py.typed").exists()


@pytest.mark.release  # needs npm and TypeScript
def test_a_package_of_the_browser_client_has_its_types_and_example(tmp_path: Path) -> None:
    packed = subprocess.run(["npm", "pack", "--json", BROWSER], cwd=tmp_path, check=True, capture_output=True)
    archive = tmp_path / json.loads(packed.stdout)[0]["filename"]
    module = tmp_path / "node_modules" / "primetime-client"
    module.mkdir(parents=True)
    subprocess.run(["tar", "-xf", archive, "-C", module, "--strip-components=1"], check=True)
    names = ("client", "token", "signal", "reports", "polls", "votes")
    scripts = {f"primetime-{name}.{kind}" for name in names for kind in ("js", "d.ts")}
    scripts |= {f"primetime-signal-{part}.js" for part in ("worklet", "worker", "decoder")}
    assert {path.name for path in module.iterdir()} == {*scripts, "example.html", "package.json", "README.md"}
    (tmp_path / "program.mts").write_text(TYPESCRIPT)
    options = ["--noEmit", "--strict", "--target", "es2022", "--module", "node16", "--moduleResolution", "node16"]
    done = subprocess.run(["tsc", *options, "program.mts"], cwd=tmp_path, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout
