"""GET /polls on a real collector, and both clients."""

import json
import os
import subprocess
from dataclasses import replace

import pytest
import redis
import requests

from primetime.agents.shipper import poll_publisher
from primetime.core.parsing import metrics_text
from primetime.core.paths import REPO
from primetime.core.poll_spec import PollSpec
from primetime.shows.flow import poll_gains
from primetime.shows.polls import clocks, read_tokens
from primetime.shows.polls.stores import Stores
from tests.support import python_client
from tests.support.ledger_checks import surveying
from tests.support.poll_studio import instant
from tests.support.polls import SPEC, Operator, Shipper, ballot, nonzero
from tests.support.servers.collector_server import collector
from tests.support.servers.static_files import served
from tests.support.shipping import SHOW
from tests.support.stage_page import text
from tests.support.waiting import TIMEOUT_S, wait_for

PATH = f"/polls/{SHOW}/final"
VOTE = {"show": SHOW, "pos_ms": 1, "user": "bob", "type": "vote", "data": {"poll": "final", "choice": "b"}}


class Cluster:
    """An open poll with one vote for a."""

    def __init__(self, nginx, server, counts):
        spec = replace(SPEC, counts=counts)
        self.nginx, self.operator = nginx, Operator(server, spec=spec)
        self.url = f"http://127.0.0.1:{nginx.settings.port}"
        self.shipper = Shipper(nginx.spool, self.operator.hbase, server, spec)
        assert [self.read("unopened")[key] for key in ("question", "choices", "votes")] == ["", [], None]
        self.token = read_tokens.create(self.operator.load()[0])
        self.operator.open()
        assert nginx.post(b"[%b]" % ballot("ann", "a")).status == 204
        assert self.read("open")["question"] == "Who wins?"

    def read(self, state):
        self.shipper.ship()
        self.shipper.publish()
        wait_for(lambda: f'"state":"{state}"' in self.nginx.get(PATH).text, state)
        return json.loads(self.nginx.get(PATH).text)

    def close(self):
        self.operator.close(clocks.Clocks().now_ms())

    def finish(self):
        self.shipper.ship()
        self.close()
        self.operator.survey = surveying(self.nginx.spool)
        self.operator.result()
        return self.read("final")


@pytest.fixture
def nginx():
    with collector(origins=("https://app.example",)) as running:
        yield running


def test_a_large_request_leaves_no_read_token_in_the_log(nginx):
    answer = nginx.request("POST", f"{PATH}?t=r1.secret", b" " * (nginx.settings.body_max_kb * 1024 + 1))
    assert answer.status == 405 and "r1.secret" not in nginx.log.read_text()


@pytest.mark.parametrize(("counts", "shown"), [("secret", "---"), ("after_close", "-xx"), ("live", "xxx")])
def test_counts_are_public_only_as_declared(nginx, server, counts, shown):
    cluster = Cluster(nginx, server, counts)
    answers = [cluster.read("open"), cluster.close() or cluster.read("closed"), cluster.finish()]
    votes = [answer["votes"] and nonzero(answer["votes"]) for answer in answers]
    assert votes == [{"a": 1} if mark == "x" else None for mark in shown]
    headers = nginx.request("GET", PATH, Origin="https://app.example").headers
    wanted = {"Cache-Control": "public, max-age=1", "Content-Type": "application/json", "Vary": "Authorization"}
    assert headers.items() >= {**wanted, "Access-Control-Allow-Origin": "*"}.items()
    assert (nginx.get(PATH + "x").status, nginx.request("POST", PATH).status) == (404, 405)


@pytest.mark.parametrize(
    ("spec", "status"), [(PollSpec({"a": "a", "b": "b"}), 404), (replace(SPEC, preview=True), 200)]
)
def test_before_the_opening_a_plain_poll_is_unknown_and_a_preview_is_public(nginx, server, operator, spec, status):
    token = read_tokens.create(operator.load()[0])
    Shipper(nginx.spool, operator.hbase, server, spec).publish()
    wait_for(lambda: '"choice":"a"' in nginx.get(f"{PATH}?t={token}").text, "the poll for graphics")
    answer = nginx.get(PATH)
    assert (answer.status, '"choice":"a"' in answer.text) == (status, spec.preview)


