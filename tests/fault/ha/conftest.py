"""The cluster of these tests. `--on TOPOLOGY` takes a running one, for all but the upgrade's tests."""

import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.conftest import Cli
from tests.fault.ha import released
from tests.fault.ha.released import Upgrade
from tests.fault.store import Store, running
from tests.support.aws.bucket_server import bucket_server
from tests.support.suite.capabilities import require
from tests.support.waiting import wait_for

S3 = "203.0.113.224"  # this machine gets it for the tests, because the bucket must be outside the cluster's network
WHOLE_S = 600


@pytest.fixture(scope="package")
def bucket_url() -> Iterator[str]:
    subprocess.run(["ip", "address", "replace", f"{S3}/32", "dev", "lo"], check=True)
    try:
        with bucket_server(address=S3) as server:
            yield server.url
    finally:
        subprocess.run(["ip", "address", "del", f"{S3}/32", "dev", "lo"], check=True)


@pytest.fixture(scope="package")
def upgrade(tmp_path_factory: pytest.TempPathFactory, bucket_url: str) -> Iterator[Upgrade]:
    require("history")
    folder = tmp_path_factory.mktemp("t")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PRIMETIME_HOME", str(folder / "home"))
        then = released.create_project(folder, bucket_url)
        now = Cli(then.topology)
        try:
            released.create_cluster(then)
            before = released.fill(then)
            yield Upgrade(now, before, released.upgrade(now))
        finally:
            assert now.json("down", "--yes", "--purge", "--during-show")["left"] == []


@pytest.fixture(scope="package")
def store(request: pytest.FixtureRequest) -> Store:
    return running(Path(request.config.getoption("--on") or request.getfixturevalue("upgrade").now.topology))


@pytest.fixture
def ha(store: Store) -> Store:
    """The store, when the fault of the test before is over."""
    wait_for(store.is_ready, "a whole store", WHOLE_S)
    return store
