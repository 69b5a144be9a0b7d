"""Scheduled actions for shows, and the calendar with costs and with groups that are too small."""

import argparse
import json
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
import yaml

from primetime.cli import show
from primetime.core.errors import UsageError
from primetime.core.terminal.console import Console
from primetime.shows.ready.declared import Occasion, broadcast_of, declared_by
from primetime.topology import load, parse
from primetime.topology.ec2.prices import cost, price
from primetime.topology.ec2.schedule import actions, due_until, size_at
from primetime.topology.shows import needed_hosts, shared_calendar
from primetime.topology.shows.capacity import Load, capacity
from primetime.topology.shows.capacity_data import FIGURES
from tests.support.production import PRODUCTION

NOW = datetime(2026, 11, 25, tzinfo=UTC)


def calendar(capsys: pytest.CaptureFixture[str], path: Path | str, *words: str) -> dict[str, Any]:
    parser = argparse.ArgumentParser()
    show.add(parser)
    arguments = parser.parse_args(["calendar", "-t", str(path), "--from", "2026-11-25", "--json", *words])
    assert show.run(arguments, Console(as_json=True)) == 0
    found: dict[str, Any] = json.loads(capsys.readouterr().out.splitlines()[-1])
    return found


def test_each_show_has_an_action_to_scale_out_and_one_to_scale_in() -> None:
    cloud = parse(PRODUCTION, "t.yml").cloud
    assert cloud
    found = actions(cloud, cloud.groups[0], NOW)
    assert [(each.name, each.min_size, each.desired) for each in found[:2]] == [
        ("show-20261128T1905Z", 42, None),
        ("show-20261128T2135Z", 2, 2),
    ]
    assert len(found) == 2 * 52


def test_the_collectors_of_production_hold_the_connections_of_its_show() -> None:
    cloud = parse(PRODUCTION, "t.yml").cloud
    assert cloud
    [quiz], zones = cloud.shows, len(cloud.zones)
    needs = capacity(Load(quiz.updates, quiz.within_s, quiz.batch, zones=zones, phones=quiz.phones), FIGURES).needs
    surviving = (actions(cloud, cloud.groups[0], NOW)[0].min_size or 0) // zones * (zones - 1)
    assert surviving * FIGURES["connections_each"].value >= needs["connections"]


def test_shows_that_differ_only_in_their_phones_get_different_numbers_of_collectors() -> None:
    larger = (
        '{name: final, start: "2026-11-29 20:35", time_zone: UTC, lasts: 1h, updates: 1e6, within: 5s, phones: 160000}'
    )
    cloud = parse(PRODUCTION.replace("groups:", f"  - {larger}\ngroups:"), "t.yml").cloud
    assert cloud
    assert [each.min_size for each in actions(cloud, cloud.groups[0], NOW)[:4]] == [42, 2, 12, 2]


def test_the_actions_and_show_ready_agree_with_the_size_at_any_time() -> None:
    news = '{name: news, start: "2026-11-29 08:00", time_zone: UTC, lead: 12h, lasts: 1h, updates: 1e6, within: 5s}'
    topology = parse(PRODUCTION.replace("groups:", f"  - {news}\ngroups:"), "t.yml")
    cloud, group, sizes = topology.cloud, topology.scaling_collectors, set()
    scheduled, ready = actions(cloud, group, NOW, 28), Occasion(declared_by(topology), None, NOW, str)
    peak = 2
    for at in (action.start - timedelta(seconds=early) for action in scheduled for early in (1, 0)):
        by_actions = [2, *(action.min_size for action in scheduled if action.start <= at)][-1]
        peak = max(peak, ready.collectors_at(at)) if ready.on_air(at) else 2
        assert size_at(cloud, group, at) == by_actions == peak
        sizes.add(by_actions)
    assert len(sizes) == 3


