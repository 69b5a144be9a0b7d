"""The demands that `show ready` derives from a topology, its timer's place, and its page."""

import re
from contextlib import nullcontext
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
import yaml

from primetime.cli import _parser, show
from primetime.core import connections, paths
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.paths import REPO
from primetime.core.poll_spec import PollSpec
from primetime.core.shows.brand import Brand
from primetime.core.terminal.console import Console
from primetime.data.backup.drills import DRILL_METRIC
from primetime.data.backup.scheduled import SUCCESS
from primetime.data.storage.hbase.thrift_gateway import Gateway, HbaseUnavailable
from primetime.inventory.model import HostAccess, Inventory
from primetime.inventory.records.contents import topology_values
from primetime.providers.plan_warnings import show_gaps
from primetime.shows.ready import from_outside, safeguards
from primetime.shows.ready.declared import Occasion, broadcast_of, declared_by
from primetime.shows.ready.entrance import Way
from primetime.shows.ready.from_outside import check_show
from primetime.shows.ready.gauges import STORE_RESERVE, Gauges
from primetime.shows.ready.page import page
from primetime.shows.ready.result import (
    FAILED,
    NOT_CHECKED,
    PASSED,
    TITLES,
    NotApplicable,
    NotChecked,
    Readiness,
    Warned,
    run_checks,
    skipped,
)
from primetime.topology import Topology, parse
from primetime.topology.shows.capacity_data import FIGURES
from primetime.topology.shows.evening import BALLOT_BYTES

NOW = datetime(2026, 11, 25, tzinfo=UTC)
QUIZ = '{name: quiz, start: "2026-11-21 20:35", time_zone: Europe/Berlin, lasts: 90m, updates: 3e4, within: 5s'
WEEKLY = f"{QUIZ}, repeat: weekly}}"


def demo(shows: str, more: str = "") -> Topology:
    text = (REPO / "inventories" / "demo.yml").read_text().replace("name: demo", "name: test-never-created")
    text = text.replace("count: 1, memory_mb: 384", "count: 1, memory_mb: 2048", 1)  # its collector holds 36,000 phones
    return parse(re.sub(r"shows: .*\nseeded: .*", f"shows: [{shows}]", text) + more, "t.yml")


def occasion(topology: Topology) -> Occasion:
    return Occasion(declared_by(topology), broadcast_of(topology, "quiz", NOW), NOW, topology.command)


@pytest.mark.parametrize(
    ("shows", "more", "has_timer"),
    [
        (WEEKLY, "notify: {ticket: slack}", True),
        (WEEKLY, "", False),
        (WEEKLY, "notify: {heartbeat: true}", False),
        ("quiz", "notify: {ticket: slack}", False),
    ],
)
def test_the_timer_needs_a_calendar_and_a_channel(shows: str, more: str, has_timer: bool) -> None:
    assert [node.name for node in demo(shows, more).in_group("monitoring_ready")] == (["watch-1"] if has_timer else [])


@pytest.mark.parametrize(("given", "found"), [("quiz", "quiz-20261128"), ("quiz-20270102", "quiz-20270102")])
def test_a_series_stands_for_its_next_broadcast(given: str, found: str) -> None:
    assert broadcast_of(demo(WEEKLY), given, NOW).name == found


@pytest.mark.parametrize(
    ("shows", "given", "message"),
    [
        (WEEKLY, "quizz", "declares no show quizz: did you mean quiz?"),
        (WEEKLY, "quiz-20261121", "the next broadcast is quiz-20261128"),
        (WEEKLY, "quiz-20261129", "is not in the calendar"),
        (f"{QUIZ}}}", "quiz", "quiz is over"),
    ],
)
def test_a_show_that_is_not_coming_is_refused(shows: str, given: str, message: str) -> None:
    with pytest.raises(UsageError, match=re.escape(message)):
        broadcast_of(demo(shows), given, NOW)


