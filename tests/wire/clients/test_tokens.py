"""The clients' tokens with a real collector: the manual's example, and the limits of resending."""

import json
import os
import subprocess

import pytest

from primetime.core.paths import REPO
from tests.support.docs.documented import texts
from tests.support.python_client import load, viewer_token
from tests.support.servers.collector_server import SHOW, collector, event
from tests.support.waiting import wait_for

# Around the manual's code: the viewer logs in after the page has got a guest's token.
BEFORE = """
import { createServer } from "node:http"
import { PrimetimeClient } from "primetime-client"
let calls = 0
const viewerOf = () => (calls++ ? "ann@example.org" : "guest"), backend = createServer(answerToken), plain = fetch
await new Promise((done) => backend.listen(0, "127.0.0.1", done))
globalThis.fetch = (url, options) => plain(new URL(url, `http://127.0.0.1:${backend.address().port}`), options)
"""
AFTER = """
console.log(JSON.stringify(await Promise.all([vote("bob@example.org", "b"), vote("ann@example.org", "a")])))
process.exit()
"""


def address(server):
    return f"http://127.0.0.1:{server.settings.port}"


@pytest.mark.parametrize(("tokens", "failure"), [("marked", "did not count"), ("required", "was refused")])
def test_the_manuals_page_and_backend_tell_a_viewer_whether_the_vote_is_saved(tokens, failure):
    code = "\n".join(text for text in texts("docs/develop/clients.md", "js") if "/token" in text)
    with collector(tokens=tokens) as server:
        script = BEFORE + code.replace("https://collector.example", address(server)) + AFTER
        command, environment = ["node", "--input-type=module", "-e", script], os.environ | {"TOKEN_KEY": "first"}
        printed = subprocess.check_output(command, cwd=REPO / "clients/javascript", env=environment, timeout=120)
        bob, ann = json.loads(printed)
        assert failure in bob and ann == "Your vote is saved."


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
