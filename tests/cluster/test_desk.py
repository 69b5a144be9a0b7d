"""A producer runs two polls in a browser, on servers behind a jump host. Phones and the desk use HTTPS."""

import csv
import http.client
import json
import signal
import ssl
import subprocess
import zipfile
from collections import Counter
from collections.abc import Iterator
from contextlib import closing, contextmanager
from datetime import UTC, datetime, timedelta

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
    start = f"{datetime.now(UTC) - timedelta(minutes=5):%Y-%m-%d %H:%M}"
    return {
        "name": "test-desk",
        "provider": "ssh",
        "network": f"{PREFIX}.0/24",
        "controllers": [f"{PREFIX}.10/32"],
        "ssh": {"user": "ops", "port": PORT, "jump": "gate.example.org", "config": str(ssh_config)},
        "shows": [{"name": "quiz", "start": start, "time_zone": "UTC", "lasts": "3h", "updates": 100, "within": "5s"}],
        "polls": {name: {"choices": dict(LABELS)} for name in ("semi", "final", "encore")},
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
        cli.run("up", "--yes", "--during-show")
        cli.run("converge", "--during-show")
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


def run_poll(page, tls, poll, pattern):
    """Returns each viewer's last choice while the poll was open."""
    page.order(poll, "open")
    page.is_in_state(poll, "open")
    first = {viewer(number): pattern[number % len(pattern)] for number in range(90)}
    changed = {viewer(number): "c" for number in range(7)}
    vote(tls, poll, first)
    vote(tls, poll, changed, 2000)
    page.shows(f"[data-poll={poll}] .total", "90 votes")

    def does_count():
        vote(tls, poll, changed, 2000)
        return page.text("#answer") == "Yes"

    wait_for(does_count, "the verdict is yes", CLUSTER_S)
    page.order(poll, "close")
    page.is_in_state(poll, "closed")
    vote(tls, poll, {viewer(number): "b" for number in range(80, 95)}, 3000)
    page.order(poll, "result")
    page.is_in_state(poll, "final")
    return first | changed


def test_a_producer_runs_two_polls_and_nobody_else_changes_anything(cluster, tmp_path):
    tls = ssl.create_default_context(cafile=own_authority.file())
    with desk(cluster, 0) as process, chromium(tmp_path / "profile", root=own_authority.file()) as browser:
        anna = Person(cluster.json("stage", "--desk", "--producer", "Anna")["url"], tls)
        watcher = Person(cluster.json("stage", "--desk", "--watcher", "Ben")["url"], tls)
        withdrawn = Person(cluster.json("stage", "--desk", "--producer", "Carl")["url"], tls)
        assert withdrawn.sees("semi", state="unopened")["actions"] == ["open"]
        cluster.run("stage", "--desk", "--withdraw", "Carl")
        nobody = Person(anna.url.partition("#")[0], tls)
        page = Page(browser, CLUSTER_S)

        for person, status in ((watcher, 403), (withdrawn, 401), (nobody, 401)):
            page.open(person.url)
            page.shows(*(("#polls", "Not opened") if person is watcher else ("#contact", "not valid")))
            assert page.buttons() == []
            assert {person.send(action, "encore") for action in ("open", "again", "close", "result")} == {status}

        page.open(anna.url)
        for poll, pattern in (("semi", "aab"), ("final", "abbcb")):
            choices = run_poll(page, tls, poll, pattern)
            tally = Counter(choices.values())
            assert page.votes(poll) == {LABELS[choice]: votes for choice, votes in tally.items()}
            assert "Nothing is missing" in page.text(f"[data-poll={poll}] .result")
            with page.download(poll, "votes.csv", tmp_path).open(encoding="utf-8-sig") as table:
                assert {
                    row["viewer"]: row["choice"] for row in csv.DictReader(table) if row["counted"] == "1"
                } == choices
            zipfile.ZipFile(page.download(poll, "proof.zip", tmp_path)).extractall(tmp_path / poll)
            assert recount(tmp_path / poll) == tally == cluster.json("poll", "result", "quiz", poll)["votes"]
        assert watcher.poll("encore")["state"] == "unopened"

        page.order("encore", "open")
        page.is_in_state("encore", "open")
        cluster.ssh("store-1", "systemctl stop primetime-redis")
        page.shows("#answer", "No: call the operator")
        process.kill()
        page.shows("#contact", "does not answer")
        vote(tls, "encore", {"late bird": "a"})
        cluster.run("poll", "close", "quiz", "encore")

    with desk(cluster, anna.url.partition("/#")[0].rpartition(":")[2]) as process:
        assert "via" not in anna.sees("encore", state="closed")["closed"]["by"]
        process.send_signal(signal.SIGINT)
        assert process.wait(CLUSTER_S) == 0

    entries = cluster.json("history", "--last", "50")["history"]
    orders = [(entry["by"].partition(" via ")[0], entry["command"].partition("  #")[0]) for entry in entries]
    expected = [f"poll {action} quiz {poll}" for poll in ("semi", "final") for action in ("open", "close", "result")]
    assert [command for person, command in orders if person == "Anna"] == [*expected, "poll open quiz encore"]
    assert anna.url.partition("#")[2] not in json.dumps(entries)