@pytest.mark.parametrize(
    ("shows", "message"),
    [
        (
            WEEKLY.replace("3e4", "1e6"),
            "28 collectors are needed for 1,000,000 updates in 5 s, but the topology allows 1",
        ),
        (WEEKLY.replace("5s", "5s, phones: 50000"), "2 collectors are needed .* from 50,000 phones"),
        (f"{WEEKLY}, {WEEKLY.replace('quiz', 'late').replace('20:35', '22:50')}", "2 collectors .* shows beside it"),
        (WEEKLY.replace("3e4", "1e7").replace("5s", "1m, batch: 20, phones: 1e3"), "2 RegionServers are needed"),
    ],
)
def test_fixed_hosts_are_compared_with_the_audience(shows: str, message: str) -> None:
    with pytest.raises(PrimetimeError, match=message):
        Gauges(occasion(demo(shows)), None).capacity()


def test_small_shows_share_a_fixed_collector():
    shows = ", ".join(WEEKLY.replace("quiz", name).replace("3e4", "2e3, phones: 2000") for name in ("quiz", "b", "c"))
    gauges = Gauges(occasion(demo(shows)), None)
    gauges.ready_collectors = lambda: 1
    assert gauges.capacity().startswith("1 collector is needed")


DECIDED = {
    "backup": {"to": "s3://backups/tv", "every": "1d"},
    "notify": {"page": "pagerduty"},
    "collector_tokens": "marked",
    "collector_origins": ["https://www.example.org"],
}
DECLINED = {"backup": "none", "notify": "none", "collector_tokens": "off", "collector_origins": []}


def with_keys(keys: dict) -> Topology:
    data = yaml.safe_load(demo(WEEKLY).text)
    for key, value in keys.items():
        (data["settings"] if key.startswith("collector_") else data)[key] = value
    return parse(yaml.safe_dump(data), "t.yml")


@pytest.mark.parametrize("key", DECIDED)
def test_a_missing_safeguard_is_a_no_go_until_the_team_declines_it(key):
    others = {name: value for name, value in DECIDED.items() if name != key}
    result = readiness(WEEKLY, safeguards=partial(safeguards.check, occasion(with_keys(others))))
    [line] = result.having(FAILED)
    assert (result.headline, result.exit_code) == ("No-go for quiz", 3)
    assert line.next_step.startswith(f"declare {key} (")
    advised = yaml.safe_load(re.search("`(.*)`", line.next_step)[1])
    declined = with_keys(others | advised)
    assert f"accepted by the team: {line.detail}" in safeguards.check(occasion(declined))
    assert key in "".join(show_gaps(with_keys(others))) and key not in "".join(show_gaps(declined))


def test_declined_safeguards_add_no_role_and_no_setting():
    declined, silent = with_keys(DECLINED), with_keys({})
    assert declined.nodes == silent.nodes
    assert declined.settings.keys() - silent.settings.keys() == {"collector_tokens", "collector_origins"}
    assert "backup" not in topology_values(yaml.safe_load(declined.text))


def test_a_channel_for_tickets_is_no_pager():
    with pytest.raises(PrimetimeError, match=r"no alert pages a person: .*page: none under notify"):
        safeguards.check(occasion(with_keys(DECIDED | {"notify": {"ticket": "slack"}})))
    assert "accepted" in safeguards.check(
        occasion(with_keys(DECIDED | {"notify": {"ticket": "slack", "page": "none"}}))
    )


def test_a_cluster_that_is_not_up_is_a_no_go(no_local_hosts: None) -> None:
    topology = demo(WEEKLY, "notify: {ticket: slack}")
    result = check_show(topology, "quiz", NOW, lambda _: None, with_trial=True, wait_s=1)
    hosts, undecided = result.having(FAILED)
    assert undecided.check == "safeguards"
    assert "no host is up" in hosts.detail and "up -t t.yml --yes" in hosts.next_step
    assert len(result.having(NOT_CHECKED)) == len(TITLES) - 2


