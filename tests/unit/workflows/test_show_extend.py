"""`show extend` moves the end of one broadcast for the guard, the desk, polls and alerts, from any checkout."""

import json
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest

from primetime import cli
from primetime.core.errors import PrimetimeError
from primetime.core.shows import recurrence
from primetime.core.terminal.console import Console
from primetime.inventory.records import cluster_record, extensions, guard_record
from primetime.inventory.show_schedule import showtimes
from primetime.shows.polls import times
from primetime.shows.stage.desk import links
from primetime.shows.stage.desk.readings import Readings
from primetime.topology.shows import series
from primetime.workflows.guards.changing import changing
from primetime.workflows.shows import show_extend
from tests.support.docs.shown_output import assert_shown
from tests.support.guarded_cluster import ADMITTED, GuardedCluster, declaration

pytestmark = pytest.mark.merge

MINUTE = timedelta(minutes=1)


@pytest.fixture
def cluster(request, tmp_path, monkeypatch, capsys, no_local_hosts):
    cluster = GuardedCluster(getattr(request, "param", "nspawn"), tmp_path, monkeypatch, capsys)
    monkeypatch.setattr(show_extend, "changing", changing)
    return cluster


def apply_show(cluster, ends_in, **keys):
    """Returns the weekly show, and the end of tonight's overrun."""
    end = datetime.now(UTC).replace(second=0, microsecond=0) + ends_in * MINUTE
    times = {"start": f"{end - 90 * MINUTE:%Y-%m-%d %H:%M}", "time_zone": "UTC", "lasts": "1h", "repeat": "weekly"}
    show = {"name": "quiz", **times, "updates": 10, "within": "5s"}
    cluster.declare(shows=[show, "gala"], **keys)
    cluster.apply()
    return show, end


def extend(cluster, *words):
    return cluster.run(["show", "extend", *words])


def ends_of(cluster):
    return list(guard_record.read(cluster.topology).extensions.values())


@pytest.mark.parametrize("cluster", ["nspawn", "processes", "ssh"], indirect=True)
def test_a_show_that_has_just_ended_is_protected_again_and_no_converge_shortens_it(cluster):
    _, end = apply_show(cluster, -10)
    name = f"quiz-{end - 90 * MINUTE:%Y%m%d}"
    link, _ = links.create(name, "Anna", may_run=True)
    assert cluster.run(["down", "--yes"]) == ADMITTED and link.has_ended(extensions.with_recorded(cluster.topology))

    result = extend(cluster, "quiz", "30m")
    with (
        changing(cluster.topology, "up" if cluster.provider == "processes" else "converge") as change,
        change.applying(),
    ):
        pass

    [new_end] = ends_of(cluster)
    assert new_end >= end + 40 * MINUTE and (result["show"], result["until"]) == (name, new_end.isoformat())
    assert cluster.run(["down", "--yes"]) == "on_air" and f"{name} is on air until {new_end:%H:%M}" in cluster.stderr
    extended = extensions.with_recorded_if_over(cluster.topology)
    assert link.end(extended) == new_end and not times.why_not_on_air(extended, name, datetime.now(UTC))
    assert series.next_broadcast(extended, "quiz", new_end).until == end + timedelta(days=7)


def test_it_adds_up_and_needs_no_current_checkout_and_applies_nothing_of_it(cluster):
    _, end = apply_show(cluster, 20)
    cluster.apply_another_commit()
    before = guard_record.read(cluster.topology)
    cluster.declare(shows=["old"], keep_shows=3)
    extend(cluster, "quiz", "30m")
    extend(cluster, f"quiz-{end - 90 * MINUTE:%Y%m%d}", "15m")
    after = guard_record.read(cluster.topology)
    assert ends_of(cluster) == [end + 45 * MINUTE] and (after, after.checkout) == (before, before.checkout)


def test_a_longer_show_in_the_file_is_not_extended_on_top(cluster):
    show, end = apply_show(cluster, 20)
    extend(cluster, "quiz", "30m")
    for lasts, minutes in (("80m", 30), ("2h", 60)):
        cluster.declare(shows=[show | {"lasts": lasts}])
        extended = extensions.with_recorded(cluster.topology)
        assert series.latest_broadcast(extended, "quiz", end).until == end + minutes * MINUTE


@pytest.mark.parametrize(
    ("ends_in", "words", "text"),
    [
        (20, "qiuz 30m", "did you mean quiz"),
        (20, "gala 30m", "has no time"),
        (20, "quiz 30h", "more than 12 hours"),
        (20, "quiz 30", "has no unit"),
        (200, "quiz 30m", "is not on air"),
        (-200, "quiz 30m", "is not on air"),
    ],
)
def test_a_mistake_extends_nothing(cluster, ends_in, words, text):
    apply_show(cluster, ends_in)
    extend(cluster, *words.split())
    assert (cluster.exit_code, ends_of(cluster)) == (2, []) and text in cluster.stderr


def test_the_alerts_follow_or_the_command_exits_3(cluster, monkeypatch, tmp_path):
    def run(command, stdin):
        if is_down:
            raise PrimetimeError("no answer")
        written.update(json.loads(stdin))

    written, is_down = {}, False
    watch = {"roles": ["monitoring"], "count": 1, "memory_mb": 1024}
    _, end = apply_show(cluster, 20, groups=declaration("nspawn")["groups"] | {"watch": watch})
    monkeypatch.setattr(
        show_extend, "live", lambda _: SimpleNamespace(down={}, host=lambda _: SimpleNamespace(run=run))
    )
    extend(cluster, "quiz", "30m")
    [show] = showtimes(cluster.topology)["shows"]
    name, begins = recurrence.next_stored(show, written, end + 29 * MINUTE)
    assert (name, begins) == (*written, end - 90 * MINUTE)
    assert recurrence.next_stored(show, written, end + 30 * MINUTE)[1] == begins + timedelta(days=7)
    is_down = True
    extend(cluster, "quiz", "30m")
    assert (cluster.exit_code, ends_of(cluster)) == (3, [end + 60 * MINUTE])


def test_a_running_desk_follows_and_the_manual_shows_the_output(cluster, capsys):
    _, end = apply_show(cluster, 20)
    name = f"quiz-{end - 90 * MINUTE:%Y%m%d}"
    readings = Readings(SimpleNamespace(topology=cluster.topology), name)
    assert cli._run(["show", "extend", "quiz", "30m", "-t", str(cluster.file)], Console()) == 0
    assert_shown("docs/run/show.md", capsys.readouterr().out, "is on air until")
    link, _ = links.create(name, "Anna", may_run=True)
    for _ in ("readable", "damaged"):
        readings._follow_file()
        assert link.end(readings.topology) == end + 30 * MINUTE
        cluster_record.write(cluster.topology, "guards", "{")
