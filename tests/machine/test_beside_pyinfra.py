"""Runs each deploy of tests/deploys with plain pyinfra and as a role, on two hosts, and compares what happens.

A folder with a deploy's name has more files for the project. Deploys named `fails_*` must exit with 1.
"""

import json
import re
import shutil
import sys
from dataclasses import dataclass
from pathlib import Path

import pytest

from primetime.core.paths import REPO
from primetime.inventory.live import live
from primetime.topology import load
from tests.support.projects import Project

pytestmark = pytest.mark.release

DEPLOYS, NODES, ROLE = REPO / "tests/deploys", ("box-1", "box-2"), "roles/trial/deploy.py"
TOPOLOGY = """name: test-beside-pyinfra
provider: nspawn
image: bookworm
shows: [rehearsal]
groups:
  box: {roles: [%s], count: 2, memory_mb: 256}
"""
INVENTORY = "from primetime.inventory import pyinfra_groups\nglobals().update(pyinfra_groups())\n"
LISTING = r"find /srv/trial ! -name steps -printf '%p %y %m %u\n' -type f -exec grep -aH '' {} \; | cat -v | sort"


@dataclass
class Bench:
    project: Project
    hosts: list

    def begin(self, name, file=ROLE):
        """Make a new project with one deploy, and empty the hosts' folder."""
        folder = self.project.folder
        shutil.rmtree(folder, ignore_errors=True)
        shutil.copytree(DEPLOYS / "lib", folder / "lib")
        if (DEPLOYS / name).is_dir():
            shutil.copytree(DEPLOYS / name, folder, dirs_exist_ok=True)
        self.project.write(file, (DEPLOYS / f"{name}.py").read_text())
        self.project.write("primetime.toml", 'topology = "boxes"')
        self.project.write("inventories/boxes.yml", TOPOLOGY % ("trial" if file == ROLE else "base"))
        self.project.write("inventory.py", INVENTORY)
        for host in self.hosts:
            host.run("rm -rf /srv/trial; mkdir -m 777 /srv/trial")

    def run(self, command, code=0, **variables):
        cached = {"PYTHONPYCACHEPREFIX": sys.pycache_prefix or ""}
        return self.project.shell(f"python -P -m {command}", code, PYTHONPATH=str(REPO), **cached, **variables)

    def converge(self, options="", **variables):
        return json.loads(self.run(f"primetime converge --json {options}", **variables).stdout)

    def effects(self, output):
        steps = sorted(line for host in self.hosts for line in host.run("cat /srv/trial/steps || true").splitlines())
        files = [
            path for path in self.project.folder.rglob("*") if path.is_file() and path.suffix not in (".pyc", ".log")
        ]
        return {
            "order": [line.partition(" ")[2] for line in steps],
            "hosts": [host.run(LISTING).splitlines() for host in self.hosts],
            "project": {path: path.read_bytes() for path in files},
            "output": sorted(re.findall("says .*", output)),
        }


@pytest.fixture(scope="module")
def bench(tmp_path_factory):
    root = tmp_path_factory.mktemp("beside")
    bench = Bench(Project(root / "show", Path(sys.executable).parent), [])
    bench.begin("order")
    bench.project.write(ROLE, "print()")  # with a role, the hosts get an ordinary server's packages
    (root / "boxes.yml").write_text(TOPOLOGY % "base")
    try:
        bench.run("primetime up --yes")
        bench.converge()
        bench.hosts = list(map(live(load(str(root / "boxes.yml"))).host, NODES))
        yield bench
    finally:
        bench.run("primetime down --yes --purge")


def named(changes):
    """Without titles of roles, and without the host that pyinfra happens to choose."""
    short = [(node, name.rpartition(" | ")[2]) for node, name in changes]
    return sorted(("any" if name == "On any host" else node, name) for node, name in short)


def printed_changes(output):
    """(host, operation) for each host of a line, without the removal of the previous case's role."""
    lines = re.findall(r"(?m)^changed (box-.(?:, box-.)*): (?!.*\| (?:Remove|Delete) )(.*)", output)
    return [(node, name) for nodes, name in lines for node in nodes.split(", ")]


CASES = [(file.stem, ROLE) for file in sorted(DEPLOYS.glob("*.py"))] + [("order", "deploy.py"), ("paths", "deploy.py")]


@pytest.mark.parametrize(("name", "file"), CASES)
def test_a_deploy_does_the_same_as_under_pyinfra(bench, name, file):
    code = int(name.startswith("fails_"))
    bench.begin(name, file)
    plain = bench.run(f"pyinfra -y --json inventory.py {file}", code)
    expected = bench.effects(plain.stdout + plain.stderr)
    assert not code or "before" in expected["order"] or "Argument type error" in plain.stderr

    bench.begin(name, file)
    ours = bench.run("primetime converge --verbose", code)
    for aspect, found in bench.effects(ours.stdout).items():
        assert found == expected[aspect], aspect

    if report := re.search(r"(?ms)^\{.*", plain.stdout):  # pyinfra prints none if it stops early
        results = json.loads(report[0])["results"]
        changes = [(node, each["names"][0]) for each in results["operations"] for node in each["success"]]
        assert named(printed_changes(ours.stdout)) == named(changes)
        assert re.findall(r"(box-.): .* failed\b", ours.stderr) == results["failed_hosts"]
    else:
        assert name in ("fails_at_loading", "fails_in_operation", "fails_over_limit")
    for number, line in enumerate((bench.project.folder / file).read_text().splitlines(), 1):
        assert "# the mistake" not in line or f"{file}:{number}: " in ours.stderr


@pytest.mark.parametrize("name", ["conditions", "paths", "users"])
def test_a_dry_run_changes_nothing_and_its_plan_names_every_change(bench, name, tmp_path):
    bench.begin(name)
    before = bench.effects("")["hosts"]
    plan = bench.converge(f"--dry-run --save {tmp_path}/plan")["plan"]
    assert bench.effects("")["hosts"] == before
    changed = {(each["node"], each["operation"]) for each in bench.converge(f"--plan {tmp_path}/plan")["changes"]}
    assert changed and changed <= {(each["node"], each["operation"]) for each in plan if each["outcome"] != "same"}


def test_a_new_file_and_a_changed_variable_are_applied_after_converges_without_changes(bench):
    bench.begin("order")
    bench.project.write("pages/old", "")
    text = """import os
from pyinfra.operations import files
files.sync(name="Sync", src="pages", dest="/srv/trial/pages")
files.file(name="Mode", path="/srv/trial/file", mode=os.environ.get("MODE", "644"))
"""
    bench.project.write(ROLE, text)
    assert [bench.converge()["changed"] for _ in range(4)][1:] == [0, 0, 0]
    bench.project.write("pages/new", "")
    assert {each["operation"] for each in bench.converge(MODE="600")["changes"]} == {"Trial | Sync", "Trial | Mode"}
