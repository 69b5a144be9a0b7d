"""Compares `verify` with plain pytest. The name of each test in sample_checks/ has its expected outcome."""

import os
import re
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree

from primetime.core.paths import REPO
from primetime.rolespec.built_in import BUILT_IN
from primetime.verify.check_files import check_text

SAMPLES = Path(__file__).with_name("sample_checks")
# The checks that follow from declarations are functions with more arguments, so pytest needs a case for each.
COMMON = """
import pytest, testinfra
from primetime.rolespec.settings import settings_classes
from primetime.verify import collect

def cases():
    for host in testinfra.get_hosts(["primetime://all"]):
        node = host.backend.cluster.node(host.backend.hostname)
        for group in filter(settings_classes().get, node.groups):
            for check in collect.checks_of(group, node.settings(settings_classes()[group])):
                if check.given and (not check.once or node.peers(group)[0].name == node.name):
                    yield pytest.param(host, node, check, id=f"primetime://{node.name}={check.text};")

@pytest.mark.parametrize("host, node, check", list(cases()))
def test_common(host, node, check):
    given = dict(host=host, node=node, network=host.backend.cluster.network(), group=check.group, **check.given)
    check.function(**{name: given[name] for name in check.arguments})
"""


def write_samples(project):
    project.write("primetime.toml", "")
    project.write("roles/trial/deploy.py", "from pyinfra.operations import files\nfiles.directory('/srv/trial')")
    for file in SAMPLES.rglob("*.txt"):
        project.write(str(file.relative_to(SAMPLES).with_suffix("")), file.read_text())


def expected(name):
    return re.search("passed|failed|skipped", name)[0]


def cases_in(report):
    """(class name, name, outcome) of each test in a JUnit report."""
    for test in ElementTree.parse(report).iter("testcase"):
        tags = {part.tag for part in test}
        outcome = "failed" if tags & {"failure", "error"} else "skipped" if "skipped" in tags else "passed"
        yield test.get("classname"), test.get("name"), outcome


def plain_pytest(folder, topology, report, *words):
    """Run pytest as a user would. Returns its exit code, and (host, check, outcome) of each test."""
    command = [sys.executable, "-m", "pytest", "-p", "primetime.pytest_plugin", "-p", "no:primetime"]
    command += ["-p", "no:cacheprovider", "--hosts=primetime://all", f"--junitxml={report}", *words]
    code = subprocess.run(command, cwd=folder, env=os.environ | {"PRIMETIME_TOPOLOGY": str(topology)}).returncode
    results = []
    for _, name, outcome in cases_in(report):
        host, text = (re.findall(r"primetime://([a-z]+-\d+)(?:=(.*);)?", name) or [("", "")])[0]
        results.append((host, text or check_text(name.partition("[")[0]), outcome))
    return code, results


def compare_built_in(cli, folder):
    """Assert that both give the same results for the built-in checks. Returns (host, check, outcome) of each."""
    (folder / "test_common.py").write_text(COMMON)
    files = [folder / "test_common.py", *(file for role in BUILT_IN for file in REPO.glob(f"roles/{role}/verify.py"))]
    options = ("-q", "-c", os.devnull, f"--rootdir={folder}", "--noconftest")
    _, plain = plain_pytest(cli.topology.parent, cli.topology, folder / "plain.xml", *options, *files)
    cli.run("verify", "--junit", str(folder / "ours.xml"), check=False)
    ours = {
        (where.partition(".")[0], name, outcome)
        for where, name, outcome in cases_in(folder / "ours.xml")
        if name != "answers ssh" and not name.startswith("matches the declaration")
    }
    assert ours == set(plain)
    return ours
