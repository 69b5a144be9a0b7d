"""Votes that no shipper has stored yet prevent "no events are missing" and a final result, until one stores them."""

import pytest

from primetime.cli import archive as archive_command
from primetime.shows.ledger import unread_segments
from primetime.topology import load
from primetime.workflows.data import archive
from tests.support.poll_studio import Studio
from tests.support.polls import ballot
from tests.support.servers.collector_server import collector


@pytest.fixture
def studio(tmp_path, server, monkeypatch):
    with Studio(tmp_path, server, monkeypatch) as studio:
        yield studio


def declare_extra(studio, roles):
    studio.declare("[a, b]")
    file = studio.folder / "studio.yml"
    group = f"  extra: {{roles: [{roles}], count: 1, memory_mb: 384}}\n"
    file.write_text(file.read_text().replace("groups:\n", f"groups:\n{group}"))
    studio.topology = load(str(file))


def test_adding_the_shipper_stores_the_votes_of_a_lone_collector(studio):
    declare_extra(studio, "collector")
    studio.poll("open")
    studio.vote(ann="a")
    studio.members["extra-1"] = studio.enter_context(collector(tokens="off", shows=(studio.show,)))
    studio.send([ballot(user, "b", show=studio.show) for user in ("bob", "cyd")], "extra-1")
    studio.poll("close", "--grace", "0")

    for done in (studio.run("ledger"), studio.poll("result")):
        assert done.code == 3
        assert "extra-1 has a collector without a shipper" in done.text
        assert "no events are missing" not in done.text and "final:" not in done.text.splitlines()[-1]

    declare_extra(studio, "collector, shipper")
    studio.ship()
    result = studio.poll("result")
    assert (result.code, result.data["votes"]) == (0, {"a": 1, "b": 2})
    assert studio.run("ledger").text.endswith("no events are missing\n")


def test_an_archive_exits_0_only_with_every_acknowledged_event(studio, monkeypatch, tmp_path):
    def write(folder):
        done = studio.run("archive", "quiz", "--to", tmp_path / folder)
        return done.code, done.data["events"], done.out.splitlines()[-1]

    monkeypatch.setattr(archive_command, "live", studio.inventory)
    monkeypatch.setattr(archive, "hbase_of", lambda _: studio.hbase)
    monkeypatch.setattr(unread_segments, "CATCH_UP_S", 0)
    studio.launch("collector-2")
    studio.vote(ann="a")
    studio.members["collector-1"].stop()  # seals its segment
    studio.ship()
    studio.send([ballot("bob", "b", show=studio.show)], "collector-2", token_s=-5)
    code, events, last = write("early")
    assert (code, events) == (3, 1) and last.startswith("not proved: events may wait in")
    studio.members["collector-2"].stop()
    studio.ship()
    assert write("whole")[:2] == (0, 2)
    studio.hbase.tables["events"].popitem()
    code, events, last = write("damaged")
    assert code == 3 and events < 2 and last.startswith(f"failed: disappeared: {studio.show}")


def test_the_volume_of_a_member_that_no_shipper_has_recorded_leaves_the_ledger_unproved(studio):
    studio.vote(ann="a")
    studio.members["collector-2"] = studio.enter_context(collector(tokens="off", shows=(studio.show,)))
    studio.send([ballot("bob", "b", show=studio.show)], "collector-2")
    studio.terminate("collector-2")
    done = studio.run("ledger")
    assert done.code == 3 and "not proved: vol-0: the spool of a lost member awaits its adoption" in done.text
    studio.adopt()
    assert studio.run("ledger").text.endswith("no events are missing\n")
