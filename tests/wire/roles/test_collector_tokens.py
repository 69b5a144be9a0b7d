"""Viewers' tokens, signed with both functions for apps, which the collector checks before it reads a body."""

import base64
import hmac
import json
import subprocess
import time
import urllib.request
from collections.abc import Iterator

import pytest

from primetime.core.paths import REPO
from primetime.shows.rehearsal import tokens, worker_pool
from primetime.shows.rehearsal.ids import new_run
from primetime.shows.rehearsal.plan import Burst, Plan
from primetime.shows.rehearsal.record import Record
from primetime.shows.rehearsal.worker_messages import ACKED
from primetime.topology import parse
from primetime.topology.secrets.value import Value
from tests.support.recorded_data import unpack
from tests.support.servers.collector_server import SHOW, Server, collector, event
from tests.support.servers.tokens import by_python, post
from tests.support.waiting import wait_for

pytestmark = pytest.mark.quick

SIGN = "import { viewerToken } from './primetime-token.js'; process.stdout.write(viewerToken(...process.argv.slice(1)))"


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    with collector(tokens="required", token_events=5) as found:
        yield found


@pytest.fixture(scope="module")
def counting() -> Iterator[Server]:
    with collector(tokens="counted", token_events=5) as found:
        yield found


def by_javascript(key: str, show: str, viewer: str) -> str:
    command = ["node", "--input-type=module", "-e", SIGN, key, show, viewer]
    return subprocess.run(command, cwd=REPO / "clients/javascript", capture_output=True, text=True, check=True).stdout


@pytest.mark.parametrize("sign", [by_python, by_javascript])
@pytest.mark.parametrize("key", ["first", "second"])
def test_a_viewer_sends_its_own_events_with_a_token_of_either_key(server: Server, sign, key: str) -> None:
    viewer = f"ann.{sign.__name__}+{key}@example.org é"
    sent = event(user=viewer)
    body = f"[{json.dumps(sent, ensure_ascii=False, separators=(',', ':'))}]".encode()
    answer = server.request("POST", "/events", body, Authorization=f"Bearer {sign(key, SHOW, viewer)}")
    assert (answer.status, answer.text) == (204, "")
    assert body[1:-1] in server.stored()


def test_a_token_of_0_2_0_is_accepted(server: Server, tmp_path) -> None:
    token = (unpack("data_of_0.2.0", tmp_path) / "viewer.token").read_text()
    assert post(server, token, event()).status == 204


def test_a_beacon_carries_its_token_in_the_address(server: Server) -> None:
    one = event(user="bea")
    query = f"id={one['id']}&show={SHOW}&pos_ms=1&user=bea"
    assert server.get(f"/e?{query}").status == 401
    assert server.get(f"/e?{query}&t={by_python('first', SHOW, 'bea')}").status == 204


@pytest.mark.parametrize(
    ("token", "sentence"),
    [
        ("", "a token is needed"),
        ("v1.9999999999.quiz-20261121.ann.AAAAAAAAAAAAAAAAAAAAAA", "the token is not signed by a key"),
        (by_python("third", SHOW, "ann"), "the token is not signed by a key"),
        (by_python("first", SHOW, "ann").replace(".ann.", ".bob."), "the token is not signed by a key"),
        (by_python("first", SHOW, "ann", -1), "the token has ended"),
    ],
    ids=["none", "made up", "unknown key", "of another viewer", "over"],  # a token has the time in it
)
def test_an_invalid_token_is_refused_with_the_reason(server: Server, token: str, sentence: str) -> None:
    answer = post(server, token, event())
    assert (answer.status, answer.text[: len(sentence)]) == (401, sentence)


def test_a_token_is_for_one_viewer_and_one_show(server: Server) -> None:
    token = by_python("first", SHOW, "cy")
    assert "has another user than its token" in post(server, token, event(user="cy"), event(user="di")).text
    assert "has another user than its token" in post(server, token, event(user="")).text
    assert "has another show than its token" in post(server, token, event(user="cy", show="news")).text


@pytest.mark.parametrize("space", ["", " "], ids=["library", "scanner"])
@pytest.mark.parametrize("viewer", ["\\" + "u0061nn", r"a\/b", r"corp\\ann"])
def test_a_token_does_not_cover_the_viewer_that_its_name_means_in_json(server: Server, viewer: str, space: str) -> None:
    def send(user: str) -> int:
        body = json.dumps([event(user="?")], separators=(",", ":")).replace('"?"', user) + space
        token = by_python("first", SHOW, viewer)
        return server.request("POST", "/events", body.encode(), Authorization=f"Bearer {token}").status

    assert (send(json.dumps(viewer)), send(f'"{viewer}"')) == (204, 400)


