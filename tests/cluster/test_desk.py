"""Two producers run an evening in a browser, on servers behind a jump host. Phones and the desk use HTTPS."""

import csv
import http.client
import json
import signal
import ssl
import subprocess
import zipfile
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from functools import partial

import pytest
import yaml

from primetime.certificates import own_authority
from primetime.core.paths import REPO
from roles.collector.settings import Collector
from tests.conftest import Cli
from tests.support.browser import chromium
from tests.support.desk import Page, Person
from tests.support.hosts.company_servers import PORT, company
from tests.support.polls import ballot, recount
from tests.support.viewers import viewer
from tests.support.waiting import CLUSTER_S, wait_for

pytestmark = [pytest.mark.release, pytest.mark.needs("certutil")]

PREFIX = "10.47.189"
HERE, COLLECTOR, STORE = (f"{PREFIX}.{number}" for number in (1, 21, 22))
LABELS = {"a": "Team Berlin", "b": "Team Hamburg", "c": "Team Köln"}
STORE_ROLES = ["zookeeper", "hdfs/namenode", "hdfs/datanode", "hbase/master", "hbase/regionserver", "hbase/thrift"]


def topology(ssh_config):
    """Its show has no time, so that it can have both a rehearsal and real rounds now."""
    return {
        "name": "test-desk",
        "provider": "ssh",
        "network": f"{PREFIX}.0/24",
        "controllers": [f"{PREFIX}.10/32"],
        "ssh": {"user": "ops", "port": PORT, "jump": "gate.example.org", "config": str(ssh_config)},
        "shows": ["quiz"],
        "polls": {name: {"choices": dict(LABELS)} for name in ("heat", "semi", "final", "encore")},
        "groups": {
            "collector": {"roles": ["collector", "shipper"], "memory_mb": 512, "hosts": [{"address": COLLECTOR}]},
            "store": {"roles": [*STORE_ROLES, "redis"], "memory_mb": 3584, "hosts": [{"address": STORE}]},
        },
        "settings": {"hdfs_replication": 1, "collector_certificate": "own"},
    }


@pytest.fixture
def cluster(tmp_path, monkeypatch) -> Iterator[Cli]:
    (folder := tmp_path / "company").mkdir()
    with company("test-desk-racks", PREFIX, folder, memory_mb=4096) as servers, monkeypatch.context() as patch:
        patch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
        cli = Cli(tmp_path / "test-desk.yml")
        cli.topology.write_text(yaml.safe_dump(topology(servers.ssh_config), sort_keys=False))
        cli.run("up", "--yes")
        cli.run("converge")
        yield cli


@contextmanager
def desk(cluster, port) -> Iterator[subprocess.Popen[str]]:
    """The desk's process, once it is ready."""
    words = ["bin/primetime", "stage", "-t", cluster.topology, "--desk", "--share", HERE, "--port", str(port)]
    with subprocess.Popen(words, cwd=REPO, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True) as process:
        try:
            output = ""
            while "Ctrl-C" not in output:
                line = process.stdout.readline()
                assert line, output
                output += line
            yield process
        finally:
            process.kill()


def vote(tls, poll, choices, pos_ms=1000):
    """Send a vote of each viewer, and return when it is acknowledged."""
    events = [ballot(user, choice, pos_ms, poll, "quiz") for user, choice in choices.items()]
    with closing(http.client.HTTPSConnection(COLLECTOR, Collector.https_port, timeout=60, context=tls)) as phone:
        phone.request("POST", "/events", b"[%b]" % b",".join(events))
        assert phone.getresponse().status == 204


@dataclass(frozen=True)
class Gallery:
    """The pages of two producers and a watcher. `send` casts votes, and returns when they are acknowledged."""

    anna: Page
    carl: Page
    watcher: Page
    send: Callable[[str, dict[str, str], int], None]

    def all_see(self, poll, state):
        for page in (self.anna, self.carl, self.watcher):
            page.is_in_state(poll, state)

    def vote(self, poll, pattern):
        """Returns each viewer's last choice."""
        first = {viewer(number): pattern[number % len(pattern)] for number in range(90)}
        changed = {viewer(number): "c" for number in range(7)}
        self.send(poll, first, 1000)
        self.send(poll, changed, 2000)
        return first | changed

    def assert_result(self, poll, state, choices):
        """Every page has the tally of these choices, with the highest first."""
        self.all_see(poll, state)
        ranked = [(LABELS[choice], votes) for choice, votes in Counter(choices.values()).most_common()]
        for page in (self.anna, self.carl, self.watcher):
            assert list(page.votes(poll).items()) == ranked
            assert page.text("#current .winner") == f"{ranked[0][0]} wins"
            assert f"{ranked[0][1] - ranked[1][1]} votes ahead" in page.text("#current .margin")

    def rehearse(self, poll):
        self.anna.press(f"[data-poll={poll}] [data-action=rehearse]")
        self.all_see(poll, "open")
        choices = self.vote(poll, "bbba")
        self.anna.order(poll, "close")
        self.assert_result(poll, "rehearsed", choices)
        assert "Do not announce" in self.watcher.text("#current .notice")

    def run_plain_poll(self, poll):
        self.anna.order(poll, "open")
        self.all_see(poll, "open")
        choices = self.vote(poll, "aab")
        self.watcher.shows("#current .total", "90")

        def does_count():
            self.send(poll, {viewer(0): "c"}, 2000)
            return self.anna.text("#answer") == "Yes"

        wait_for(does_count, "the verdict is yes", CLUSTER_S)
        self.anna.shows("#current .age b", " s")
        self.anna.order(poll, "close")
        wait_for(lambda: self.anna.text("#current .winner"), "the leader appears", CLUSTER_S)
        self.send(poll, {viewer(number): "b" for number in range(80, 95)}, 3000)
        self.assert_result(poll, "final", choices)
        return choices

    def run_timed_poll(self, poll):
        self.anna.order(poll, "open", lasts="600")
        self.all_see(poll, "open")
        choices = self.vote(poll, "abbcb")
        self.watcher.shows("#current .time", "CLOSES IN")
        self.carl.order(poll, "timer", after="30")
        self.assert_result(poll, "final", choices)
        return choices

    def run_poll_that_is_closed_too_early(self, poll, cluster):
        """The count waits for the shipper, so Carl has time to undo the close on any machine."""
        self.anna.order(poll, "open")
        self.all_see(poll, "open")
        cluster.ssh("collector-1", "systemctl stop primetime-shipper")
        choices = self.vote(poll, "aab")
        self.anna.order(poll, "close")
        self.all_see(poll, "counting")
        self.carl.order(poll, "undo")
        self.all_see(poll, "open")
        cluster.ssh("collector-1", "systemctl start primetime-shipper")
        more = {viewer(number): "b" for number in range(90, 150)}
        self.send(poll, more, 3000)
        self.watcher.shows("#current .total", "150")
        self.carl.order(poll, "close")
        self.assert_result(poll, "final", choices | more)
        return choices | more