def daily(*hours: int, lasts: str = "30m", most: int = 90):
    """Production with shows of 6 collectors instead of its own."""
    keys = f"time_zone: UTC, lasts: {lasts}, updates: 9, within: 5s, phones: 80000, repeat: daily"
    data = yaml.safe_load(PRODUCTION.replace("max: 90", f"max: {most}"))
    data["shows"] = [yaml.safe_load(f'{{name: at{hour}, start: "2026-11-01 {hour:02}:00", {keys}}}') for hour in hours]
    return parse(yaml.safe_dump(data), "t.yml")


@pytest.mark.parametrize("hours", [[20], [7, 12, 20], [18, 19, 20, 21], range(1, 24, 2)])
def test_daily_shows_fill_the_limit_and_a_day_later_no_action_is_due_or_outdated(hours) -> None:
    cloud, later = daily(*hours).cloud, NOW + timedelta(days=1)
    first, second = (actions(cloud, cloud.groups[0], now) for now in (NOW, later))
    assert 116 <= len(first) < 125 and first[-1].desired == 2
    due = {action for action in second if action.start < due_until(cloud.shows, later)}
    assert due and due <= {action for action in first if action.start > later} <= set(second)


def test_plan_s_sentences_have_the_sum_of_shows_and_name_a_group_that_never_shrinks() -> None:
    assert list(shared_calendar.warnings(daily(18, 19), NOW)) == []
    small = daily(7, 18, 19, most=10)
    assert shared_calendar.shared_collectors(small, NOW) == {"at18": 10, "at19": 10}
    [warning] = map(str, needed_hosts.find_shortages(small, NOW))
    assert "at18-20261125 and at19-20261125 together need 12 collectors, but group collector may have 10" in warning
    [warning] = shared_calendar.warnings(endless := daily(6, 18, lasts="12h"), NOW)
    assert "never shrinks" in warning and "12 members" in warning
    scheduled = actions(endless.cloud, endless.scaling_collectors, NOW)
    assert len(scheduled) < 125 and {(action.min_size, action.desired) for action in scheduled} == {(12, None)}


@pytest.mark.parametrize(("lasts", "warnings"), [("59m", 1), ("60m", 0), ("50m", 0)])
def test_a_group_that_shrinks_for_a_few_minutes_gets_a_warning(lasts: str, warnings: int) -> None:
    found = list(shared_calendar.warnings(daily(18, 20, lasts=lasts), NOW))
    assert len(found) == warnings
    assert all("from 6 to 2 members at 2026-11-25 19:29 UTC, and grows to 6 after 1 minute" in each for each in found)