def test_keys_and_tokens_of_any_length_agree_with_python_s_hmac():
    keys = ["k" * length for length in (1, 63, 64, 65, 200)] + ["schlüssel"]
    with collector(tokens="required") as server:
        (server.root / "tls" / "tokens.keys").write_text("\n".join(keys) + "\n")
        server.kill()
        server.start()
        for length in range(1, 131):  # across two blocks of SHA-256, and long enough to be compiled
            viewer, key = "v" * length, keys[length % len(keys)]
            assert post(server, by_python(key, SHOW, viewer), event(user=viewer)).status == 204
            assert post(server, by_python(f"{key}x", SHOW, viewer), event(user=viewer)).status == 401


def test_a_cut_or_changed_token_is_refused(server):
    token = by_python("first", SHOW, "ida")
    cut = [token[:at] for at in range(1, len(token))]
    changed = {token[:at] + other + token[at + 1 :] for at in range(len(token) - 1) for other in ".7="} - {token}
    assert {post(server, each, event(user="ida")).status for each in (*cut, *changed, f"{token}A")} == {401}
    assert post(server, token, event(user="ida")).status == 204


@pytest.mark.parametrize(
    "text",
    [
        "v2.{0}.{1}.a",
        "v1..{1}.a",
        "v1.1e12.{1}.a",
        "v1.{0}..a",
        "v1.{0}.Quiz.a",
        "v1.{0}.{1}.",
        "v1.{0}.{1}",
        "v1.{0}.{1}.a.b",
    ],
)
def test_a_signed_text_that_is_no_token_is_refused(server, text):
    text = text.format(9_999_999_999, SHOW)
    signature = base64.urlsafe_b64encode(hmac.digest(b"first", text.encode(), "sha256")[:16]).decode().rstrip("=")
    answer = post(server, f"{text}.{signature}", event(user="a"))
    assert answer.status == 401 and "not signed" in answer.text


def test_a_backend_sends_for_everyone(server: Server) -> None:
    events = [event(user=f"viewer-{number}") for number in range(20)]
    assert post(server, by_python("first", SHOW, "*"), *events).status == 204


def test_a_rehearsal_sends_for_everyone_too(server: Server) -> None:
    burst = Burst(new_run(time.time_ns() // 1_000_000), Plan(SHOW, 200, 0.1, connections=4))
    collectors = [("127.0.0.1", server.settings.port)]
    tally = worker_pool.send(burst, collectors, lambda text: None, token=by_python("second", SHOW, "*"))
    assert set(tally.outcomes) == {ACKED}


@pytest.mark.parametrize(
    ("more", "viewers", "has_own_tokens"),
    [
        ({"batch": 3}, 7, True),
        ({"batch": 1, "poll": "q2"}, 20, True),
        ({"batch": 3, "poll": "q2"}, 20, False),
        ({"batch": 6}, 20, False),
    ],
)
def test_invented_viewers_have_their_own_tokens_if_a_phone_could_send_the_batch(
    server, monkeypatch, tmp_path, more, viewers, has_own_tokens
):
    settings = "  collector_tokens: required\n  collector_token_events: 5\n"
    topology = parse((REPO / "inventories/demo.yml").read_text() + settings, "t.yml")
    monkeypatch.setattr(tokens.secrets, "value", lambda _, name: Value(name, "first"))
    assert [tokens.default_batch(topology, poll) for poll in ("", "q2")] == [10, 1]
    plan, token = tokens.choose(topology, Plan(SHOW, 20, 0.1, connections=2, **more))
    burst = Burst(new_run(time.time_ns() // 1_000_000), plan)
    tally = worker_pool.send(burst, [("127.0.0.1", server.settings.port)], lambda text: None, token=token)
    Record.of(burst, tally).save(tmp_path)
    events = Record.load(tmp_path).burst.events(range(20))
    assert set(events) <= set(server.stored())
    assert len({json.loads(each)["user"] for each in events}) == viewers
    assert (b".viewer-0000002." in burst.http_of(range(2, 3), token)[0]) == has_own_tokens


def test_a_viewer_who_sends_too_much_has_to_wait(server: Server) -> None:
    token = by_python("first", SHOW, "eve")
    assert post(server, token, *(event(user="eve") for _ in range(5))).status == 204
    refused = post(server, token, event(user="eve"))
    assert (refused.status, refused.headers["Retry-After"]) == (429, "10")


def test_in_mode_counted_no_event_is_refused(counting: Server) -> None:
    assert post(counting, "", event()).status == 204
    assert post(counting, by_python("first", SHOW, "fay"), event(user="gil")).status == 204
    assert post(counting, by_python("first", SHOW, "fay"), *(event(user="fay") for _ in range(6))).status == 204

    def has_all_counters() -> bool:
        url = f"http://127.0.0.1:{counting.settings.metrics_port}/metrics"
        text = urllib.request.urlopen(url, timeout=60).read().decode()
        return all(f'tokens_total{{result="{word}"}} 1\n' in text for word in ("none", "stray", "limited"))

    wait_for(has_all_counters, "its metrics")