def assert_files(cluster, page, poll, number, choices, folder):
    """The downloads of the poll on air have these choices, and the terminal has the same result."""
    assert "Nothing is missing" in page.text("#current .notice")
    with page.download(poll, "votes.csv", folder, number).open(encoding="utf-8-sig") as table:
        assert {row["viewer"]: row["choice"] for row in csv.DictReader(table) if row["counted"] == "1"} == choices
    zipfile.ZipFile(page.download(poll, "proof.zip", folder, number)).extractall(folder / poll)
    assert recount(folder / poll) == Counter(choices.values()) == cluster.json("poll", "result", "quiz", poll)["votes"]


def open_windows(browser, people):
    """A window for each person. Selenium drives one at a time, so each use of a page selects its own."""

    class Window:
        def __init__(self):
            browser.switch_to.new_window("window")
            self.handle = browser.current_window_handle

        def __getattr__(self, name):
            browser.switch_to.window(self.handle)
            return getattr(browser, name)

    pages = [Page(Window(), CLUSTER_S) for _ in people]
    for page, person in zip(pages, people, strict=True):
        page.open(person.url)
    return pages


def test_two_producers_run_an_evening_and_nobody_else_changes_anything(cluster, tmp_path):
    tls = ssl.create_default_context(cafile=own_authority.file())
    with desk(cluster, 0) as process, chromium(tmp_path / "profile", root=own_authority.file()) as browser:
        anna, carl, withdrawn = (
            Person(cluster.json("stage", "--desk", "--producer", name)["url"], tls) for name in ("Anna", "Carl", "Dora")
        )
        watcher = Person(cluster.json("stage", "--desk", "--watcher", "Ben")["url"], tls)
        assert "open" in withdrawn.sees("heat", state="unopened")["actions"]
        cluster.run("stage", "--desk", "--withdraw", "Dora")
        nobody = Person(anna.url.partition("#")[0], tls)
        page = Page(browser, CLUSTER_S)

        for person, status in ((watcher, 403), (withdrawn, 401), (nobody, 401)):
            page.open(person.url)
            page.shows(*(("#current", "NOT OPENED") if person is watcher else ("#contact", "not valid")))
            assert page.buttons() == []
            assert {person.send(action, "encore") for action in ("open", "again", "close")} == {status}
        page.open("about:blank")

        gallery = Gallery(*open_windows(browser, (anna, carl, watcher)), partial(vote, tls))
        page = gallery.anna
        gallery.rehearse("heat")
        assert_files(cluster, page, "heat", 2, gallery.run_plain_poll("heat"), tmp_path)
        assert_files(cluster, page, "semi", 1, gallery.run_timed_poll("semi"), tmp_path)
        assert_files(cluster, page, "final", 1, gallery.run_poll_that_is_closed_too_early("final", cluster), tmp_path)

        page.order("encore", "open", lasts="600")
        page.is_in_state("encore", "open")
        cluster.ssh("collector-1", "systemctl stop primetime-shipper")
        vote(tls, "encore", {"late bird": "a"})
        page.shows("#answer", "No: call the operator")
        page.shows("#current .age.bad b", " s")
        page.order("encore", "close")
        gallery.all_see("encore", "counting")
        process.kill()
        page.shows("#contact", "does not answer")
        cluster.ssh("collector-1", "systemctl start primetime-shipper")

        with desk(cluster, anna.url.partition("/#")[0].rpartition(":")[2]) as process:
            gallery.all_see("encore", "final")
            assert page.votes("encore")[LABELS["a"]] == 1
            process.send_signal(signal.SIGINT)
            assert process.wait(CLUSTER_S) == 0

    entries = cluster.json("history", "--last", "50")["history"]
    actions = [(entry["by"].partition(" via ")[0], *entry["command"].split()[1:4:2]) for entry in entries]
    assert [person for person, *order in actions if order == ["close", "final"]] == ["Anna", "Carl", "Carl"]
    assert ("Anna", "result", "encore") in actions
    assert anna.url.partition("#")[2] not in json.dumps(entries)
