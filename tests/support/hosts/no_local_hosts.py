"""Keeps tests without hosts away from this machine's real state."""

from collections.abc import Iterator

import pytest

from primetime.core.filesystem import file_lock
from primetime.drivers.nspawn import leftovers, network, state
from primetime.drivers.vagrant import containers
from primetime.inventory import providers
from primetime.providers.local import background


@pytest.fixture(scope="module")
def no_local_hosts(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    """Empty folders instead of /var/lib/primetime, /run/primetime and LXC's, for code that looks for local hosts."""
    root = tmp_path_factory.mktemp("machine")
    with pytest.MonkeyPatch.context() as patch:
        for module in (background, file_lock, leftovers, network, providers, state):
            for name in {"STATE", "RUN"} & vars(module).keys():
                patch.setattr(module, name, root / name.lower())
        patch.setattr(containers, "folder", lambda: root / "lxc")
        yield
