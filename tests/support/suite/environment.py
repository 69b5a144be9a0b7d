"""Keeps the caller's keys, records and time factor away from all tests, and gives them the factor of the run."""

import pytest

from primetime.core.paths import HOME_VARIABLE
from primetime.core.waiting import FACTOR_VARIABLE
from tests.support import waiting
from tests.support.runner.suite_speed import measure_time_factor
from tests.support.suite import shards


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--on", metavar="TOPOLOGY", help="the demo's tests on this topology, which is up and stays up")
    parser.addoption("--time-factor", type=float, help="stretch all time limits by this (default: measured)")


def pytest_configure(config: pytest.Config) -> None:
    patch = pytest.MonkeyPatch()
    config.add_cleanup(patch.undo)
    patch.delenv(FACTOR_VARIABLE, raising=False)
    patch.setattr(waiting, "factor", config.option.time_factor or measure_time_factor())


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item):
    """Give the factor to the commands of slow tests on hosts too. Some of the other tests wait for time-outs."""
    is_on_hosts = not shards.matches(item.nodeid, shards.LOCAL)
    with pytest.MonkeyPatch.context() as patch:
        if is_on_hosts and item.get_closest_marker("release"):
            patch.setenv(FACTOR_VARIABLE, str(waiting.factor))
        return (yield)


@pytest.fixture(scope="session", autouse=True)
def own_home(pytestconfig: pytest.Config, tmp_path_factory: pytest.TempPathFactory):
    """Only the topology of `--on` needs the caller's keys."""
    with pytest.MonkeyPatch.context() as patch:
        if not pytestconfig.option.on:
            patch.setenv(HOME_VARIABLE, str(tmp_path_factory.mktemp("home")))
        yield
