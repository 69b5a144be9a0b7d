"""Places and order of votes with a real collector. guests_and_ballots.mjs has the browser's other cases."""

import json
import sqlite3
import subprocess
import time
from contextlib import closing
from itertools import count
from types import SimpleNamespace

import pytest

from primetime.core.event import ULID
from primetime.core.paths import REPO
from tests.support.docs.documented import texts
from tests.support.poll_studio import instant
from tests.support.python_client import load, viewer_token
from tests.support.servers.collector_server import SHOW, collector, compact, event, new_id

POLL = {"show": SHOW, "poll": "final", "state": "open", "round": 1, "opened_ms": 1000, "votes_per_viewer": 3}


@pytest.fixture
def server():
    with collector(tokens="marked") as running:
        yield running


@pytest.fixture
def start(server, tmp_path):
    """Returns the client of a new program, on the same outbox."""

    def start(token=lambda: viewer_token("first", SHOW, "*"), behind_s=0):
        module = load()
        module.time = SimpleNamespace(**vars(time) | {"time_ns": lambda: time.time_ns() - behind_s * 10**9})
        return module.Client(f"http://127.0.0.1:{server.settings.port}", str(tmp_path / "outbox.db"), token=token)

    return start


def counted(server):
    """Place → the choice of the vote with the highest rank."""
    votes = sorted(map(json.loads, server.stored()), key=lambda vote: (vote["pos_ms"], vote["id"]))
    return {vote["data"].get("place"): vote["data"]["choice"] for vote in votes}


def test_ids_grow_while_the_clock_stands_still_or_goes_back():
    module = load()
    module.time = SimpleNamespace(time_ns=count(10**18, -(10**5)).__next__)
    ids = [module.new_id() for _ in range(300)]
    assert ids == sorted(set(ids)) and all(map(ULID.fullmatch, ids))


def test_a_later_vote_outranks_after_a_restart_a_rewind_and_a_change_of_the_clock(server, start):
    for choice, pos_ms, behind_s in (("a", 9000, 0), ("b", 2000, 3600)):
        with start(behind_s=behind_s) as client:
            client.vote({"show": SHOW, "poll": "final"}, "ann", choice, pos_ms=pos_ms).result(60)
    assert counted(server) == {None: "b"}


def test_places_survive_a_restart_and_a_new_opening_frees_them(server, start):
    with start() as client:
        client.vote(POLL | {"state": "unopened"}, "ann", "early").result(60)
    poll = POLL | {"opened_ms": instant()}
    for choice in ("a", "a", 7):
        with start() as client:
            client.vote(poll, "ann", choice).result(60)
    with start() as client:
        for place in (None, 0, 4, 1.5):
            with pytest.raises(ValueError, match="place"):
                client.vote(POLL, "ann", "b", place=place)
        with pytest.raises(ValueError, match="no choice b"):
            client.vote(POLL | {"choices": [{"choice": "a"}]}, "ben", "b")
        changes = [{"round": 2}, {"opened_ms": instant()}, {"poll": "other"}, {"show": "other"}, {"opened_ms": 500}]
        assert [client.votes_left(POLL | change, "ann") for change in changes] == [3, 3, 3, 3, 0]
        assert client.votes_left(POLL, "ben") == 3
    assert counted(server) == {1: "a", 2: "a", 3: "7"}


def test_a_vote_names_its_round_unless_the_answer_is_final_and_so_may_be_old(server, start):
    with start() as client:
        for change in ({"round": 1}, {"round": 2}, {"round": 2, "final": True}):
            client.vote(POLL | change, "ann", "a").result(60)
    assert [json.loads(vote)["data"].get("poll_round") for vote in server.stored()] == [1, 2, None]


def test_after_a_corrected_opening_unused_places_come_first(server, start):
    with start() as client:
        for choices in ("ab", "cd"):
            poll = POLL | {"opened_ms": instant()}
            for choice in choices:
                client.vote(poll, "ann", choice).result(60)
    assert counted(server) == {1: "d", 2: "b", 3: "c"}


def test_a_vote_that_does_not_count_changes_no_place(start):
    with start() as client:
        client.vote(POLL, "ann", "a").result(60)
    with start(token=lambda: False) as client:
        assert all(client.vote(POLL, "ann", "b", place=place).exception(60) for place in (1, 2))
        assert client.choices(POLL, "ann") == ["a", None, None]
        assert [vote.state for vote in client.votes(POLL, "ann")] == ["saved", "unverified", "unverified"]


def test_an_outbox_of_0_12_0_keeps_its_places_and_learns_the_state_of_a_waiting_vote(start, tmp_path):
    delivered, waiting = ([new_id(), SHOW, "final", "ann", place, "a", 0, 1, 1000] for place in (1, 2))
    with closing(sqlite3.connect(tmp_path / "outbox.db")) as old, old:
        old.execute("create table events (place integer primary key, id text unique, event blob, refused text)")
        old.execute("create table votes (id primary key, show, poll, user, place, choice, pos_ms, round, opened_ms)")
        old.executemany("insert into votes values (?, ?, ?, ?, ?, ?, ?, ?, ?)", [delivered, waiting])
        sent = event(id=waiting[0], user="ann", type="vote", data={"poll": "final", "choice": "a", "place": 2})
        old.execute("insert into events (id, event) values (?, ?)", (waiting[0], compact(sent)))
    with start() as client:
        assert client.flush(60)
        assert [vote.state for vote in client.votes(POLL, "ann")] == ["unknown", "saved"]
        assert client.choices(POLL, "ann") == ["a", "a", None]


def test_the_outbox_forgets_votes_after_thirty_days(start):
    for user, days in (("ann", 31), ("ben", 29), ("cem", 0)):
        with start(behind_s=days * 86_400) as client:
            client.vote(POLL, user, "a").result(60)
            left = [client.votes_left(POLL, name) for name in ("ann", "ben")]
    assert left == [3, 2]


def test_the_manuals_example_for_python(server, start, capsys):
    [code] = (text for text in texts("docs/develop/client-details.md", "python") if "votes_left" in text)
    with start() as client:
        exec(code, {"client": client, "poll": POLL})
    assert f"# {capsys.readouterr().out.strip()}" in code and counted(server) == {1: "b", 2: "a"}


@pytest.mark.parametrize(
    ("page", "places", "votes"), [("client-details.md", 3, {1: "b", 2: "a"}), ("clients.md", 1, {None: "a"})]
)
def test_the_manuals_examples_for_browsers(server, page, places, votes):
    [code] = (text for text in texts(f"docs/develop/{page}", "js") if "Ballot" in text)
    poll = POLL | {"votes_per_viewer": places}
    script = f"""
        import {{ PrimetimeClient }} from "primetime-client"
        const token = "{viewer_token("first", SHOW, "*")}", poll = {json.dumps(poll)}
        const client = new PrimetimeClient("http://127.0.0.1:{server.settings.port}", {{ token }})
        {code}
        process.exit()"""
    command = ["node", "--input-type=module", "-e", script]
    printed = subprocess.check_output(command, cwd=REPO / "clients/javascript", text=True, timeout=120)
    assert f"// {printed.strip()}" in code and counted(server) == votes
