"""The reference client for browsers, in three engines, with real collectors on another origin."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from bench.ports import free_port
from primetime.core.event import ULID
from primetime.core.paths import REPO
from tests.support.python_client import viewer_token
from tests.support.recorded_data import unpack
from tests.support.servers.collector_server import SHOW, Server, collector
from tests.support.servers.static_files import served
from tests.support.viewers import NAMES
from tests.support.waiting import LostEvent, wait_for

pytestmark = pytest.mark.release  # needs browsers

PAGE = """<!doctype html><meta charset="utf-8"><title>client</title>
<script type="module">
  import { PrimetimeClient } from "./primetime-client.js"
  window.open_client = (url, token) => { window.client = new PrimetimeClient([url], { timeoutMs: 2000, token }) }
  window.ready = true
</script>
"""
SEND = "return Array.from({length: arguments[0]}, (_, n) => client.send({...arguments[1], pos_ms: n}))"


@pytest.fixture
def origin(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """Where the page is served from."""
    folder = tmp_path_factory.mktemp("page")
    (folder / "index.html").write_text(PAGE)
    for name in ("primetime-client.js", "primetime-votes.js", "example.html"):
        (folder / name).write_text((REPO / "clients" / "javascript" / name).read_text())
    with served(folder) as origin:
        yield origin


@pytest.fixture
def server(origin: str) -> Iterator[Server]:
    with collector(origins=(origin,)) as running:
        yield running


def visit(browser: Any, origin: str, server: Server) -> None:
    """Open the page, with a client of one collector."""
    browser.get(f"{origin}/index.html")
    wait_for(lambda: browser.execute_script("return window.ready"), "the page's module")
    browser.execute_script(f"open_client('http://127.0.0.1:{server.settings.port}')")


def send(browser: Any, count: int, **changes: Any) -> list[str]:
    event = {"show": SHOW, "user": "ü1", "type": "answer", **changes}
    return list(browser.execute_script(SEND, count, event))


def waits(browser: Any) -> int:
    return int(browser.execute_script("return client.waiting().length"))


def stored_ids(server: Server) -> list[str]:
    """The ids of the different events in the spool."""
    return sorted(json.loads(event)["id"] for event in set(server.stored()))


def test_events_of_a_declared_origin_are_stored_and_forgotten(browser: Any, origin: str, server: Server) -> None:
    visit(browser, origin, server)
    ids = send(browser, 250)
    wait_for(lambda: waits(browser) == 0, "acknowledgements", 20)
    assert all(ULID.fullmatch(event_id) for event_id in ids)
    assert stored_ids(server) == sorted(ids)


def test_nothing_is_lost_while_collectors_are_killed(browser: Any, origin: str, server: Server) -> None:
    visit(browser, origin, server)
    ids = []
    for _ in range(3):
        ids += send(browser, 150)
        server.kill()
        ids += send(browser, 50)
        server.start()
    wait_for(lambda: waits(browser) == 0, "acknowledgements", 60)
    assert stored_ids(server) == sorted(ids)


def test_the_next_page_sends_what_a_closed_one_could_not_send(browser: Any, origin: str, server: Server) -> None:
    visit(browser, origin, server)
    server.kill()
    ids = send(browser, 40)
    browser.get("about:blank")
    server.start()
    visit(browser, origin, server)
    wait_for(lambda: waits(browser) == 0, "acknowledgements", 30)
    assert stored_ids(server) == sorted(ids)


def test_a_closing_page_sends_its_waiting_events(browser: Any, origin: str, server: Server) -> None:
    visit(browser, origin, server)
    browser.execute_async_script(
        "const done = arguments[0]; client.close().then(done)"
    )  # nothing is sent but by the end
    ids = send(browser, 40)
    browser.get("about:blank")
    wait_for(lambda: stored_ids(server) == sorted(ids), "the beacon", error=LostEvent)


def test_an_invalid_event_is_set_aside_and_the_others_of_its_batch_are_stored(
    browser: Any, origin: str, server: Server
) -> None:
    visit(browser, origin, server)
    server.kill()
    good = send(browser, 10)
    (bad,) = send(browser, 1, show="never-declared")
    good += send(browser, 10)
    server.start()
    wait_for(lambda: waits(browser) == 0, "acknowledgements", 30)
    (parked,) = browser.execute_script("return client.parked()")
    assert json.loads(parked["event"])["id"] == bad
    assert parked["reason"].startswith("400 event 0 has a show that is not declared")
    assert stored_ids(server) == sorted(good)


def test_a_page_of_an_undeclared_origin_keeps_its_events(browser: Any, origin: str) -> None:
    with collector(origins=("https://elsewhere.example",)) as server:
        visit(browser, origin, server)
        send(browser, 1)
        wait_for(lambda: browser.execute_script("return client.trouble"), "a refusal")
        assert waits(browser) == 1


@pytest.mark.parametrize("engine", ["chromium"], indirect=True)  # the others cannot be taken offline
def test_events_are_sent_when_the_browser_is_online_again(browser: Any, origin: str, server: Server) -> None:
    visit(browser, origin, server)
    ids = send(browser, 1)
    wait_for(lambda: waits(browser) == 0, "an acknowledgement")
    browser.set_network_conditions(offline=True, latency=0, throughput=0)
    ids += send(browser, 30)
    wait_for(lambda: browser.execute_script("return client.trouble"), "the client to notice")
    assert waits(browser) == 30
    browser.delete_network_conditions()
    wait_for(lambda: waits(browser) == 0, "acknowledgements")
    assert browser.execute_script("return client.trouble") is None
    assert stored_ids(server) == sorted(ids)


def test_two_tabs_send_at_once_and_one_delivers_what_the_other_left(browser: Any, origin: str, server: Server) -> None:
    visit(browser, origin, server)
    first = browser.current_window_handle
    browser.switch_to.new_window("tab")
    second = browser.current_window_handle
    visit(browser, origin, server)
    ids = []
    for tab in (first, second) * 3:
        browser.switch_to.window(tab)
        ids += send(browser, 40)
    for tab in (first, second):
        browser.switch_to.window(tab)
        wait_for(lambda: waits(browser) == 0, "acknowledgements")
    assert stored_ids(server) == sorted(ids)

    server.kill()
    browser.switch_to.window(first)
    ids += send(browser, 40)
    browser.close()
    browser.switch_to.window(second)
    server.start()
    wait_for(lambda: stored_ids(server) == sorted(ids), "what the closed tab had not sent", error=LostEvent)


def test_a_page_whose_storage_is_full_or_cleared_loses_nothing(browser: Any, origin: str, server: Server) -> None:
    visit(browser, origin, server)
    server.kill()
    browser.execute_script("localStorage.other = 'x'.repeat(5 * 1024 * 1024 - 2000)")
    ids = send(browser, 100)
    assert "in memory only" in browser.execute_script("return client.outbox.trouble()")
    browser.execute_script("localStorage.clear()")
    server.start()
    wait_for(lambda: waits(browser) == 0, "acknowledgements")
    assert stored_ids(server) == sorted(ids)


def test_a_warm_client_repeats_requests_on_one_connection_until_it_stops(
    browser: Any, origin: str, server: Server
) -> None:
    visit(browser, origin, server)
    pauses, statuses, pending = browser.execute_async_script("""
        const done = arguments[0], [set, send] = [setTimeout, fetch], pauses = [], statuses = [], due = new Set()
        window.setTimeout = (run, ms) =>
          String(run).includes("connect(") ? (pauses.push(ms), due.add(run), run) : set(run, ms)
        window.clearTimeout = (run) => due.delete(run)
        const next = () => [...due].forEach((run) => (due.delete(run), run()))
        window.fetch = async (...request) => {
          const answer = await send(...request)
          await answer.text()
          if (statuses.push(answer.ok) < 3) return next()
          client.keepWarm(false)
          done([pauses, statuses, due.size])
        }
        client.keepWarm()
        next()""")
    assert (statuses, pending, len(connections(server))) == ([True] * 3, 0, 1)
    assert all(15_000 <= pause <= 25_000 for pause in pauses[1:])


def test_a_connection_that_was_opened_before_carries_the_events(browser: Any, origin: str, server: Server) -> None:
    visit(browser, origin, server)
    browser.execute_async_script("const done = arguments[0]; client.connect(1).then(done)")
    opened = connections(server)
    send(browser, 1)
    wait_for(lambda: waits(browser) == 0, "an acknowledgement")
    assert len(opened) == 1
    assert connections(server) == opened


def connections(server: Server) -> set[str]:
    """The far ends of what is connected to a collector just now."""
    listed = Path("/proc/net/tcp").read_text().splitlines()[1:]
    here = f"0100007F:{server.settings.port:04X}"
    return {line.split()[2] for line in listed if line.split()[1] == here and line.split()[3] == "01"}


def test_what_a_page_with_the_released_client_left_is_delivered(browser, origin, server, tmp_path) -> None:
    browser.get(f"{origin}/index.html")
    storage = json.loads((unpack("data_of_0.1.0", tmp_path) / "browser.json").read_text())
    refusal, kept = map(json.loads, storage.values())
    for key, value in storage.items():
        browser.execute_script("localStorage.setItem(...arguments)", key, value)
    visit(browser, origin, server)
    wait_for(lambda: waits(browser) == 0, "an acknowledgement")
    assert stored_ids(server) == [kept["id"]]
    assert "1 event was refused with 400 event 0 has no show" in browser.execute_script("return client.trouble")
    assert browser.execute_script("return client.takeParked()") == [refusal]
    assert browser.execute_script("return [client.parked().length, client.trouble]") == [0, None]


def test_a_page_that_never_gets_the_lock_sends_its_own_events(browser: Any, origin: str, server: Server) -> None:
    """As beside a page that is frozen, or one with the released client, which holds the lock while it is open."""
    browser.get(f"{origin}/index.html")
    browser.execute_script("navigator.locks.request('primetime-sender', () => new Promise(() => {}))")
    wait_for(lambda: browser.execute_script("return window.ready"), "the page's module")
    browser.execute_script(f"open_client('http://127.0.0.1:{server.settings.port}')")
    ids = send(browser, 20)
    wait_for(lambda: waits(browser) == 0, "acknowledgements")
    assert stored_ids(server) == sorted(ids)


def test_an_expired_token_is_replaced(browser: Any, origin: str) -> None:
    tokens = [viewer_token("first", SHOW, "ann", seconds) for seconds in (900, -1)]
    with collector(origins=(origin,), tokens="required") as server:
        visit(browser, origin, server)
        browser.execute_async_script("const done = arguments[0]; client.close().then(done)")
        browser.execute_script("window.tokens = arguments[0]; client.token = () => tokens.pop()", tokens)
        browser.execute_script("client.closed = false; client.run()")
        ids = send(browser, 1, user="ann")
        wait_for(lambda: waits(browser) == 0, "an acknowledgement")
        assert (stored_ids(server), browser.execute_script("return tokens")) == (ids, [])


@pytest.fixture
def marking(origin: str) -> Iterator[Server]:
    with collector(origins=(origin,), tokens="marked") as running:
        (running.spool / "spool.P2").touch()  # as a shipper does
        yield running


def visit_with_tokens(browser: Any, origin: str, server: Server, *answers: str) -> None:
    """Open the page with a client whose `token` gives these answers in turn, and then repeats the last one."""
    browser.get(f"{origin}/index.html")
    wait_for(lambda: browser.execute_script("return window.ready"), "the page's module")
    script = "const [url, ...all] = arguments; open_client(url, async () => (all.length > 1 ? all.shift() : all[0]))"
    browser.execute_script(script, f"http://127.0.0.1:{server.settings.port}", *answers)


def verified_users(server: Server) -> set[str]:
    records = [record for segment in server.segments() for record in segment.records]
    return {json.loads(line)["user"] for each in records for line in each.events[: len(each.events) - each.unverified]}


def test_the_beacon_of_a_first_vote_has_a_valid_token_for_any_name(browser: Any, origin: str, marking: Server) -> None:
    for name in NAMES:
        visit_with_tokens(browser, origin, marking, viewer_token("first", SHOW, name))
        wait_for(lambda: browser.execute_script("return client.pass"), "a token before the first event")
        browser.execute_async_script("client.close().then(arguments[0])")
        send(browser, 1, user=name, type="vote")
        browser.get("about:blank")
        wait_for(lambda name=name: name in verified_users(marking), f"the vote of {name}", error=LostEvent)


def test_a_traced_page_resends_an_unverified_vote_and_learns_if_that_fails(browser, origin, marking) -> None:
    tokens = (viewer_token(key, SHOW, NAMES[0]) for key in ("unknown", "first"))
    visit_with_tokens(browser, origin, marking, "Service Unavailable", *tokens)
    script = """
        const [show, users, done] = arguments, plain = fetch
        window.fetch = (url, init) => plain(url, { ...init, credentials: "include", headers: { traceparent: "0" } })
        const vote = (user) => client.save({ show, pos_ms: 1, user, type: "vote" })
        Promise.all(users.map((user) => vote(user).then(() => "counts", (error) => error.unverified))).then(done)"""
    assert browser.execute_async_script(script, SHOW, ["guest", NAMES[0]]) == ["stray", "counts"]
    assert verified_users(marking) == {NAMES[0]}


def test_events_go_over_https(browser: Any, origin: str) -> None:
    with (
        collector(origins=(origin,), certificate="own", https_port=free_port()) as server,
    ):
        browser.get(f"{origin}/index.html")
        wait_for(lambda: browser.execute_script("return window.ready"), "the page's module")
        browser.execute_script(f"open_client('https://127.0.0.1:{server.settings.https_port}')")
        ids = send(browser, 150)
        wait_for(lambda: waits(browser) == 0, "acknowledgements")
        assert stored_ids(server) == sorted(ids)


def test_a_vote_that_failed_once_is_in_the_last_moment_s_beacon(browser: Any, origin: str, server: Server) -> None:
    visit(browser, origin, server)
    server.kill()
    ids = send(browser, 1)
    wait_for(lambda: browser.execute_script("return client.trouble"), "a failure")
    browser.execute_async_script("const done = arguments[0]; client.close().then(done)")
    server.start()
    browser.get("about:blank")
    wait_for(lambda: stored_ids(server) == ids, "the beacon", error=LostEvent)


def test_the_example_page_votes(browser: Any, origin: str, server: Server) -> None:
    browser.get(f"{origin}/example.html?collector=http://127.0.0.1:{server.settings.port}&show={SHOW}")
    browser.find_element("css selector", "button[value=b]").click()
    state = browser.find_element("id", "state")
    wait_for(lambda: state.text == "Your vote for b: saved.", "the vote to arrive")
    (event,) = server.stored()
    assert json.loads(event)["data"] == {"poll": "q1", "choice": "b"}