@pytest.mark.parametrize("name", ["production", "fixed"])
def test_an_empty_calendar_names_its_period(name: str, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> None:
    fixed = {"name": "t", "provider": "nspawn", "image": "bookworm", "shows": yaml.safe_load(PRODUCTION)["shows"]}
    fixed["groups"] = {"redis": {"roles": ["redis"], "count": 1, "memory_mb": 256}}
    file = tmp_path / "t.yml"
    file.write_text(yaml.safe_dump(fixed) if name == "fixed" else PRODUCTION)
    parser = argparse.ArgumentParser()
    show.add(parser)
    show.run(parser.parse_args(["calendar", "-t", str(file), "--from", "2020-01-01"]), Console())
    assert "no shows from 2020-01-01 to 2020-01-08: --days" in capsys.readouterr().out


def test_show_ready_counts_no_collectors_that_are_still_starting_for_the_next_show() -> None:
    topology = daily(18, 19)
    first = broadcast_of(topology, "at18", NOW)
    times = (first.begins + timedelta(minutes=minutes) for minutes in (31, 45))
    assert [Occasion(declared_by(topology), first, at, str).due_shows() for at in times] == [["at18"], ["at18", "at19"]]


def test_groups_of_fixed_size_have_no_actions() -> None:
    cloud = parse(PRODUCTION, "t.yml").cloud
    assert cloud
    assert all(actions(cloud, group, NOW) == [] for group in cloud.groups[1:])


def test_the_calendar_says_when_how_many_and_what_it_costs(capsys: pytest.CaptureFixture[str]) -> None:
    [found] = calendar(capsys, "production")["shows"]
    assert (found["show"], found["collectors"], found["short"]) == ("quiz-20261128", 42, False)
    each = price("c6i.large", "eu-central-1").per_hour
    assert each and found["cost"] == round(40 * each * 2.5, 2)  # half an hour ahead, 90 minutes, half an hour after


def test_the_calendar_warns_of_a_show_with_too_few_collectors(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    path = tmp_path / "t.yml"
    path.write_text(PRODUCTION.replace("max: 90", "max: 4"))
    [found] = calendar(capsys, path)["shows"]
    assert (found["collectors"], found["needed"], found["short"]) == (4, 42, True)


def test_the_calendar_of_local_hosts_explains_itself() -> None:
    parser = argparse.ArgumentParser()
    show.add(parser)
    with pytest.raises(UsageError, match="choose a topology on EC2 with -t"):
        show.run(parser.parse_args(["calendar", "-t", "demo"]), Console())


def test_fixed_hosts_get_the_dates_of_their_series(capsys, tmp_path) -> None:
    series = (
        "{name: quiz, start: '2026-11-23 20:00', time_zone: UTC, lasts: 1h, updates: 100, within: 5s, "
        "repeat: daily, skip: [2026-11-26], until: 2026-11-27}"
    )
    (tmp_path / "t.yml").write_text(
        f"name: t\nprovider: nspawn\nimage: bookworm\nshows: [{series}]\n"
        "groups: {redis: {roles: [redis], count: 1, memory_mb: 256}}"
    )
    assert [(each["show"], each["local"]) for each in calendar(capsys, tmp_path / "t.yml")["shows"]] == [
        ("quiz-20261125", "Wed 2026-11-25 20:00 UTC"),
        ("quiz-20261127", "Fri 2026-11-27 20:00 UTC"),
    ]


def test_the_calendar_of_fixed_collectors_says_that_their_cluster_is_parked(capsys, tmp_path) -> None:
    data = yaml.safe_load(PRODUCTION) | {"parked": True}
    collectors = {key: value for key, value in data["groups"]["collector"].items() if key in ("cores", "spool_gb")}
    data["groups"]["collector"] = data["groups"]["master"] | collectors | {"roles": ["collector", "shipper"]}
    (tmp_path / "t.yml").write_text(yaml.safe_dump(data))
    found = calendar(capsys, tmp_path / "t.yml")
    assert found["parked"] and found["shows"]


@pytest.mark.parametrize(
    ("size", "region", "dollars"),
    [
        ("c6i.large", "eu-central-1", 0.097),  # the table has 0.1067, for a dedicated instance
        ("c6i.xlarge", "eu-central-1", 0.194),  # the table has 0
        ("c6a.large", "eu-central-1", 0.0873),
        ("m6i.large", "eu-central-1", 0.115),
        ("m6i.xlarge", "us-east-1", 0.192),
        ("c7g.large", "us-east-1", 0.0725),
    ],
)
def test_a_price_is_that_of_a_shared_instance(size, region, dollars) -> None:
    assert price(size, region).per_hour == dollars


def test_a_price_has_a_source_and_a_missing_one_is_unknown() -> None:
    assert "libcloud" in str(price("c6i.large", "eu-central-1")) and ", 20" in str(price("c6i.large", "eu-central-1"))
    assert price("c6i.metal", "eu-central-1").per_hour is None  # nought in the table
    found = cost(["c6i.large", "z9.huge", "z9.huge"], "eu-central-1")
    assert (found.per_hour, found.unknown) == (price("c6i.large", "eu-central-1").per_hour, ("z9.huge",))


def test_the_declared_memory_and_cores_of_production_match_its_instance_types() -> None:
    from libcloud.compute.constants.ec2_instance_types import INSTANCE_TYPES  # seconds to import: here alone

    cloud = load("production").cloud
    assert cloud
    for group in cloud.groups:
        for size in group.sizes:
            entry: Any = INSTANCE_TYPES[size]
            assert (entry["ram"] >= group.memory_mb, int(entry["extra"]["vcpu"])) == (True, group.cores), size
