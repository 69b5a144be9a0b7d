"""The cluster of these tests. `--on TOPOLOGY` uses a running one like inventories/ha.yml, and leaves it running."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.fault.store import Store, running, store


@pytest.fixture(scope="package")
def ha(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Store]:
    if path := request.config.getoption("--on"):
        yield running(Path(path))
        return
    with store(tmp_path_factory.mktemp("topology"), "test-ha") as made:
        yield made
