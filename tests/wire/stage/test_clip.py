"""The demo's clip and the voting page with HTTPS, shared at a private address in a network namespace of its own."""

import ctypes
import http.client
import json
import socket
import ssl
import subprocess
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from anyio._backends import _asyncio as anyio_backend
from selenium.webdriver.common.by import By

from primetime.certificates import own_authority
from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.shows.polls.vote_results import public_choices
from primetime.shows.stage import clip
from primetime.shows.stage.director import Director
from primetime.shows.stage.phone_votes import CHOICES, Audience
from primetime.shows.stage.poller import Billing, Poller
from primetime.shows.stage.server import LOOPBACK, Server, listening
from primetime.workflows.control.session_state import StateFile
from tests.support.microphone import listener
from tests.support.servers.collector_server import SHOW, collector, new_id
from tests.support.servers.stage import FakeCluster, FakeReadings
from tests.support.sound import RATE, ffmpeg, numpy
from tests.support.stage_page import press, text
from tests.support.suite.capabilities import require
from tests.support.waiting import TIMEOUT_S, wait_for

PRIVATE, PUBLIC, PORT = "10.1.2.3", "198.18.0.1", 8300
PLAIN, SECURE = f"http://{PRIVATE}:{PORT}", f"https://{PRIVATE}:{PORT + 1}"
CLONE_NEWNET = 0x40000000
# Notes each question that the page opens while it is in step, unlike one that was already open when it locked.
WATCH = """
new MutationObserver((changes) => {
  const heading = document.getElementById("question")
  if (changes.some(({ target }) => target.id === "listening") || !arguments[0].includes(heading.textContent)) return
  if (!changes.some(({ target }) => target === heading)) return
  note(heading.textContent)
  document.querySelectorAll("main button")[2].click()
}).observe(document.querySelector("header"), { childList: true, subtree: true })
"""


