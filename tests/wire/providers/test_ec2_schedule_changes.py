"""The changes of an evening, one by one."""

import json
from contextlib import suppress
from dataclasses import replace

import pytest

from primetime.agents.guard.member import Member
from primetime.agents.guard.show_freeze import METRIC, Quiet
from primetime.inventory.records import guard_record
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.boot import self_converge
from primetime.providers.ec2.provider import Ec2Provider
from primetime.providers.ec2.state import BucketState
from primetime.topology import load
from tests.support.aws.bundles import boot_settings
from tests.support.aws.season import GROUP, MINUTE


def test_a_show_is_moved_enlarged_and_cancelled_with_the_same_bundle(season):
    season.data["groups"]["collector"]["size"] = ["c6i.large", "m6i.large"]
    show = season.show_in(180)
    season.up()
    season.scale(3)
    first, boot = season.members(), boot_settings(GROUP)
    show.start -= 155 * MINUTE
    assert "~ size collector: min 2 → 6, members 3 → 6" in season.plan()[1]
    status = Ec2Provider(season.topology).status(lambda _: None)
    [warning] = [line for line in status.lines if line.startswith("warning: ")]
    assert "3 members; the calendar says 6" in warning and "--yes" in warning
    assert status.is_complete, status.lines
    assert season.up() == 6
    show.collectors, season.most = 14, 14
    assert season.up() == 14 and first < season.members()
    season.data["settings"] = {"collector_workers": 3}
    assert "untried bundle" in up_down.make_plan(season.services, season.topology).plan.warnings[-1]
    del season.data["settings"]
    show.more["skip"] = show.start.date()
    assert season.up(keeps_members=True) == 14
    assert (season.up(), season.plan(), boot_settings(GROUP)) == (3, [], boot)


def test_a_freeze_holds_an_overrun_and_reports_its_start(season, tmp_path):
    def reported():
        Quiet(season.console, GROUP, metrics=tmp_path / "freeze.prom").step()
        return int((tmp_path / "freeze.prom").read_text().removeprefix(f'{METRIC}{{scaling_group="{GROUP}"}}'))

    season.show_in(-60, 4)
    season.show_in(120, 6, "news")
    assert (season.up(), reported(), season.freeze(), reported()) == (4, 0, 4, season.now.timestamp())
    season.hooks.reclaim(GROUP, season.members().pop())
    assert (season.size_after(60), season.size_after(60), season.size_after(600), season.plan()) == (4, 6, 6, [])
    worker = Member({"instance-id": season.members().pop()}, season.console, season.services.balancing)
    assert worker.find_membership() and not worker.is_spare()
    assert (season.freeze(False), reported()) == (2, 0)


@pytest.mark.release
def test_the_end_of_a_freeze_applies_the_cluster_s_calendar_and_not_the_file_s(season):
    season.show_in(0, 4)
    season.up()
    guard_record.write(BucketState(season.topology), guard_record.GuardRecord.declared_by(season.topology))
    season.freeze()
    season.console.update_auto_scale_group(GROUP, MinSize=2)
    season.show_in(300, 4)
    season.least = 3
    assert (season.freeze(False), season.freeze(), season.size_after(300), season.freeze(False)) == (4, 4, 4, 2)


@pytest.mark.release
def test_the_end_of_a_freeze_follows_a_move_whose_up_has_failed_later(season):
    """Such an `up` leaves both times in the record, for the guards."""
    show = season.show_in(90, 4)
    season.up()
    record = guard_record.GuardRecord.declared_by(season.topology)
    show.start -= 90 * MINUTE
    season.up()
    guard_record.write(BucketState(season.topology), record.tightened_by(season.topology))
    assert (season.freeze(), season.size_after(100), season.freeze(False), season.plan()) == (4, 4, 2, [])


@pytest.mark.release
@pytest.mark.parametrize("days", [1, 40])
def test_a_show_that_is_moved_to_three_weeks_ahead_is_scheduled_and_can_be_extended(season, days):
    season.show_in(days * 1440, 4)
    season.up()
    show = season.show_in(21 * 1440, 4)
    season.up()
    show.minutes, show.collectors = 120, 6
    season.up()
    assert (season.plan(), season.size_after(21 * 1440), season.size_after(120), season.size_after(60)) == ([], 6, 6, 2)


@pytest.mark.release
def test_the_actions_of_an_earlier_version_no_longer_remove_members_at_the_lead(season):
    season.show_in(120, 4)
    season.up()
    for action in season.console.ex_list_scheduled_actions(GROUP).values():
        season.console.ex_put_scheduled_action(GROUP, replace(action, desired=action.min_size))
    season.console.ex_set_desired(GROUP, 5)
    assert (season.up(), season.plan(), season.size_after(120), season.size_after(120)) == (5, [], 5, 2)


@pytest.mark.release
def test_an_action_that_aws_runs_late_does_not_undo_an_extension(season):
    show = season.show_in(0, 4)
    season.up()
    members, season.now = season.members(), show.until + MINUTE
    show.minutes += 60
    assert season.up() == 4 and season.members() == members


@pytest.mark.release
@pytest.mark.parametrize("call", ["ex_suspend", "ex_put_scheduled_action", "update_auto_scale_group", "ex_resume"])
def test_an_interrupted_freeze_or_end_can_be_repeated(season, monkeypatch, call):
    def interrupt(*_, **__):
        raise KeyboardInterrupt

    season.show_in(0, 4)
    season.up()
    for is_frozen, size in ((True, 4), (False, 2)):
        with monkeypatch.context() as patch, suppress(KeyboardInterrupt):
            patch.setattr(season.console, call, interrupt)
            season.freeze(is_frozen)
        season.freeze(is_frozen)
        assert (season.up() if call == "ex_put_scheduled_action" else size) == season.size_after(180) == size
    assert season.plan() == season.group._suspended_processes == []


@pytest.mark.release
def test_web_hosts_follow_a_moved_show(season):
    season.data["app"] = {"name": "page", "source": "page", "phones_per_s": 100}
    season.data["groups"]["web"] = dict(roles=["app/web"], size="c6i.large", cores=2, memory_mb=4096, min=1, max=9)
    sizes = []
    for minutes in (180, 10, 180):
        season.show_in(minutes)
        season.up()
        sizes.append(season.console.list_auto_scale_groups(["season-web"])[0].desired)
    assert sizes == [1, 6, 1]  # 180 phones a second need three hosts, in each of two zones
    assert season.plan() == []


@pytest.mark.release
def test_a_new_machine_takes_the_present_schedule_if_it_is_signed(season, tmp_path, capsys):
    show, file = season.show_in(180), tmp_path / "season.yml"
    file.write_text(season.topology.text)
    season.up()
    boot, show.minutes = boot_settings(GROUP), 120
    (tmp_path / "key.pem").write_text(boot["public_key"])
    (tmp_path / "manifest.json").write_text(json.dumps({"version": boot["version"]}))
    season.up()
    self_converge.take_schedule(str(file), tmp_path)
    assert load(str(file)).timed == season.topology.timed

    name = f"bundles/{boot['version']}/topology.json"
    (tmp_path / "edited").write_bytes(season.services.read("season", name).replace(b"120m", b"130m"))
    season.services.keep("season", name, tmp_path / "edited")
    self_converge.take_schedule(str(file), tmp_path)
    assert load(str(file)).timed == season.topology.timed and "not match its signature" in capsys.readouterr().out
    assert season.plan()[0].startswith("~ schedule")
