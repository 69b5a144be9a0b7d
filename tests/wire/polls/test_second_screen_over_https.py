"""The second screen in Chromium, which trusts the certificates of the page and of a real collector.

Screenshots go to STAGE_SCREENSHOTS.
"""

import json
import ssl
from contextlib import ExitStack
from string import ascii_lowercase
from threading import Thread

import pytest
from werkzeug.serving import make_server

from bench.ports import free_port
from primetime.core.poll_spec import PollSpec
from primetime.shows.polls import lifecycle
from tests.support.browser import chromium
from tests.support.ledger_checks import surveying
from tests.support.poll_studio import instant
from tests.support.polls import Operator, Shipper, nonzero, order
from tests.support.second_screen import Phone, assert_fits, load_app
from tests.support.servers.collector_server import collector
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.release, pytest.mark.needs("chromium", "chromedriver", "certutil")]

ANN, BEN = "zoë.o'neil@example.org", "ben"
HOLD_VOTES = """
const realFetch = fetch
window.fetch = (url, request) => (url.includes("/events") ? new Promise(() => {}) : realFetch(url, request))
"""
SPOIL_VOTES = """
const realFetch = fetch
window.fetch = (url, request) => realFetch(url, request?.body ? { ...request, body: "[1]" } : request)
"""


class Site(ExitStack):
    """An open poll, and a phone on which ANN is logged in and sees the question."""

    def __init__(self, server, folder, patch, choices=2):
        super().__init__()
        port, https_port = free_port(), free_port()
        self.url = f"https://127.0.0.1:{port}"
        settings = {"origins": (self.url,), "tokens": "marked", "certificate": "given", "https_port": https_port}
        self.nginx = self.enter_context(collector(**settings, handshake_wait_ms=60_000))
        self.app = load_app(folder, patch, f"https://127.0.0.1:{https_port}")["app"]
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.nginx.root / "tls" / "certificate.pem")
        web = make_server("127.0.0.1", port, self.app, threaded=True, ssl_context=context)
        Thread(target=web.serve_forever, daemon=True).start()
        self.callback(web.shutdown)
        labels = {letter: f"Team {letter.upper()}" for letter in ascii_lowercase[:choices]}
        self.operator = Operator(server, spec=PollSpec(labels, "Who should win?", "after_close"))
        self.shipper = Shipper(self.nginx.spool, self.operator.hbase, server, self.operator.spec)
        self.operator.open(instant())
        self.shipper.publish()
        root = self.nginx.root / "authority" / "certificate.pem"
        self.browser = self.enter_context(chromium(folder / "profile", root=root))
        self.phone = Phone(self.browser, self.url)
        self.browser.emulate(320, 568, "dark", "reduce")
        self.follow_invitation(ANN)
        self.phone.tap("Play without")

    def invitation(self, name):
        return self.app.test_cli_runner().invoke(args=["invite", "--url", self.url, name]).output.split()[-1]

    def follow_invitation(self, name):
        self.browser.get(self.invitation(name))
        self.phone.tap("Log in")
        self.phone.wait_for_text("logout", "Log out")

    def set_offline(self, is_offline):
        limits = {"offline": is_offline, "latency": 0, "downloadThroughput": -1, "uploadThroughput": -1}
        self.browser.execute_cdp_cmd("Network.enable", {})
        self.browser.execute_cdp_cmd("Network.emulateNetworkConditions", limits)

    def finish(self):
        """Close the poll, and return its result."""
        self.shipper.ship()
        self.operator.close(instant())
        self.operator.survey = surveying(self.nginx.spool)
        votes = self.operator.result().tally.votes
        self.shipper.publish()
        return nonzero(votes)

    def votes(self):
        return [(vote["user"], vote["data"]["choice"]) for vote in map(json.loads, dict.fromkeys(self.nginx.stored()))]


