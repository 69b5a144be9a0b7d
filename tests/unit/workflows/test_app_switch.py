"""Deploys and rollbacks that fail or are interrupted, with the real record and a stand-in for each host's app-slots."""

import itertools
import json
from collections import defaultdict
from contextlib import nullcontext
from dataclasses import replace

import pytest

from primetime.artifacts import release
from primetime.core import notices
from primetime.core.errors import NotAsDeclared, PrimetimeError
from primetime.core.paths import REPO
from primetime.inventory.records import app_release
from primetime.topology import parse
from primetime.workflows.app import deploy, differences, hosts, switch
from primetime.workflows.app.advice import next_steps
from primetime.workflows.app.visit import Visit

pytestmark = pytest.mark.merge

TOPOLOGY = """\
name: shop
provider: nspawn
image: bookworm
shows: [quiz]
app: {name: page, source: page}
groups:
  web: {roles: [app/web], count: 2, memory_mb: 256}
"""
RELEASE_OF_0_11_0 = REPO / "tests/unit/recorded/app_release_of_0.11.0.tar"
HOSTS = [hosts.Process(node, "web", "", "bookworm") for node in ("web-1", "web-2")]


class Cluster:
    """Hosts that take only releases that they have received. Unlike real ones, they end a watch at once."""

    def __init__(self, folder):
        self.topology = parse(TOPOLOGY, "shop.yml")
        self.folder = folder
        self.names = {}  # version → what the test calls it
        self.received = defaultdict(set)
        self.states = {each.node: {"version": "", "trouble": None} for each in HOSTS}
        self.faulty = ""  # the release from which web-2 goes back
        self.calls_left = -1  # until Ctrl-C

    def run_slots(self, process, verb, version="", *_, **__):
        if self.calls_left == 0:
            self.calls_left = -1
            raise KeyboardInterrupt
        self.calls_left -= 1
        state = self.states[process.node]
        if verb == "receive":
            self.received[process.node].add(version)
        elif verb == "take" and version not in self.received[process.node]:
            raise PrimetimeError(f"release {version} is not on this host")
        elif verb == "take" and (process.node, self.names[version]) == ("web-2", self.faulty):
            state["trouble"] = {"version": version, "why": "it ended by itself", "said": ""}
        elif verb == "take" and state["version"] != version:
            state.update(version=version, trouble=None)
        return json.dumps({**state, "answers": True, "watched_until": None})

    def deploy(self, *names):
        for name in names:
            (self.folder / "Procfile").write_text(f"web: serve {name}\n")
            built = release.build("page", self.folder, "python", "bookworm", None)
            self.names[built.version] = name
            deploy.deploy(self.topology, built, lambda _: None)

    def is_interrupted(self, calls, command, *words):
        self.calls_left = calls
        try:
            command(*words)
        except KeyboardInterrupt:
            return True
        finally:
            self.calls_left = -1
        return False

    def roll_back(self, name=""):
        version = next((version for version, known in self.names.items() if known == name), "")
        deploy.roll_back(self.topology, version, lambda _: None)

    def serving(self):
        return [self.names[state["version"]] for state in self.states.values()]

    def kept(self):
        history = app_release.history(self.topology)
        listed = [history.current, *history.before]
        return [self.names[each.version] for each in listed if app_release.tar(self.topology, each).is_file()]

    def advice(self):
        states = hosts.status(HOSTS)
        recorded = deploy.observed_history(self.topology, HOSTS, states)
        return "\n".join(map(str, next_steps(self.topology, recorded, HOSTS, states)))


@pytest.fixture
def cluster(tmp_path, monkeypatch, no_local_hosts):
    monkeypatch.setenv("PRIMETIME_CACHE", str(tmp_path / "cache"))
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    (tmp_path / "page").mkdir()
    made = Cluster(tmp_path / "page")
    monkeypatch.setattr(deploy, "live", lambda _: None)
    monkeypatch.setattr(deploy, "answering", lambda _: (HOSTS, {}))
    monkeypatch.setattr(differences, "_read_environment", lambda *_: "WEB_URL=\nGONE=\n")
    monkeypatch.setattr(hosts, "MAX_PARALLEL", 1)
    monkeypatch.setattr(hosts.Process, "run_slots", lambda *words, **options: made.run_slots(*words, **options))
    made.deploy("v1", "v2", "v3")
    return made


BEFORE_FIRST_SWITCH, BETWEEN_HOSTS, IN_WATCH = 4, 5, 6  # each host is asked for its state, and gets the release


@pytest.mark.parametrize("calls", [BEFORE_FIRST_SWITCH, BETWEEN_HOSTS, IN_WATCH])
def test_after_an_interrupted_deploy_a_rollback_returns_to_the_release_before_it(cluster, calls):
    assert cluster.is_interrupted(calls, cluster.deploy, "v4")
    assert cluster.kept()[-3:] == ["v3", "v2", "v1"]
    cluster.roll_back()
    assert (cluster.serving(), cluster.advice()) == (["v3", "v3"], "")
    cluster.roll_back()
    assert cluster.serving() == ["v2", "v2"]


