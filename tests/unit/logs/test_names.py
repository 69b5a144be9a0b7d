"""`logs NAME` takes a unit, a role or a host."""

from dataclasses import replace

import pytest

from primetime.cli import _run, journal
from primetime.core.terminal.console import Console
from primetime.logs.names import Named, sort_names
from primetime.topology import load
from primetime.workflows.hosts.logs import LogsRead

REDIS = ["primetime-redis", "primetime-redis-exporter"]


@pytest.mark.parametrize(
    ("words", "named"),
    [
        (["redis"], Named(REDIS, [], [])),
        (["hbase/master"], Named(["primetime-hbase-master"], [], [])),
        (["store-1"], Named([], [], ["store-1"])),
        (["store"], Named([], [], ["store"])),
        (["ssh,hbase-*", "store-1"], Named([], ["ssh", "hbase-*"], ["store-1"])),
    ],
)
def test_each_word_has_one_meaning(words, named):
    assert sort_names(load("demo"), words) == named


def test_a_role_stands_for_all_its_services():
    assert {"primetime-hbase-master", "primetime-hbase-regionserver"} <= set(
        sort_names(load("demo"), ["hbase"]).services
    )


def test_a_declared_file_with_the_name_of_a_role_or_group_is_read():
    files = {name: {"path": f"/var/log/{name}.log"} for name in ("redis", "store")}
    topology = replace(load("demo"), settings={"logs_sender_files": files})
    assert sort_names(topology, ["redis", "store"]) == Named(["redis", *REDIS, "store"], [], [])


def test_the_words_add_to_the_options(monkeypatch):
    asked = []

    def read_logs(topology, selection, query, on_line, checks_units):
        asked.append((selection.hosts, query.units))
        return LogsRead(0, {}, True)

    monkeypatch.setattr(journal, "read_logs", read_logs)
    assert _run(["logs", "redis", "store-1", "--unit", "ssh", "-t", "demo"], Console()) == 0
    assert asked == [(("store-1",), ("ssh", *REDIS))]
