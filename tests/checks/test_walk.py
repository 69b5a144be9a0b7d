"""Makes each kind of check of every role fail: `verify` names exactly this check and host, and exits with 3.

During an outage (see `Break`), it may name other checks too.

All: `bin/primetime test --release --group checks`. `test --hosts` runs those in QUICK of walk.py.
tests/fault/ha/test_checks.py has the checks of a store with two NameNodes.
"""

from collections.abc import Iterator
from pathlib import Path

import pytest

from primetime.rolespec.settings import settings_classes
from primetime.topology import load
from primetime.topology.secrets import topology as secrets
from tests.checks.walk import (
    BACKUP,
    BESIDE,
    EXAMPLES,
    QUICK,
    STAND_IN,
    Walked,
    batches,
    cases,
    names_exactly,
    until,
    walked,
    whole,
)
from tests.conftest import Cli, Demo
from tests.support.servers import hudson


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
        assert cli.json("down", "--yes", "--purge")["left"] == []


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
        assert cli.json("down", "--yes", "--purge")["left"] == []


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
    batched = [walk for topology in walked() for batch in batches(topology).values() for walk in batch]
    assert sorted(batched) == sorted(set(walks))
    assert batches("demo").keys() >= QUICK
    assert set(map(str, walks)) >= EXAMPLES


def test_the_checks_of_every_daemon_are_tested() -> None:
    daemons = {group for group, cls in settings_classes().items() if getattr(cls, "services", ())}
    assert daemons - {walk.group for walks in walked().values() for walk in walks} == set()


@pytest.mark.parametrize("walks", cases("demo"))
def test_verify_names_exactly_what_was_broken(mended: Demo, walks: list[Walked]) -> None:
    names_exactly(mended, "demo", walks)


@pytest.mark.parametrize("walks", cases(BESIDE))
def test_verify_names_exactly_what_was_broken_in_roles_that_the_demo_lacks(beside: Cli, walks: list[Walked]) -> None:
    names_exactly(beside, BESIDE, walks)


@pytest.mark.parametrize("walks", cases(STAND_IN))
def test_verify_names_exactly_what_was_broken_of_jenkins(stand_in: Cli, walks: list[Walked]) -> None:
    names_exactly(stand_in, STAND_IN, walks)


@pytest.mark.parametrize("walks", cases(BACKUP))
def test_verify_names_exactly_what_was_broken_of_the_backup(backed_up: Cli, walks: list[Walked]) -> None:
    names_exactly(backed_up, BACKUP, walks)
