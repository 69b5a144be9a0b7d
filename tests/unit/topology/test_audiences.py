"""Audiences and suggestions in a topology. Invalid ones are in bad_topologies.yml."""

from pathlib import Path

import pytest

from primetime import topology
from primetime.core import paths
from primetime.core.errors import UsageError
from primetime.data.storage.warehouse.audiences import Audience, Shows, Suggestions
from tests.support.valid_topology import GOOD

WEEKLY = "{name: quiz, start: '2026-11-21 20:15', time_zone: Europe/Berlin, lasts: 90m, updates: 1e6, within: 5s}"


def declared(text: str, shows: str = "[quiz-20261121]") -> Audience:
    text = f"{GOOD.replace('[quiz-20261121]', shows)}audiences: {{some: {text}}}\n"
    return topology.parse(text, "t.yml").audiences["some"]


@pytest.mark.parametrize(
    ("text", "means"),
    [
        (
            "{did: vote, in: 3 of the last 5 shows, not_in: this one}",
            Audience(("vote",), 3, Shows(last=5), Shows(this=True)),
        ),
        ("{did: [vote, answer], in: The last  show}", Audience(("vote", "answer"), 1, Shows(last=1))),
        ("{in: 2 of the last 3}", Audience((), 2, Shows(last=3))),
        ("{not_in: the last 4 shows}", Audience(without=Shows(last=4))),
        ("{in: quiz-20261121, not_in: [quiz-20261121]}", Audience((), 1, *[Shows(named=("quiz-20261121",))] * 2)),
    ],
)
def test_an_audience_reads_as_it_is_written(text: str, means: Audience) -> None:
    assert declared(text) == means


def test_a_broadcast_of_a_series_is_a_show() -> None:
    assert declared("{in: quiz-20261128}", f"[{WEEKLY}]").within == Shows(named=("quiz-20261128",))


def test_the_last_shows_are_those_before_this_one() -> None:
    newest_first = ["d", "c", "b", "a"]
    assert Shows(this=True).of(newest_first) == ["d"]
    assert Shows(last=2).of(newest_first) == ["c", "b"]
    assert Shows(named=("a", "x")).of(newest_first) == ["a"]


def test_suggestions_have_defaults() -> None:
    text = f"{GOOD}suggestions: {{type: open, item: data.item.id}}\n"
    assert topology.parse(text, "t.yml").suggestions == Suggestions("open", ("item", "id"), ("similar", "friends"), 5)


@pytest.fixture
def queries(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The folder `audiences` of a project of one's own."""
    (tmp_path / "audiences").mkdir()
    monkeypatch.setenv(paths.PROJECT_VARIABLE, str(tmp_path))
    return tmp_path / "audiences"


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_an_audience_can_be_a_query_in_a_file(queries: Path, encoding: str) -> None:
    query = "SELECT viewer\r\nFROM events -- Spaß\r\n"
    (queries / "givers.sql").write_bytes(query.encode(encoding))
    assert declared("givers.sql").sql == declared("audiences/givers.sql").sql == query


def test_a_file_without_a_query_is_refused(queries: Path) -> None:
    (queries / "empty.sql").write_text("-- later\n")
    with pytest.raises(UsageError, match="contains no query: write SELECT viewer FROM"):
        declared("empty.sql")
    with pytest.raises(UsageError, match=r"/audiences/none.sql does not exist"):
        declared("none.sql")


WITH_WAREHOUSE = GOOD.replace("[redis]", "[warehouse]").replace("count: 2, memory_mb: 256", "count: 1, memory_mb: 2048")


def test_only_where_spark_is_asked_for_a_host_has_it() -> None:
    assert "warehouse_spark" not in topology.parse(WITH_WAREHOUSE, "t.yml").nodes[0].groups
    asked = topology.parse(f"{WITH_WAREHOUSE}  warehouse_engine: spark\n", "t.yml")
    assert "warehouse_spark" in asked.nodes[0].groups


def test_a_host_that_is_too_small_for_spark_is_refused() -> None:
    small = WITH_WAREHOUSE.replace("2048", "1024")
    with pytest.raises(UsageError, match=r"t\.yml:6:\d+: group cache: 1024 MiB is too little .*: write 2048"):
        topology.parse(f"{small}  warehouse_engine: spark\n", "t.yml")