def test_the_page_has_every_line_as_text_and_failures_first() -> None:
    def refuse() -> str:
        raise PrimetimeError("<b>slack</b> refuses", "set its key")

    checks = dict.fromkeys(TITLES, lambda: "fine") | {
        "alert": refuse,
        "dns": skipped("no name"),
        "store": lambda: 1 / 0,
    }
    lines = tuple(run_checks(checks, "run verify", lambda _: None))
    text = page(Readiness("t", "quiz", broadcast_of(demo(WEEKLY), "quiz", NOW), NOW, lines), Brand())
    assert re.findall(r'data-state="([\w ]+)">', text) == [FAILED, NOT_CHECKED, PASSED]
    assert all(title in text for title in TITLES.values())
    assert "<h1>No-go for quiz</h1>" in text and "On air Sat 2026-11-28 20:35 Europe/Berlin" in text
    assert "22 checks passed, 2 failed, 1 not checked" in text and "ZeroDivisionError" in text
    assert "&lt;b&gt;slack&lt;/b&gt; refuses" in text and "set its key" in text


def readiness(shows: str, **checks) -> Readiness:
    lines = run_checks(dict.fromkeys(TITLES, lambda: "fine") | checks, "run verify", lambda _: None)
    return Readiness("t", "quiz", broadcast_of(demo(shows), "quiz", NOW), NOW, tuple(lines))


@pytest.mark.parametrize(
    ("shows", "unchecked", "headline", "code"),
    [
        (WEEKLY, "backup alert", "Go for quiz", 0),
        *((WEEKLY, name, "Not proved ready for quiz", 3) for name in ("capacity", "name", "burst")),
        ("quiz", "capacity", "Not proved ready for quiz", 3),
        ("quiz", "capacity burst", "Not proved ready for quiz", 3),
    ],
)
def test_a_go_needs_capacity_name_and_burst(shows: str, unchecked: str, headline: str, code: int) -> None:
    result = readiness(shows, **dict.fromkeys(unchecked.split(), skipped("no way")))
    assert (result.headline, result.exit_code) == (headline, code)


@pytest.mark.parametrize("protect_data", [False, True])
def test_protect_data_is_advised_but_not_needed_for_a_go(monkeypatch, capsys, protect_data):
    monkeypatch.setattr("primetime.cli.show_ready.load", lambda _: replace(demo(WEEKLY), protect_data=protect_data))
    monkeypatch.setattr("primetime.cli.show_ready.check_readiness", lambda *_, **__: (readiness(WEEKLY), "page.html"))
    assert show.run(_parser(words := ["show", "ready", "quiz"]).parse_args(words), Console()) == 0
    assert ("add protect_data" in capsys.readouterr().out) != protect_data


def test_the_page_has_no_paths_and_no_checks_that_do_not_apply(monkeypatch: pytest.MonkeyPatch) -> None:
    def not_on_ec2() -> str:
        raise NotApplicable("the topology is not on EC2")

    def differs() -> str:
        raise PrimetimeError("https://vote.example/x differs", "run /home/ann/bin/primetime -t '/home/ann/a b/t.yml'")

    monkeypatch.setattr(paths, "INSTALLED", True)
    result = readiness(
        WEEKLY, quotas=not_on_ec2, drift=differs, backup=Gauges(occasion(demo(WEEKLY)), None).checks()["backup"]
    )
    text = page(result, Brand())
    assert [word for word in (str(REPO), ".md", "/home", "a b/", "EC2") if word in text] == []
    assert "https://vote.example/x differs" in text and "schedules no backups" in text.partition("Warnings")[2]


def test_the_manual_describes_every_check() -> None:
    assert re.findall(r"^\| `([a-z]+)` \|", (REPO / "docs" / "show-ready.md").read_text(), re.MULTILINE) == list(TITLES)