def test_a_read_token_shows_the_secret_counts_of_its_show_until_it_is_revoked(nginx, server):
    cluster = Cluster(nginx, server, "secret")
    answer = nginx.request("GET", PATH, Authorization=f"Bearer {cluster.token}")
    assert json.loads(answer.text)["votes"]["a"] == 1 and answer.headers["Cache-Control"] == "private, no-store"
    assert json.loads(nginx.get(f"{PATH}?t=v1.of.a.viewer").text)["votes"] is None
    news = Stores("news", lambda: cluster.operator.hbase, None)
    news.load()
    of_news = read_tokens.create(news)
    assert read_tokens.revoke_all(cluster.operator.load()[0]) == 1
    cluster.finish()
    assert [nginx.get(f"{PATH}?t={token}").status for token in (cluster.token, of_news, "wrong")] == [401] * 3


def test_without_redis_votes_are_accepted_and_the_last_counts_age(nginx, server):
    cluster = Cluster(nginx, server, "live")
    server.kill()
    with pytest.raises(redis.ConnectionError):
        cluster.shipper.publisher.read_redis()
    assert nginx.post(b"[%b]" % ballot("bob", "a")).status == 204
    wait_for(lambda: json.loads(nginx.get(PATH).text)["age_ms"] > 500)
    cluster.close()
    cluster.shipper.publisher.read_hbase()
    cluster.shipper.publisher.publish()
    wait_for(lambda: '"state":"closed"' in nginx.get(PATH).text)
    answer = json.loads(nginx.get(PATH).text)
    assert answer["votes"]["a"] == 1 and answer["age_ms"] > 500


def test_the_clocks_of_collector_and_redis_outvote_this_machine(nginx, server, monkeypatch):
    true_ns = clocks.time.time_ns
    monkeypatch.setattr(clocks.time, "time_ns", lambda: true_ns() - 3600 * 10**9)
    agreed = clocks.CollectorClocks({"collector-1": ("127.0.0.1", nginx.settings.port)}).agree_with(
        server.client("controller")
    )
    assert round(agreed.ahead_ms / 60_000) == 60 and agreed.off_ms == {}


def test_the_python_client_saves_a_vote_and_follows_to_the_final_result(nginx, server, tmp_path):
    cluster, module = Cluster(nginx, server, "secret"), python_client.load()
    answers = module.follow_poll(
        [f"{cluster.url}/wrong", cluster.url], SHOW, "final", token=cluster.token, every_s=0.05
    )
    assert next(answers)["state"] == "open"
    with module.Client([cluster.url], str(tmp_path / "outbox.db")) as client:
        assert client.save(VOTE).result(TIMEOUT_S).encode() in nginx.stored()[-1]
        with pytest.raises(ValueError, match="400"):
            client.save({**VOTE, "show": "unknown"}).result(TIMEOUT_S)
    cluster.finish()
    assert nonzero(list(answers)[-1]["votes"]) == {"a": 1, "b": 1}


SCRIPT = """
import { PrimetimeClient } from "./primetime-client.js"
import { followPoll } from "./primetime-polls.js"
const [url, token, vote] = JSON.parse(process.argv[1]), client = new PrimetimeClient(url)
const print = (poll) => poll.final && console.log(JSON.stringify(poll.votes))
followPoll([url + "/wrong", url], vote.show, "final", print, { token, everyMs: 50 })
console.log(await client.save(vote), await client.save({ ...vote, show: "unknown" }).catch((error) => error.message))
client.close()
"""


