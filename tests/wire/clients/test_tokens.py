"""The clients' tokens with a real collector: the manual's example, and the limits of resending."""

import json
import os
import subprocess
from functools import partial
from unittest.mock import Mock
from urllib.error import HTTPError

import pytest

from primetime.core.paths import REPO
from tests.support.docs.documented import texts
from tests.support.python_client import load, viewer_token
from tests.support.servers.collector_server import SHOW, collector, event
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

# Around the manual's code. The backend sees the `viewers` in turn, and then repeats the last one.
BEFORE = """
import { createServer } from "node:http"
import { PrimetimeClient } from "primetime-client"
let calls = 0, isDown = false
const viewerOf = () => viewers[Math.min(calls++, viewers.length - 1)], plain = fetch
const backend = createServer((asked, answer) => (isDown ? answer.writeHead(502).end() : answerToken(asked, answer)))
await new Promise((done) => backend.listen(0, "127.0.0.1", done))
globalThis.fetch = (url, options) => plain(new URL(url, `http://127.0.0.1:${backend.address().port}`), options)
"""


def address(server):
    return f"http://127.0.0.1:{server.settings.port}"


def run_manual(server, viewers, actions):
    """Run the manual's backend and page. Returns the result of `actions`, the body of a function."""
    code = "\n".join(text for text in texts("docs/develop/clients.md", "js") if "/token" in text or "onTap" in text)
    script = f"""const viewers = {json.dumps(viewers)}
        {BEFORE}{code.replace("https://collector.example", address(server))}
        console.log(JSON.stringify(await (async () => {{ {actions} }})()))
        process.exit()"""
    command, environment = ["node", "--input-type=module", "-e", script], os.environ | {"TOKEN_KEY": "first"}
    return json.loads(subprocess.check_output(command, cwd=REPO / "clients/javascript", env=environment, timeout=120))


@pytest.mark.parametrize(("tokens", "failure"), [("marked", "did not count"), ("required", "was refused")])
def test_the_manuals_page_and_backend_tell_a_viewer_whether_the_vote_is_saved(tokens, failure):
    actions = 'return Promise.all([vote("bob@example.org", "b"), vote("ann@example.org", "a")])'
    with collector(tokens=tokens) as server:
        bob, ann = run_manual(server, ["guest", "ann@example.org"], actions)
    assert failure in bob and ann == "Your vote is saved."


@pytest.mark.parametrize("tokens", ["marked", "required"])
def test_the_manuals_page_asks_a_guest_to_log_in_and_keeps_later_votes_in_order(tokens):
    actions = """
        const told = [await vote("ann", 0), await vote("ann", 1)]
        client.refreshToken()
        return [...told, ...await Promise.all([2, 3, 4, 5, 6, 7, 8, 9].map((choice) => vote("ann", choice)))]"""
    with collector(tokens=tokens) as server:
        messages = run_manual(server, [None, "ann"], actions)
        votes = sorted(map(json.loads, set(server.stored())), key=lambda vote: (vote["pos_ms"], vote["id"]))
    assert messages == ["Your vote did not count. Please log in again."] * 2 + ["Your vote is saved."] * 8
    assert [vote["data"]["choice"] for vote in votes[-8:]] == [*range(2, 10)]


def test_the_manuals_page_says_that_it_waits_while_the_backend_is_down():
    actions = """
        const shown = []
        isDown = true
        await onTap("ann", "a", (text) => (isDown = shown.push(text) < 2))
        return shown"""
    with collector(tokens="marked") as server:
        shown = run_manual(server, ["ann"], actions)
    assert shown == ["Sending…", "Not saved yet. Please keep this page open.", "Your vote is saved."]


def test_python_gets_its_token_at_the_start_and_another_after_a_login(tmp_path):
    tokens = [viewer_token("first", SHOW, name) for name in ("ann@example.org", "guest")]
    with (
        collector(tokens="required") as server,
        load().Client(address(server), str(tmp_path / "outbox.db"), token=tokens.pop) as client,
    ):
        wait_for(lambda: len(tokens) == 1, "a token before the first event")
        assert client.save(event(user="ann@example.org")).result(60)


