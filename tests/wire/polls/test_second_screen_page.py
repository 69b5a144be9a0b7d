"""The app of examples/second-screen with a real collector. tests/cluster/test_second_screen.py runs its guide."""

import json
from dataclasses import replace
from functools import partial
from threading import Thread

import pytest
import yaml
from werkzeug.serving import make_server

from bench.ports import free_port
from primetime.core.paths import REPO
from primetime.topology import load as load_topology
from tests.support.browser import chromium
from tests.support.docs.documented import texts
from tests.support.polls import SHOW, SPEC, Operator, Shipper
from tests.support.second_screen import Phone, load_app
from tests.support.servers.collector_server import collector
from tests.support.sound import marked, music, write_wav

VIEWER = "zoë.o'neil@example.org"


@pytest.fixture
def load(tmp_path, monkeypatch):
    return partial(load_app, tmp_path, monkeypatch)


@pytest.mark.parametrize(("name", "code_of"), [("ann", "ben"), ("*", "*"), (" ", ""), ("ü" * 129, "ü" * 129)])
def test_a_wrong_code_or_an_impossible_name_gets_no_token(load, name, code_of):
    screen = load()
    visitor = screen["app"].test_client()
    assert visitor.post("/login", data={"name": name, "code": screen["login_code"](code_of)}).status_code == 403
    assert [visitor.get(path).status_code for path in ("/token", "/suggestions", "/up")] == [401, 401, 200]


def test_an_invited_viewer_gets_a_token_that_no_cache_keeps(load):
    app = load()["app"]
    code, visitor = app.test_cli_runner().invoke(args=["invite", "ann"]).output.split()[-1], app.test_client()
    assert "Secure" in visitor.post("/login", data={"name": "Ann ", "code": code.upper()}).headers["Set-Cookie"]
    answer = visitor.get("/token?viewer=ann")
    assert f".{SHOW}.ann." in answer.text and answer.headers["Cache-Control"] == "no-store"


def test_a_token_needs_a_login_that_has_not_ended_and_the_page_of_its_viewer(load):
    screen = load()
    visitor, with_old_cookie = (screen["app"].test_client() for _ in range(2))
    for name, ending in (("ann", None), ("ben", "/logout")):
        visitor.post("/login", data={"name": name, "code": screen["login_code"](name)})
        assert with_old_cookie.get("/token?viewer=ann").status_code == 401
        with_old_cookie.set_cookie("session", visitor.get_cookie("session").value)
        assert with_old_cookie.get(f"/token?viewer={name}").status_code == 200
        if ending:
            assert [visitor.get(f"{path}?viewer=ann").status_code for path in ("/token", "/suggestions")] == [401] * 2
            visitor.post(ending)
    assert with_old_cookie.get("/token?viewer=ben").status_code == 401


def test_the_topology_of_the_guide_is_valid_without_a_domain(tmp_path):
    topology = yaml.safe_load(texts("docs/start/second-screen.md", "yaml")[0].replace("example.org", "show.test"))
    topology["settings"]["collector_certificate"] = "own"
    topology["app"]["source"] = str(REPO / "examples/second-screen")
    (tmp_path / "second-screen.yml").write_text(yaml.safe_dump(topology))
    assert load_topology(str(tmp_path / "second-screen.yml")).settings["collector_plain"] is False


@pytest.mark.release  # needs Chromium
@pytest.mark.parametrize(("has_microphone", "votes"), [(True, 1), (False, 3)])
def test_a_viewer_votes_while_the_warehouse_is_down(load, server, tmp_path, request, has_microphone, votes):
    origin = f"http://127.0.0.1:{(port := free_port())}"
    sound = write_wav(tmp_path / "show.wav", marked(music(60), 15_000, SHOW)) if has_microphone else None
    with (
        collector(origins=(origin,), tokens="marked") as nginx,
        chromium(tmp_path / "profile", microphone=sound) as browser,
    ):
        screen = load(f"http://127.0.0.1:{nginx.settings.port}")
        web = make_server("127.0.0.1", port, screen["app"], threaded=True)
        Thread(target=web.serve_forever, daemon=True).start()
        request.addfinalizer(web.shutdown)
        operator, phone = Operator(server, spec=replace(SPEC, votes_per_viewer=votes)), Phone(browser, origin)
        operator.open()
        Shipper(nginx.spool, operator.hbase, server).publish()
        browser.emulate(390, 844, "dark", "reduce")
        phone.log_in(VIEWER, "guessed")
        phone.wait_for_text("refusal", "does not belong")
        phone.save_screenshot("login")
        browser.get("about:blank")
        browser.get(screen["app"].test_cli_runner().invoke(args=["invite", "--url", origin, VIEWER]).output.split()[-1])
        phone.tap("Log in")
        phone.wait_for_text("hearing", "The question opens")
        phone.save_screenshot("start")
        phone.tap("Show my suggestions")
        phone.wait_for_text("suggestions", "not available")
        if has_microphone:
            phone.listen_until_asked("Who wins?")
        else:
            phone.tap("Listen to the show")
            phone.wait_for_text("hearing", "not available")
            phone.tap("Play without")
        phone.vote("Anna <b>")
        phone.save_screenshot("vote")
        phone.tap("Backstage")
        phone.wait_for_text("clips", "opened")
        vote, clip = map(json.loads, nginx.stored())
        assert (vote["user"], clip["pos_ms"] >= 20_000) == (VIEWER, has_microphone)

        browser.refresh()
        phone.wait_for_text("hearing", "microphone is off")
        phone.vote("Anna <b>")
        phone.save_screenshot(f"second-of-{votes}")
        later = max(map(json.loads, nginx.stored()), key=lambda event: event["id"])
        assert later["id"] != vote["id"] and later["pos_ms"] == vote["pos_ms"] == 20_000
        assert (later["data"].get("place"), phone.text("note").partition(".")[0]) == {
            1: (None, ""),
            3: (2, "1 of 3 votes left"),
        }[votes]

        assert len({each.size["height"] for each in browser.find_elements("css selector", "#choices button")}) == 1
        row, note = (browser.find_element("css selector", f"#choices {tag}").size for tag in ("button", "b"))
        assert note["width"] > 0.8 * row["width"]  # it has its own line, and takes no room from the label
        if votes > 1:
            phone.vote("Anna <b>")
            phone.wait_for_text("state", "All votes used")

        browser.delete_all_cookies()
        browser.execute_script("const later = Date.now() + 3600000; Date.now = () => later")  # the token has ended too
        phone.wait_for_text("ended", "Your login has ended")