def test_the_browser_client_saves_a_vote_and_follows_to_the_final_result(nginx, server):
    cluster = Cluster(nginx, server, "secret")
    node = [
        "timeout",
        "60",
        "node",
        "--input-type=module",
        "-e",
        SCRIPT,
        json.dumps([cluster.url, cluster.token, VOTE]),
    ]
    with subprocess.Popen(node, cwd=REPO / "clients/javascript", stdout=subprocess.PIPE) as page:
        saved, status, *_ = page.stdout.readline().split()
        assert saved in nginx.stored()[-1] and status == b"400"
        cluster.finish()
        assert nonzero(json.load(page.stdout)) == {"a": 1, "b": 1}
    assert page.returncode == 0


@pytest.mark.release  # needs browsers
def test_the_example_votes_and_its_overlay_shows_the_result(browser, server, tmp_path):
    with served(REPO) as origin, collector(origins=(origin,)) as nginx:
        cluster = Cluster(nginx, server, "secret")
        browser.get(f"{origin}/examples/quiz/?collector={cluster.url}&poll=final")
        wait_for(lambda: browser.find_elements("tag name", "button"))[0].click()
        wait_for(lambda: text(browser, "status") == "✓ Your vote for Anna <b> is saved.")
        for token in ("revoked", cluster.token):  # only the fragment changes
            browser.get(f"{origin}/examples/quiz/overlay.html?collector={cluster.url}&poll=final#{token}")
        assert cluster.finish()["votes"] is None and cluster.operator.result().tally.votes["a"] == 2
        wait_for(lambda: text(browser, "state") == "Final result" and "100.0 %" in text(browser, "choices"))
        assert browser.execute_script("return getComputedStyle(document.body).backgroundColor") == "rgba(0, 0, 0, 0)"
        browser.save_screenshot(f"{os.environ.get('STAGE_SCREENSHOTS', tmp_path)}/overlay.png")


@pytest.mark.release  # needs browsers
def test_the_example_asks_for_a_new_vote_only_if_the_opening_moves_past_the_old_one(browser, server):
    with served(REPO) as origin, collector(origins=(origin,)) as nginx:
        operator = Operator(server, spec=replace(SPEC, counts="live"))
        shipper = Shipper(nginx.spool, operator.hbase, server)
        operator.open()
        shipper.publish()
        browser.get(f"{origin}/examples/quiz/?collector=http://127.0.0.1:{nginx.settings.port}&poll=final")
        wait_for(lambda: browser.find_elements("tag name", "button"))[0].click()
        wait_for(lambda: "is saved" in text(browser, "status"))
        operator.open(instant() - 600_000, is_stated=True)
        shipper.ship()
        shipper.repair()
        wait_for(lambda: "100.0 %" in text(browser, "choices"), "the answer with the new opening")
        assert "is saved" in text(browser, "status")
        operator.open(instant(), is_stated=True)
        shipper.publish()
        wait_for(lambda: "started over" in text(browser, "status"))


def test_an_unopened_poll_is_in_the_metrics_while_it_gains_votes(server, monkeypatch):
    with collector() as nginx:
        operator = Operator(server)
        shipper = Shipper(nginx.spool, operator.hbase, server)

        def reported():
            shipper.ship()
            shipper.publish()
            page = requests.get(f"http://127.0.0.1:{nginx.settings.metrics_port}/metrics", timeout=TIMEOUT_S).text
            return poll_gains.read_unopened([metrics_text.read(page)])

        assert reported() == []
        assert nginx.post(b"[%b,%b]" % (ballot("ann", "a"), ballot("bob", "b", poll="undeclared"))).status == 204
        wait_for(lambda: reported() == [(SHOW, "final", 1)], "the poll is reported")
        with monkeypatch.context() as patch:
            patch.setattr(poll_publisher, "UNOPENED_MS", 0)
            wait_for(lambda: reported() == [], "an old gain is not reported")
        wait_for(reported, "the poll is reported again")
        operator.open()
        wait_for(lambda: reported() == [], "an open poll is not reported")