@pytest.mark.parametrize("beyond", [0, 1])
@pytest.mark.parametrize("check", ["spools", "store", "redis", "backup", "drill"])
def test_a_gauge_passes_at_its_limit_and_fails_one_byte_or_second_beyond(check, beyond):
    show = occasion(demo(WEEKLY))
    show, limits = replace(show, declared=replace(show.declared, backup_every_s=60)), show.declared.thresholds
    values = {
        "primetime_collector_spool_budget_bytes": show.updates * FIGURES["spool_bytes"].value + 1,
        "fs_namesystem_capacity_remaining": show.updates * FIGURES["stored_bytes"].value + STORE_RESERVE,
        "redis_memory_max_bytes": show.updates * BALLOT_BYTES,
        SUCCESS: NOW.timestamp() - 60 - limits["BackupOld"] * 3600,
        DRILL_METRIC: NOW.timestamp() - limits["RestoreUntested"] * 86_400,
    }

    def now(name):
        value = values.get(name.partition("{job=")[0], beyond)
        return [] if "ALERTS" in name else [({"node": "a", "mountpoint": ""}, value - beyond)]

    latest = SimpleNamespace(now=now)
    with pytest.raises(PrimetimeError, match=r"MiB free| old") if beyond else nullcontext():
        Gauges(show, latest).checks()[check]()


@pytest.mark.parametrize(("phones", "ballots"), [(0, 5000), (100, 1000), (400, 2000), (9000, 5000)])
def test_redis_needs_room_for_all_votes_of_each_viewer(phones, ballots):
    topology, polls = demo(WEEKLY), {"final": PollSpec({}, votes_per_viewer=5), "semi": PollSpec({})}
    timed = (replace(topology.timed[0], updates=1000, phones=phones),)
    show = occasion(replace(topology, timed=timed, poll_specs=polls))
    with pytest.raises(Warned, match="all polls together") if ballots > 1000 else nullcontext():
        Gauges(show, None, redis_memory=lambda: (0, ballots * BALLOT_BYTES)).check_redis_memory()
    with pytest.raises(PrimetimeError, match="MiB free"):
        Gauges(show, None, redis_memory=lambda: (1, ballots * BALLOT_BYTES)).check_redis_memory()


def test_a_store_that_hangs_is_waited_for_once_and_earlier_lines_do_not_wait(monkeypatch) -> None:
    topology, events = demo(WEEKLY, "polls: {final: [a, b]}"), []
    located = {node.name: HostAccess("127.0.0.9", "", "", "") for node in topology.nodes}

    def hang(*_):
        events.append("wait")
        raise HbaseUnavailable("no answer")

    monkeypatch.setattr(from_outside, "live", lambda _: Inventory(topology, located, "", ()))
    monkeypatch.setattr(from_outside, "converge", hang)
    monkeypatch.setattr(Gateway, "_connect", hang)
    monkeypatch.setattr(connections, "connect", Mock(side_effect=ConnectionRefusedError))
    monkeypatch.setattr(from_outside.services, "client_of", lambda *_: None)
    result = check_show(
        topology, "quiz", NOW, len, with_trial=False, wait_s=1, on_line=lambda line: events.append(line.check)
    )
    assert events.count("wait") == 1 and events.index("hosts") < events.index("wait")
    states = {line.check: line.state for line in result.lines}
    assert [states[name] for name in ("drift", "ledger", "polls", "burst")] == [NOT_CHECKED, FAILED] * 2


def test_a_collector_that_hangs_is_waited_for_once(monkeypatch) -> None:
    monkeypatch.setattr(connections, "connect", connect := Mock(side_effect=TimeoutError))
    way = Way(occasion(demo(WEEKLY)), "quiz", lambda: [("127.0.0.9", 80)], set, dict, lambda _: (None, ""), Mock())
    for check, outcome in ((way.name, NotChecked), (way.burst, PrimetimeError)):
        with pytest.raises(outcome, match="does not answer"):
            check()
    assert connect.call_count == 1
