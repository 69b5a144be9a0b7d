"""Adds the hosts `primetime://SELECTION[@TOPOLOGY]` to testinfra, with the fixtures and marks of checks.

pytest loads this module in every run, also of other projects, so the rest of primetime is imported late.
"""

from __future__ import annotations

import sys
from typing import Any

import pytest
from testinfra.backend import BACKENDS

SCHEME = "primetime://"
BACKEND_MODULE = "primetime.verify.cluster_backend"
BACKENDS["primetime"] = f"{BACKEND_MODULE}.ClusterBackend"


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "daemon(group, ...): the inventory groups whose hosts this check is for")
    config.addinivalue_line("markers", "timeout(seconds): the time limit of this check in primetime verify")


@pytest.hookimpl(tryfirst=True)
def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """testinfra would drop the end of `hdfs/namenode` as a URL's path, and so select other hosts."""
    if given := getattr(metafunc.config.option, "hosts", None):
        metafunc.config.option.hosts = ",".join(map(_quoted, given.split(",")))
    if given := getattr(metafunc.module, "testinfra_hosts", None):
        vars(metafunc.module)["testinfra_hosts"] = list(map(_quoted, given))
    hosts = getattr(metafunc.config.option, "hosts", None) or given
    if SCHEME in str(hosts) and "_primetime_group" in metafunc.fixturenames:
        from primetime.verify.pytest_items import groups_of_test

        groups = groups_of_test(metafunc.definition) or ["base"]
        metafunc.parametrize("_primetime_group", groups, ids=[f"{SCHEME}{group}" for group in groups], indirect=True)


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Keep a check only for the hosts of its groups."""
    if BACKEND_MODULE in sys.modules:  # testinfra imports it for the first host
        from primetime.verify.pytest_items import is_for_its_host

        items[:] = filter(is_for_its_host, items)


@pytest.fixture(scope="module")
def _primetime_backend(_testinfra_host: Any) -> Any:
    if _testinfra_host.backend.NAME != "primetime":
        pytest.fail(f"node, network and group need a host of primetime: add --hosts={SCHEME}all", pytrace=False)
    return _testinfra_host.backend


@pytest.fixture(scope="module")
def node(_primetime_backend: Any) -> Any:
    """The host's LiveNode: its name, address, settings, peers and secrets."""
    return _primetime_backend.cluster.node(_primetime_backend.node_name)


@pytest.fixture(scope="module")
def network(_primetime_backend: Any) -> Any:
    """The listening ports of all hosts, and the packets that pass against the declaration."""
    return _primetime_backend.cluster.network()


@pytest.fixture
def _primetime_group(request: pytest.FixtureRequest, _primetime_backend: Any) -> Any:
    return request.param


@pytest.fixture
def group(_primetime_group: str) -> str:
    """The inventory group for which the check runs."""
    return _primetime_group


def _quoted(host: str) -> str:
    return SCHEME + host.removeprefix(SCHEME).replace("/", "%2F") if str(host).startswith(SCHEME) else host