def test_the_status_names_both_ways_out_of_an_interrupted_deploy(cluster):
    cluster.is_interrupted(BETWEEN_HOSTS, cluster.deploy, "v4")
    assert cluster.serving() == ["v4", "v3"]
    assert "app deploy" in cluster.advice() and "app rollback" in cluster.advice()
    cluster.deploy("v4")
    assert (cluster.serving(), cluster.kept(), cluster.advice()) == (["v4", "v4"], ["v4", "v3", "v2"], "")


def test_a_release_that_is_switched_back_deletes_no_other(cluster):
    cluster.faulty = "v4"
    with pytest.raises(NotAsDeclared, match="switched back"):
        cluster.deploy("v4")
    assert (cluster.serving(), cluster.kept()) == (["v3", "v3"], ["v3", "v2", "v1"])
    cluster.roll_back("v1")
    assert cluster.serving() == ["v1", "v1"]


def test_a_host_that_cannot_switch_back_is_left_for_a_rollback(cluster):
    cluster.faulty = "v4"
    cluster.received.clear()  # so that no host can return to v3
    with pytest.raises(NotAsDeclared, match=r"may still differ.*it ended by itself"):
        cluster.deploy("v4")
    cluster.roll_back()
    assert cluster.serving() == ["v3", "v3"]


@pytest.mark.parametrize("later", [(), ("v5",)])
def test_a_release_that_a_host_has_left_unobserved_never_returns(cluster, later):
    cluster.faulty = "v4"
    cluster.is_interrupted(IN_WATCH, cluster.deploy, "v4")
    assert "it ended by itself" in cluster.advice() and "app rollback" in cluster.advice()
    cluster.deploy(*later)
    cluster.roll_back()
    assert cluster.serving() == ["v3", "v3"]


def test_a_new_host_never_gets_a_release_whose_watch_has_not_ended(cluster):
    assert cluster.is_interrupted(IN_WATCH, cluster.deploy, "v4")
    assert cluster.names[app_release.recorded(cluster.topology)["version"]] == "v3"


def test_a_release_of_0_11_0_deploys_and_is_rolled_back_to(cluster):
    recorded = release.read(RELEASE_OF_0_11_0)
    cluster.names[recorded.version] = "recorded"
    deploy.deploy(cluster.topology, recorded, lambda _: None)
    cluster.deploy("v4")
    cluster.roll_back()
    assert cluster.serving() == ["recorded", "recorded"]


def test_a_host_that_has_missed_a_deploy_does_not_keep_a_rollback_from_going_back(cluster):
    missed = dict(cluster.states["web-2"])
    cluster.deploy("v4")
    cluster.states["web-2"] = missed
    assert "converge" in cluster.advice()
    cluster.roll_back()
    assert cluster.serving() == ["v3", "v3"]


def test_an_interrupted_rollback_is_completed_with_the_release_that_it_named(cluster):
    for calls in itertools.count(BEFORE_FIRST_SWITCH):
        cluster.deploy("v1", "v2", "v3")
        if not cluster.is_interrupted(calls, cluster.roll_back, "v1"):
            break
        cluster.roll_back()
        assert cluster.serving() == ["v1", "v1"]
    assert calls > IN_WATCH


@pytest.mark.parametrize(("path", "status", "serves"), [("/", 400, "v3"), ("/", 302, "v4"), ("", 400, "v4")])
def test_an_error_at_the_declared_page_undoes_a_deploy(cluster, monkeypatch, path, status, serves):
    cluster.topology = replace(cluster.topology, app=replace(cluster.topology.app, visit=path))
    monkeypatch.setattr(deploy, "visit", lambda *_: Visit("http://shop/", status, ""))
    with pytest.raises(NotAsDeclared, match="answers 400") if serves == "v3" else nullcontext():
        cluster.deploy("v4")
    assert (cluster.serving(), cluster.kept()[0]) == ([serves, serves], serves)


def test_a_deploy_names_idle_processes_and_variables_that_need_a_converge(cluster, monkeypatch):
    monkeypatch.setattr(notices, "send", (warnings := []).append)
    cluster.deploy("v4\nclock: tick\nrelease: migrate")
    idle, outdated = warnings
    assert "process clock: give a group the role app/process and the setting app_process_name: clock" in idle
    assert "GONE" in outdated and "converge" in outdated


def test_variables_are_compared_as_systemd_reads_them(cluster):
    env = {"SAME": 'a "$b\\', "CHANGED": "new", "ADDED": "", "AWS_REGION": "eu"}
    app = replace(cluster.topology.app, env=env, secrets={"KEY": "made", "NEW_KEY": "made"})
    on_host = 'SAME="a \\"\\$b\\\\"\nCHANGED="old"\nAWS_REGION="us"\nKEY=\nQUEUE_JOBS=\n'
    assert differences.outdated_variables(app, on_host) == ["ADDED", "AWS_REGION", "CHANGED", "NEW_KEY"]


@pytest.mark.parametrize(
    ("evidence", "is_blamed"),
    [("500 Traceback", False), ("301 Moved", False), ("nothing (refused)", True), ("500; log:\nconnect timeout", True)],
)
def test_the_firewall_is_blamed_only_for_an_app_that_may_be_waiting(evidence, is_blamed):
    error = PrimetimeError(f"web-1: release 1 did not answer in time: GET / answers {evidence}")
    assert ("firewall" in str(switch.with_firewall_hint(error))) == is_blamed