@pytest.fixture(autouse=True)
def network(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Moves this thread, and all that it starts, to a network that has only loopback and the two addresses."""
    require("namespaces")
    numpy()  # while the package index can be reached
    # AnyIO shares its worker threads in the process, and a thread stays in the network in which it began.
    monkeypatch.setattr(anyio_backend, "_threadpool", anyio_backend.WorkerThreadPool())
    libc = ctypes.CDLL(None, use_errno=True)
    with Path("/proc/thread-self/ns/net").open() as before:
        assert libc.unshare(CLONE_NEWNET) == 0
        try:
            commands = f"link set lo up\naddress add {PRIVATE}/32 dev lo\naddress add {PUBLIC}/32 dev lo\n"
            subprocess.run(["ip", "-batch", "-"], input=commands, text=True, check=True)
            yield
        finally:
            assert libc.setns(before.fileno(), CLONE_NEWNET) == 0


@contextmanager
def share_page(address: str = PRIVATE, collector_port: int = 1) -> Iterator[str]:
    """The live page as `stage --share ADDRESS` serves it, without a cluster. Yields its token."""
    state, ready = StateFile("a-test"), threading.Event()
    director = Director(FakeCluster(), state, goal=100_000)
    billing = Billing("a-test", SHOW, 10, vote_at=f"http://{address}:{PORT}/vote")
    watch = Poller(billing, FakeReadings().readers(), lambda: state.proved)
    with listening(LOOPBACK, PORT) as own, listening(address, PORT) as phones:
        server = Server(watch, director, [own, phones], state.token, Audience(SHOW, [(LOOPBACK, collector_port)]))
        thread = threading.Thread(target=server.run, args=(ready.set,), daemon=True)
        thread.start()
        wait_for(ready.is_set, "the live page serves")
        try:
            yield state.token
        finally:
            server.stop()
            thread.join(TIMEOUT_S)
            director.end()
            watch.close()


def request(url: str, body: object = None, **headers: str) -> tuple[int, bytes]:
    """GET, or POST with a body. HTTPS trusts only this machine's own authority."""
    parts = urlsplit(url)
    connection = http.client.HTTPConnection(parts.netloc, timeout=TIMEOUT_S)
    if parts.scheme == "https":
        context = ssl.create_default_context(cafile=own_authority.file())
        connection = http.client.HTTPSConnection(parts.netloc, timeout=TIMEOUT_S, context=context)
    try:
        connection.request("POST" if body else "GET", parts.path, json.dumps(body) if body else None, headers)
        response = connection.getresponse()
        return response.status, response.read()
    finally:
        connection.close()


def secure_url(address: str = PRIVATE) -> str:
    return str(json.loads(request(f"http://{address}:{PORT}/questions")[1])["secure_url"])


def test_https_serves_only_phones_and_ends_with_the_live_page() -> None:
    with share_page() as token:
        assert secure_url() == f"{SECURE}/vote"
        for origin in (PLAIN, SECURE):
            assert {request(origin + path)[0] for path in ("/vote", *clip.OPEN_PATHS)} == {200}
            assert request(f"{origin}/clip.wav")[0] == 401
        statuses = [request(f"{origin}/snapshot", Authorization=f"Bearer {token}")[0] for origin in (PLAIN, SECURE)]
        assert statuses == [200, 401]
    with pytest.raises(ConnectionRefusedError):
        request(f"{SECURE}/vote")


def test_a_vote_over_https_is_stored_in_the_poll_of_its_question() -> None:
    data = {"poll": clip.POLLS[0], "choice": "c"}
    vote = {"id": new_id(), "user": "phone-12345678", "pos_ms": clip.QUESTIONS[0].pos_ms, "data": data}
    with collector() as server, share_page(collector_port=server.settings.port):
        assert request(f"{SECURE}/events", [vote | {"data": data | {"poll": "final"}}], Origin=SECURE)[0] == 400
        assert request(f"{SECURE}/events", [vote], Origin=SECURE.replace("https", "http"))[0] == 403
        answer = request(f"{SECURE}/events", [vote], Origin=SECURE)
        assert answer[0] == 204, answer
        [event] = map(json.loads, server.stored())
    assert (event["pos_ms"], event["data"]) == (vote["pos_ms"], {"poll": clip.POLLS[0], "choice": "c"})
    assert all({*CHOICES} <= {*public_choices({}, poll)} for poll in clip.POLLS)


def test_https_takes_another_port_if_the_next_one_is_in_use() -> None:
    with socket.create_server((PRIVATE, PORT + 1)), share_page():
        assert secure_url() != f"{SECURE}/vote" and request(secure_url())[0] == 200


def test_a_public_address_is_shared_without_https(monkeypatch: pytest.MonkeyPatch) -> None:
    sent: list[str] = []
    monkeypatch.setattr(notices, "send", sent.append)
    with share_page(PUBLIC):
        assert (secure_url(PUBLIC), request(f"http://{PUBLIC}:{PORT}/vote")[0]) == ("", 200)
    assert len(sent) == 1 and f"{PUBLIC} is not a private address" in sent[0]


def test_the_clip_has_the_signal_of_the_page_s_show(tmp_path: Path) -> None:
    from primetime.shows.signal.media import find_fixes

    with share_page() as token:
        (tmp_path / "clip.wav").write_bytes(request(f"{PLAIN}/clip.wav", Authorization=f"Bearer {token}")[1])
    fixes, duration_ms = find_fixes(SHOW, tmp_path / "clip.wav", 1, lambda _: None)
    assert duration_ms == clip.TO_MS - clip.FROM_MS and len(fixes) > 20
    assert [fix.pos_ms - fix.at_ms for fix in fixes] == [pytest.approx(clip.FROM_MS, abs=100)] * len(fixes)


def test_the_live_page_is_told_why_there_is_no_clip(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def offline() -> None:
        raise PrimetimeError("pip could not install numpy")

    monkeypatch.setenv("PRIMETIME_CACHE", str(tmp_path / "empty"))
    monkeypatch.setattr(clip, "ensure_numpy", offline)
    with share_page() as token:
        assert request(f"{PLAIN}/clip.wav", Authorization=f"Bearer {token}") == (503, b"pip could not install numpy")


@pytest.mark.release  # needs Chromium
def test_a_phone_that_hears_the_clip_opens_the_question_at_its_moment_and_votes(tmp_path: Path) -> None:
    sound = numpy().frombuffer(ffmpeg("-i", clip.ensure_clip(SHOW), "-ar", RATE, "-f", "f32le", "-"), "<f4")
    questions = {question.text: question for question in clip.QUESTIONS}
    with (
        collector() as server,
        share_page(collector_port=server.settings.port) as token,
        listener(tmp_path, sound, clip.FROM_MS) as phone,
    ):
        browser = phone.browser
        browser.get(f"http://{LOOPBACK}:{PORT}/#{token}")
        wait_for(lambda: text(browser, "clip"), "the button for the clip")
        press(browser, "q")
        wait_for(browser.find_element(By.ID, "clip").is_displayed, "the poll's screen")
        browser.find_element(By.ID, "clip").click()
        wait_for(lambda: text(browser, "clip-status") in questions, "the live page plays to a question", 4 * TIMEOUT_S)
        browser.find_element(By.ID, "clip").click()
        assert text(browser, "clip") == "Play the clip"

        browser.get(f"{PLAIN}/vote")
        wait_for(lambda: "Needs HTTPS" in text(browser, "listening"), "the plain page has no microphone")
        wait_for(lambda: browser.find_elements(By.CSS_SELECTOR, "main button:enabled"))[0].click()
        wait_for(lambda: "is saved" in text(browser, "said"), "a vote on the plain page")
        browser.find_element(By.ID, "listen").click()
        wait_for(lambda: browser.current_url == f"{SECURE}/vote", "the page with HTTPS")
        wait_for(lambda: browser.find_elements(By.CSS_SELECTOR, "#listen:enabled"), "it can listen")
        wait_for(lambda: "is saved" in text(browser, "said"), "the vote on the page with HTTPS")
        browser.execute_script(WATCH, list(questions))
        browser.find_element(By.ID, "listen").click()

        def stored_ms(name: str) -> list[int]:
            data = {"poll": questions[name].poll, "choice": "c"}
            return [event["pos_ms"] for event in map(json.loads, server.stored()) if event["data"] == data]

        phone.wait_for_vote_at_cue({name: question.pos_ms for name, question in questions.items()}, stored_ms)
        assert len({json.loads(event)["user"] for event in server.stored()}) == 1