@pytest.mark.parametrize("choices", [2, 20])
def test_the_page_names_the_vote_that_counts(server, tmp_path, monkeypatch, choices):
    with Site(server, tmp_path, monkeypatch, choices) as site:
        phone, browser = site.phone, site.browser

        def shows(name, sentence):
            phone.wait_for_text("status", sentence)
            browser.execute_script("document.getElementById('quiz').scrollIntoView()")
            assert_fits(browser, "status", f"screen-{choices}-{name}")

        phone.tap("Team A")
        shows("saved", "✓ Your vote for Team A is saved.")
        site.set_offline(True)
        phone.tap("Team B")
        waiting = "Not saved yet: your vote for Team B is on its way. Without it, your earlier vote for Team A counts."
        shows("waiting", waiting)
        assert site.finish() == {"a": 1}
        site.set_offline(False)
        late = "✕ Your vote for Team B came too late. Your earlier vote for Team A counts."
        shows("late", late)
        browser.switch_to.new_window()
        browser.emulate(320, 568, "dark", "reduce")
        browser.get(site.url)
        phone.wait_for_text("status", late)
        assert phone.text("choices").startswith("Team A Your vote here · 100.0 % Team B 0.0 %")

        lifecycle.open_again(*site.operator.load(), site.operator.spec, order(instant()))
        site.shipper.publish()
        shows("new-round", "Voting has started over. Please vote again.")
        phone.vote("Team A")
        browser.execute_script(SPOIL_VOTES)
        phone.tap("Team B")
        shows("refused", "✕ Your vote for Team B was not accepted. Your earlier vote for Team A counts.")
        browser.refresh()
        draining = site.nginx.root / "run" / "draining"
        draining.touch()
        wait_for(lambda: not site.nginx.is_ready(), "the answer 503")
        phone.tap("Team B")
        browser.refresh()
        phone.wait_for_text("status", waiting)
        site.finish()
        draining.unlink()
        shows("unknown", "Your vote for Team B was not confirmed in time, and may not count. Without it, your earlier")
        assert "Your vote" not in phone.text("choices")


def test_the_last_beacon_of_a_closed_tab_counts(server, tmp_path, monkeypatch):
    with Site(server, tmp_path, monkeypatch) as site:
        phone, browser = site.phone, site.browser
        phone.vote("Team A")  # so the page has its token
        voting = browser.current_window_handle
        browser.switch_to.new_window()
        other = browser.current_window_handle
        browser.switch_to.window(voting)
        browser.execute_script(HOLD_VOTES)
        phone.tap("Team B")
        phone.wait_for_text("status", "Not saved yet")
        assert site.votes() == [(ANN, "a")]
        browser.close()
        wait_for(lambda: site.votes() == [(ANN, "a"), (ANN, "b")], "the beacon")
        assert site.finish() == {"b": 1}
        browser.switch_to.window(other)
        browser.get(site.url)
        phone.wait_for_text("status", "Your vote for Team B was not confirmed in time")  # a beacon gets no answer


def test_a_login_ends_in_every_tab_and_strands_no_vote_without_a_word(server, tmp_path, monkeypatch):
    with Site(server, tmp_path, monkeypatch) as site:
        phone, browser = site.phone, site.browser
        of_ann = browser.current_window_handle
        browser.execute_script(f"{HOLD_VOTES}; navigator.sendBeacon = () => false")
        phone.tap("Team A")
        phone.tap("Log out")
        phone.wait_for_text("unsent", "Your vote is not saved yet")
        assert_fits(browser, "unsent", "screen-log-out")
        phone.tap("Stay logged in")

        browser.switch_to.new_window()
        browser.emulate(320, 568, "dark", "reduce")
        browser.get(site.invitation(BEN))
        phone.wait_for_text("other", f"{ANN} is logged in")
        assert_fits(browser, "other", "screen-invitation")
        phone.tap("Log in")
        phone.tap("Play without")
        phone.vote("Team B")
        phone.log_out()

        browser.switch_to.window(of_ann)
        phone.wait_for_text("ended", "Your login has ended. Your vote is not saved yet. Log in again to send it.")
        assert_fits(browser, "ended", "screen-login-ended")
        assert site.votes() == [(BEN, "b")]
        site.follow_invitation(ANN)
        phone.wait_for_text("status", "✓ Your vote for Team A is saved.")
        assert site.finish() == {"a": 1, "b": 1}
