"""Hides the user's keys, records and running demo from tests without hosts."""

import tempfile
from collections.abc import Generator, Iterator
from pathlib import Path

import pytest

from primetime.core import connections
from primetime.core.messages import masking


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report() -> Generator[None, pytest.CollectReport, pytest.CollectReport]:
    """An empty PRIMETIME_HOME while files are imported, because some of them load topologies."""
    with tempfile.TemporaryDirectory() as home, pytest.MonkeyPatch.context() as patch:
        patch.setenv("PRIMETIME_HOME", home)
        return (yield)


@pytest.fixture(scope="module", autouse=True)
def module_home(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """An empty PRIMETIME_HOME for each file of tests."""
    with pytest.MonkeyPatch.context() as patch:
        home = tmp_path_factory.mktemp("home")
        patch.setenv("PRIMETIME_HOME", str(home))
        patch.delenv("PRIMETIME_TOPOLOGY", raising=False)  # tests run `converge --yes` without naming a topology
        patch.setattr(masking, "_concealed", {})  # the secrets of other files may be ordinary words in this one
        patch.setattr(connections, "_routes", {})  # moto gives the same addresses to the hosts of other files
        yield home
