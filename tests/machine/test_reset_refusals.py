"""`demo reset` reports when there is nothing to reset, and does not touch other topologies."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from primetime.drivers.nspawn import leftovers
from primetime.inventory.clients.redis import client_of
from primetime.inventory.live import live
from primetime.inventory.providers import driver_for
from primetime.topology import load
from tests.conftest import Cli

pytestmark = pytest.mark.release

TEXT = (
    "name: {name}\nprovider: nspawn\nimage: bookworm\nshows: [quiz]\npartial: true\n"
    "groups:\n  redis: {{roles: [redis], count: 1, memory_mb: 128}}\n"
)


@contextmanager
def topology(folder: Path, name: str) -> Iterator[Cli]:
    path = folder / f"{name}.yml"
    path.write_text(TEXT.format(name=name))
    try:
        yield Cli(path)
    finally:
        leftovers.sweep(name)


def keys(cli: Cli) -> int:
    client = client_of(live(load(str(cli.topology))))
    assert client
    return int(client.dbsize())


def show(cli: Cli) -> None:
    """What a show leaves: counts, and a cable that is slow."""
    declared = load(str(cli.topology))
    client = client_of(live(declared))
    assert client
    client.set("total:quiz", 7)
    driver = driver_for(declared)
    driver.ex_delay(driver.list_nodes()[0], 5)


def faults(cli: Cli) -> list[str]:
    return [str(fault) for node in driver_for(load(str(cli.topology))).list_nodes() for fault in node.extra["faults"]]


def test_resetting_one_topology_does_not_touch_another(tmp_path: Path) -> None:
    with topology(tmp_path, "test-reset-a") as one, topology(tmp_path, "test-reset-b") as other:
        for each in (one, other):
            each.run("demo")
            show(each)
        result = one.json("demo", "reset")
        assert result["healed"] == ["ended fault: delay 5 ms"]
        assert (keys(one), faults(one)) == (0, [])
        assert (keys(other), faults(other)) == (1, ["delay 5 ms"])
        assert one.json("demo", "reset")["healed"] == []


def test_without_a_demo_there_is_a_clear_error(tmp_path: Path) -> None:
    with topology(tmp_path, "test-reset-none") as none:
        refused = none.run("demo", "reset", check=False)
    assert refused.returncode == 1
    assert "test-reset-none is not running: start it with bin/primetime demo -t" in refused.stderr
