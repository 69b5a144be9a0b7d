"""Makes every check of every role fail: `verify` names exactly this check and host, and exits with 3.

All: `bin/primetime test --all --group promises`. `test` runs a few, others with each commit.
"""

from __future__ import annotations

import json
import time
from collections.abc import Callable, Iterator
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from primetime.core.paths import REPO
from primetime.inventory.providers import driver_for
from primetime.rolespec.settings import settings_classes
from primetime.topology import load
from primetime.topology.secrets import topology as secrets
from primetime.verify.collect import all_checks
from primetime.verify.runner import SSH_CHECK
from tests.checks.breaking import CONVERGED, Break, do, table, way
from tests.conftest import Cli, Demo
from tests.fault.store import store
from tests.support.rotation import rotating
from tests.support.servers import hudson

SETTLED_S = 120  # a JVM starts, a session ends, a status grows old
QUICK = 3  # in `test`


BESIDE = str(REPO / "tests" / "checks" / "beside.yml")
STAND_IN = str(REPO / "tests" / "checks" / "jenkins.yml")
BACKUP = str(REPO / "tests" / "checks" / "backup.yml")


class Walked(NamedTuple):
    """A promise of an inventory group; `matches the declaration` stands for one operation of the group."""

    group: str
    sentence: str

    def __str__(self) -> str:
        return f"{self.group}: {self.sentence}"


unrepaired: dict[str, Walked] = {}  # by topology; each later test would wait in vain


def walked() -> dict[str, list[Walked]]:
    """Topology → all_checks that its hosts promise, and one operation of each daemon undone by hand; each once."""
    daemons = [group for group, cls in settings_classes().items() if getattr(cls, "services", ())]
    found = [Walked("base", SSH_CHECK)] + [Walked(promise.group, promise.text) for promise in all_checks()]
    found += [Walked(group, CONVERGED.rstrip(": ")) for group in daemons]
    places: dict[str, list[Walked]] = {}
    for topology in ("demo", BESIDE, STAND_IN, "ha", BACKUP):
        groups = set(load(topology).all_groups()) - {walk.group for walks in places.values() for walk in walks}
        if not load(topology).timed:
            groups.discard("monitoring_calendar")  # it would have no show to leave out
        places[topology] = [walk for walk in found if walk.group in groups]
    return places


def cases(topology: str, quick: int) -> list[Any]:
    walks = walked()[topology]
    now = rotating("promises broken", walks, quick) if quick else []
    return [pytest.param(*walk, id=str(walk), marks=() if walk in now else pytest.mark.long) for walk in walks]


def the_way(group: str, sentence: str) -> Break:
    promises = {promise.text: promise for promise in all_checks() if promise.group == group}
    found = way(promises[sentence]) if sentence in promises else table(group).get(sentence)
    assert found, f"{group}: {sentence}: tests/unit/repo/test_checks.py says what to write"
    return found


def verify(cli: Cli, *words: str) -> tuple[int, list[dict[str, str]]]:
    done = cli.run("verify", "--json", *words, check=False)
    return done.returncode, json.loads(done.stdout.splitlines()[-1])["failed"]


def until(settled: Callable[[int, list[dict[str, str]]], bool], cli: Cli, *words: str) -> None:
    """Verify until its exit code and what it names are `settled`."""
    ends = time.monotonic() + SETTLED_S
    while not settled(*(told := verify(cli, *words))):
        assert time.monotonic() < ends, f"verify exits {told[0]} and names {told[1]}"


def whole(code: int, failed: list[dict[str, str]]) -> bool:
    return (code, failed) == (0, [])


@pytest.fixture(scope="module")
def mended(demo: Demo) -> Iterator[Demo]:
    """The demo, of which nothing is broken before all this, and after it."""
    until(whole, demo)
    yield demo
    until(whole, demo)


@pytest.fixture(scope="module")
def beside() -> Iterator[Cli]:
    """The roles that the demo has not, nothing broken, as above."""
    cli = Cli(Path(BESIDE))
    try:
        cli.run("up", "--yes")
        cli.run("converge")
        cli.run("app", "deploy")
        until(whole, cli)
        yield cli
        until(whole, cli)
    finally:
        assert cli.json("down", "--yes")["left"] == []


@pytest.fixture(scope="module")
def stand_in(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cli]:
    """Jenkins' role with Hudson in place of Jenkins."""
    file = tmp_path_factory.mktemp("topology") / "jenkins.yml"
    file.write_text(hudson.topology("test-jenkins-walk"))
    cli = Cli(file)
    try:
        hudson.up(cli)
        cli.run("converge")
        until(whole, cli)
        yield cli
        until(whole, cli)
    finally:
        assert cli.json("down", "--yes")["left"] == []