def test_python_resends_only_votes_and_only_three_times(tmp_path):
    module, token = load(), viewer_token("unknown", SHOW, "ann")
    module.FIRST_PAUSE_S = 0
    with (
        collector(tokens="marked") as server,
        module.Client(address(server), str(tmp_path / "outbox.db"), 60, lambda: token) as client,
    ):
        client.save(event(type="open")).result(60)
        assert isinstance(client.save(event(type="vote")).exception(60), module.Unverified)
        assert [json.loads(line)["type"] for line in server.stored()] == ["open", *["vote"] * 4]
        assert "(token: wrong)" in client.parked()[0].reason


def test_a_client_without_tokens_saves_its_vote_and_warns(tmp_path):
    with collector(tokens="marked") as server, load().Client(address(server), str(tmp_path / "outbox.db")) as client:
        client.save(event(type="vote")).result(60)
        assert (client.trouble, client.parked()) == ("the vote is unverified and does not count (token: none)", [])


@pytest.mark.parametrize("tokens", ["marked", "required"])
def test_a_guest_in_python_costs_one_call_and_votes_after_a_login(tmp_path, tokens):
    module, answers = load(), [viewer_token("first", SHOW, "ann"), False]
    module.FIRST_PAUSE_S = 0
    with (
        collector(tokens=tokens) as server,
        module.Client(address(server), str(tmp_path / "outbox.db"), 60, answers.pop) as client,
    ):
        for _ in range(5):
            assert isinstance(client.save(event(type="vote", user="ann")).exception(60), module.Unverified)
        assert (len(answers), len(server.stored())) == (1, 5 if tokens == "marked" else 0)
        client.refresh_token()
        assert client.save(event(type="vote", user="ann")).result(60)


@pytest.mark.parametrize("nothing", [None, HTTPError("/token", 401, "Unauthorized", {}, None)])
def test_without_a_token_yet_a_vote_asks_again_and_is_resent_only_with_one(tmp_path, nothing):
    module, token = load(), Mock(side_effect=[nothing, nothing, viewer_token("first", SHOW, "ann")])
    module.FIRST_PAUSE_S = 30
    with (
        collector(tokens="marked") as server,
        module.Client(address(server), str(tmp_path / "outbox.db"), 60, token) as client,
    ):
        for _ in range(5):
            client.save(event(type="open")).result(60)
        assert isinstance(client.save(event(type="vote", user="ann")).exception(60), module.Unverified)
        assert (token.call_count, len(server.stored())) == (2, 6)
        assert client.save(event(type="vote", user="ann")).result(60)


@pytest.mark.parametrize("token", [None, lambda: None, lambda: viewer_token("unknown", SHOW, "ann")])
def test_a_lasting_401_ends_a_save_and_loses_no_event(tmp_path, token):
    module = load()
    module.FIRST_PAUSE_S, module.MAX_BATCH = 0.01, 1
    with (
        collector(tokens="required") as server,
        module.Client(address(server), str(tmp_path / "outbox.db"), 60, token) as client,
    ):
        client.send(event())
        assert client.save(event()).exception(60).waiting
        assert (client.waiting(), len(client.parked())) == (2, 0)


def test_a_program_without_tokens_leaves_the_vote_of_another_in_the_outbox(tmp_path):
    with collector(tokens="marked") as server:
        start = partial(load().Client, address(server), str(tmp_path / "outbox.db"), 60)
        with start(Mock(side_effect=OSError("the backend is down"))) as client:
            client.send(event(id=None, type="vote", user="ann"))
        with start() as client:
            assert client.flush(60) and "does not count" in client.trouble
        with start([viewer_token("first", SHOW, "ann"), False].pop) as client:
            wait_for(lambda: "does not count" in str(client.trouble), "the guest's try")
            client.trouble = None
            client.refresh_token()
            assert client.flush(60) and (client.trouble, len(server.stored())) == (None, 3)
