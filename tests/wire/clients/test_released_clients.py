"""The clients of earlier releases, with their own tokens, send verified votes to this revision's collector."""

import json
import subprocess
import sys

import pytest

from tests.support.checkouts import RELEASES, checkout, upgrades_since
from tests.support.servers.collector_server import SHOW, collector
from tests.support.waiting import CLUSTER_S

pytestmark = [pytest.mark.release, pytest.mark.needs("history", "node")]

VOTE = {"show": SHOW, "pos_ms": 1, "user": "ann", "type": "vote", "data": {"poll": "final", "choice": "a"}}
PYTHON = """
import json, sys
sys.path.insert(0, "python")
from primetime_client import Client
from primetime_client.token import viewer_token
url, vote = json.load(sys.stdin)
with Client([url], "outbox.db", token=lambda: viewer_token("first", vote["show"], vote["user"])) as client:
    print(client.save(vote).result())
"""
JAVASCRIPT = """
import { readFileSync } from "node:fs"
import { PrimetimeClient } from "./javascript/primetime-client.js"
import { viewerToken } from "./javascript/primetime-token.js"
const [url, vote] = JSON.parse(readFileSync(0, "utf8"))
const client = new PrimetimeClient([url], { token: async () => viewerToken("first", vote.show, vote.user) })
setInterval(() => console.error(client.trouble), 30000)
console.log(await client.save(vote))
process.exit()
"""


@pytest.mark.parametrize("release", upgrades_since("0.6.0"))
def test_both_clients_of_a_release_send_a_verified_vote(tmp_path, release):
    clients = checkout(tmp_path / "release", RELEASES[release]) / "clients"
    (clients / "vote.mjs").write_text(JAVASCRIPT)
    for command in ([sys.executable, "-c", PYTHON], ["node", "vote.mjs"]):
        with collector(tokens="marked") as server:
            order = json.dumps([f"http://127.0.0.1:{server.settings.port}", VOTE])
            saved = subprocess.check_output(command, cwd=clients, input=order, text=True, timeout=CLUSTER_S).strip()
            assert [json.loads(event) for event in set(server.stored())] == [VOTE | {"id": saved}]
            # A vote that leaves before its token has come is sent again.
            assert any(len(segment.events) > len(segment.unverified) for segment in server.segments())
