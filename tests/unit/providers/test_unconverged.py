"""After a failure, only the hosts in question are asked whether they were ever converged."""

from functools import partial
from types import SimpleNamespace

import pytest

from bench.ports import free_port
from primetime.cli import _parser, events
from primetime.core.errors import PrimetimeError
from primetime.core.terminal.console import Console
from primetime.data.storage.hbase import Hbase
from primetime.providers import unconverged
from primetime.shows.ledger import check
from primetime.topology import load

ANSWERS = {"store-1": "never\n", "store-2": "", "third-1": "never\n"}  # no other host answers


@pytest.mark.parametrize(
    ("names", "down", "asked", "found"),
    [
        (["store-1", "store-2"], [], ["store-1", "store-2"], ["store-1"]),
        (["store-1", "third-1"], ["store-1"], ["third-1"], ["third-1"]),
        ([], [], [], []),
        (None, [], [node.name for node in load("ha").nodes], ["store-1", "third-1"]),
    ],
)
def test_it_asks_the_named_hosts_that_run(monkeypatch, names, down, asked, found):
    logins = []

    def log_in(name):
        logins.append(name)
        if name not in ANSWERS:
            raise PrimetimeError(f"{name} does not answer")
        return SimpleNamespace(run=lambda *_: ANSWERS[name])

    monkeypatch.setattr(unconverged, "live", lambda _: SimpleNamespace(down=down, host=log_in))
    assert unconverged.find(load("ha"), names) == found
    assert sorted(logins) == sorted(asked)


def read_ledger(topology, hbase, monkeypatch):
    monkeypatch.setattr(check, "client_of", lambda _: None)
    monkeypatch.setattr(check.spool_survey, "awaiting_adoption", lambda _: [])
    check.of_cluster(SimpleNamespace(topology=topology), hbase)


def read_events(topology, hbase, monkeypatch, options=()):
    monkeypatch.setattr(events, "live", lambda _: None)
    monkeypatch.setattr(events, "hbase_of", lambda _: hbase)
    words = ["events", "quiz", "-t", "ha", *options]
    events.run(_parser(words).parse_args(words), Console())


@pytest.mark.parametrize(
    "read", [read_ledger, *(partial(read_events, options=words) for words in ([], ["--viewer", "ann"], ["--csv"]))]
)
@pytest.mark.parametrize("converged", [0, 1])
def test_hbase_is_waited_for_only_if_one_of_its_gateways_was_converged(monkeypatch, read, converged):
    def find(_, names):
        asked.append(names)
        return names[converged:]

    def pause(_):
        pauses.append(1)
        if len(pauses) == 3:
            raise PrimetimeError("it still waits")

    asked, pauses = [], []
    monkeypatch.setattr(unconverged, "find", find)
    monkeypatch.setattr("primetime.data.storage.tables.events.pause", pause)
    advice = r"refused.*: store-1, store-2, third-1 were never converged: run .* converge"
    ending = "it still waits" if converged else advice
    with pytest.raises(PrimetimeError, match=ending):
        read(load("ha"), Hbase("127.0.0.1", free_port()), monkeypatch)
    assert (len(asked), len(pauses)) == (1, 3 * converged)