@pytest.fixture(scope="module")
def paired(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cli]:
    """What the store has only with two NameNodes."""
    with store(tmp_path_factory.mktemp("topology"), "test-paired") as made:
        until(whole, made.demo)
        yield made.demo
        until(whole, made.demo)


@pytest.fixture(scope="module")
def backed_up(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cli]:
    """A store with scheduled backups. Their S3 is a closed port of the host itself, since no check needs a backup."""
    if running := request.config.getoption("--on"):
        yield Cli(Path(running))
        return
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PRIMETIME_HOME", str(tmp_path_factory.mktemp("home")))
        patch.setenv("AWS_ENDPOINT_URL_S3", "http://127.0.0.1:9")
        keys = {"backup_key": "A" * 43 + "=", "backup_aws_keys": "A" * 20 + ":" + "b" * 40}
        secrets.store(load(BACKUP)).set(keys)
        with Cli(Path(BACKUP)).converged() as cli:
            until(whole, cli)
            yield cli


def test_each_check_is_tested_once() -> None:
    walks = [walk for walks in walked().values() for walk in walks]
    assert len(walks) == len(set(walks))


def test_the_checks_of_every_daemon_are_tested() -> None:
    daemons = {group for group, cls in settings_classes().items() if getattr(cls, "services", ())}
    assert daemons - {walk.group for walks in walked().values() for walk in walks} == set()


@pytest.mark.parametrize(("group", "sentence"), cases("demo", QUICK))
def test_verify_names_exactly_what_was_broken(mended: Demo, group: str, sentence: str) -> None:
    names_exactly(mended, "demo", group, sentence)


@pytest.mark.parametrize(("group", "sentence"), cases(BESIDE, 0))
def test_verify_names_exactly_what_was_broken_in_roles_that_the_demo_lacks(
    beside: Cli, group: str, sentence: str
) -> None:
    names_exactly(beside, BESIDE, group, sentence)


@pytest.mark.parametrize(("group", "sentence"), cases(STAND_IN, 0))
def test_verify_names_exactly_what_was_broken_of_jenkins(stand_in: Cli, group: str, sentence: str) -> None:
    names_exactly(stand_in, STAND_IN, group, sentence)


@pytest.mark.parametrize(("group", "sentence"), cases("ha", 0))
def test_verify_names_exactly_what_was_broken_of_two_namenodes(paired: Cli, group: str, sentence: str) -> None:
    names_exactly(paired, "ha", group, sentence)


@pytest.mark.parametrize(("group", "sentence"), cases(BACKUP, 0))
def test_verify_names_exactly_what_was_broken_of_the_backup(backed_up: Cli, group: str, sentence: str) -> None:
    names_exactly(backed_up, BACKUP, group, sentence)


def names_exactly(cli: Cli, topology: str, group: str, sentence: str) -> None:
    wrong, node = the_way(group, sentence), load(topology).in_group(group)[0].name
    role = group.replace("_", "/", 1)

    def is_it(broken: dict[str, str]) -> bool:
        if (broken["node"], broken["role"]) != (node, role):
            return False
        return broken["promise"] == sentence or (
            f"{sentence}: " == CONVERGED and broken["promise"].startswith(CONVERGED)
        )

    def follows(broken: dict[str, str]) -> bool:
        on_the_host = f"{broken['role']}: {broken['promise']}"
        anywhere = f"{broken['node']}: {on_the_host}"
        return any(
            fnmatchcase(anywhere, pattern) or (broken["node"] == node and fnmatchcase(on_the_host, pattern))
            for pattern in wrong.also
        )

    def named(code: int, failed: list[dict[str, str]]) -> bool:
        return code == 3 and any(map(is_it, failed)) and all(is_it(broken) or follows(broken) for broken in failed)

    assert topology not in unrepaired, f"not run, since this was not repaired: {unrepaired[topology]}"
    try:
        do(wrong.how, cli, node)
        until(named, cli)
    finally:
        try:
            do(wrong.mend, cli, node)
            until(whole, cli, "--node", node)
        except AssertionError:
            unrepaired[topology] = Walked(group, sentence)
            restart_and_converge(cli, node)
            del unrepaired[topology]
            raise


def restart_and_converge(cli: Cli, node: str) -> None:
    """Repair a host for the next test. Most faults are files in /run."""
    driver = driver_for(load(str(cli.topology)))
    driver.reboot_node(next(each for each in driver.list_nodes() if each.name == node))
    cli.run("converge")
    until(whole, cli)
