"""The shows in a monitoring host's metrics are those of the calendar."""

import importlib.util
import json
import subprocess
import sys
import time
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path
from types import ModuleType

import pytest
import yaml

from bench.ports import free_port
from primetime.agents import metrics_server
from primetime.core.paths import REPO
from primetime.core.shows import recurrence
from primetime.inventory.show_schedule import showtimes
from primetime.topology import Topology, load, parse
from primetime.topology.ec2.schedule import size_at
from primetime.topology.shows.declared_shows import Show
from primetime.topology.shows.schedule import broadcasts
from primetime.verify.prometheus_text import read, samples
from tests.support.aws.topologies import topology as on_ec2
from tests.support.hosts.hosted import hosted
from tests.support.waiting import TIMEOUT_S

PROGRAM = REPO / "primetime/agents/standalone/monitoring/showtimes.py"
QUIZ = {"name": "quiz", "start": "2026-10-18 20:35", "time_zone": "Europe/Berlin", "lasts": "90m", "repeat": "weekly"}
NEWS = {"name": "news", "start": "2026-10-01 20:00", "time_zone": "Europe/London", "lasts": "2h", "repeat": "daily"}
FINAL = {"name": "final", "start": "2026-10-25 02:30", "time_zone": "Europe/Berlin", "lasts": "60m", "lead": "2h"}


def topology(*shows: dict[str, str]) -> Topology:
    timed = [{"updates": "1e6", "within": "5s", **show} for show in shows]
    groups = {"collector": {"roles": ["collector"], "count": 3, "memory_mb": 256}}
    content = {"name": "timed", "provider": "nspawn", "image": "bookworm", "partial": True, "groups": groups}
    return parse(yaml.safe_dump({**content, "shows": ["rehearsal", *timed]}), "t.yml")


@pytest.fixture
def program(monkeypatch: pytest.MonkeyPatch) -> Iterator[ModuleType]:
    monkeypatch.setitem(sys.modules, "series", recurrence)  # on a host they lie beside the program
    monkeypatch.setitem(sys.modules, "telling", metrics_server)
    spec = importlib.util.spec_from_file_location("showtimes_program", PROGRAM)
    assert spec and spec.loader
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    yield module


def hours() -> Iterator[datetime]:
    """Two weeks around the night in which clocks are set back, a sample every three quarters of an hour."""
    now = datetime(2026, 10, 17, tzinfo=UTC)
    while now < datetime(2026, 10, 31, tzinfo=UTC):
        yield now
        now += timedelta(minutes=45)


def following(show: Show, now: datetime) -> dict[str, float]:
    first = broadcasts([show], now, now + timedelta(days=30))[:1]
    return {f'primetime_show_begins_timestamp_seconds{{show="{each.name}"}}': each.begins.timestamp() for each in first}


def test_the_next_of_each_show_is_the_calendar_s_at_any_hour(program: ModuleType) -> None:
    declared = topology(QUIZ, NEWS | {"skip": "2026-10-20", "weekdays": "mon-fri", "until": "2026-10-28"}, FINAL)
    for now in hours():
        metrics = read(program.rendered(showtimes(declared), now))
        begins = {name: value for name, value in metrics.items() if "begins" in name}
        assert begins == {name: at for show in declared.timed for name, at in following(show, now).items()}, now


@pytest.mark.parametrize("start", ["20:35", "21:05", "22:05"])
def test_the_alert_expects_the_sum_of_shows_only_once_the_calendar_has_started_it(program, start: str) -> None:
    talk = f'{{name: talk, start: "2026-11-28 {start}", time_zone: Europe/Berlin, lasts: 2h, updates: 9, within: 5s}}'
    declared, seen = on_ec2("groups:", f"  - {talk}\ngroups:"), []
    shows, early = showtimes(declared), timedelta(minutes=15)
    for now in (datetime(2026, 11, 28, 18, tzinfo=UTC) + timedelta(minutes=minute) for minute in range(1, 400, 5)):
        metrics = read(program.rendered(shows, now))
        started = min(size_at(declared.cloud, declared.scaling_collectors, at) for at in (now - early, now))
        for each in broadcasts(declared.timed, now, now + early):
            seen.append(metrics[f'primetime_show_collectors{{show="{each.name}"}}'])
            assert seen[-1] <= started, now
    assert (max(seen), seen[-1]) == (6 + 2, 2)


def test_shows_together_need_no_more_fixed_collectors_than_there_are(program: ModuleType) -> None:
    metrics = read(program.rendered(showtimes(topology(QUIZ, NEWS)), datetime(2026, 10, 18, 19, 30, tzinfo=UTC)))
    assert [value for name, value in metrics.items() if "collectors" in name] == [3, 3]


def test_small_shows_together_need_one_fixed_collector(program: ModuleType) -> None:
    shows = showtimes(topology(QUIZ | {"updates": 500}, NEWS | {"updates": "1e3"}))
    metrics = read(program.rendered(shows, datetime(2026, 10, 18, 19, 30, tzinfo=UTC)))
    assert [value for name, value in metrics.items() if "collectors" in name] == [1, 1]


def test_a_show_without_a_start_has_no_metrics(program: ModuleType) -> None:
    assert program.rendered(showtimes(topology()), datetime(2026, 10, 18, tzinfo=UTC)) == ""


def test_with_scaling_collectors_a_show_needs_the_capacity_for_its_burst() -> None:
    [quiz] = showtimes(load("production"))["shows"]
    assert (quiz["name"], quiz["start"], quiz["repeat_days"], quiz["lasts_s"]) == (
        "quiz",
        "2026-11-28T20:35:00",
        7,
        7200,
    )
    assert (quiz["collectors"] > 2, quiz["lead_s"]) == (True, 1800)


def test_the_program_serves_the_metrics_of_its_present_file(tmp_path: Path) -> None:
    program = hosted(tmp_path, PROGRAM, "series", "telling")
    (tmp_path / "shows.json").write_text(json.dumps(showtimes(topology(NEWS))))
    port = free_port()
    command = [sys.executable, str(program), "127.0.0.1", str(port), str(tmp_path / "shows.json")]
    process = subprocess.Popen(command, env={})
    try:
        assert list(told_within(port, TIMEOUT_S).values())[1] == 3
        (tmp_path / "shows.json").write_text(json.dumps(showtimes(topology(QUIZ))))
        begins, _, lead = (value for name, value in told_within(port, TIMEOUT_S).items() if "quiz" in name)
        assert begins - lead == 1800
    finally:
        process.kill()
        process.wait()


def told_within(port: int, deadline_s: float) -> dict[str, float]:
    until = time.monotonic() + deadline_s
    while True:
        try:
            return samples("127.0.0.1", port)
        except OSError:
            assert time.monotonic() < until
            time.sleep(0.05)
