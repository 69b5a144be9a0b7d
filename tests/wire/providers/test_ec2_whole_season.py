"""Series over months, shows that follow each other, and the warnings days before a show."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from primetime.agents.guard.show_freeze import Quiet
from primetime.core.errors import NotAsDeclared
from primetime.drivers.aws.errors import PermissionMissing, Refusal
from primetime.maintenance.notifications import Alertmanager
from primetime.providers.base import PlanOptions
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.provider import Ec2Provider
from primetime.shows.ready import scheduled
from primetime.shows.ready.declared import Occasion, declared_by
from tests.support.aws.answers import Answers
from tests.support.aws.moto_server import IMAGE
from tests.support.aws.season import GROUP, MINUTE


def reported(season) -> str:
    """The risks, on which `plan`, `status` and the monitoring host's ticket must agree."""
    topology, alerts = season.topology, []
    declared, plan = declared_by(topology), Ec2Provider(topology).plan(PlanOptions())
    alertmanager = Alertmanager("season", ("127.0.0.1", 0), declared.routes, topology.command)
    recorder = SimpleNamespace(routes=declared.routes, alert=alertmanager.alert, post=alerts.extend)
    scheduled._report_risks(Occasion(declared, None, season.now, topology.command, is_on_host=True), recorder)
    risks = [line for alert in alerts for line in alert["annotations"]["says"].splitlines()]
    assert risks == season.risks() == plan.details["shows_at_risk"] and not plan.refused
    assert all(f"warning: {risk}" in plan.lines for risk in risks)
    ticket = {"alertname": "ShowAtRisk", "severity": "ticket", "topology": "season"}
    assert all(alert["labels"] == ticket for alert in alerts)
    return "".join(risks)


def test_a_weekly_show_has_a_year_of_actions_and_their_end_is_reported(season):
    season.show_in(0, 4).more["repeat"] = "weekly"
    season.up()
    assert sum("PutScheduled" in call for call in season.services.calls) <= 8
    assert (season.skip_days(49 * 7), reported(season)) == (4, "")
    assert season.skip_days(14) == 4 and "will have 2 of 4 members" in reported(season)


@pytest.mark.release
@pytest.mark.parametrize("size", ["c6i.large", ["c6i.large", "m6i.large"]])
def test_a_suspended_process_and_a_withdrawn_image_are_reported(season, size):
    season.data["groups"]["collector"]["size"] = size
    show = season.show_in(5 * 1440)
    season.up()
    season.console.ex_suspend(GROUP, ["Launch"])
    assert "has suspended Launch" in reported(season)
    season.services.ec2.connection.invoke("DeregisterImage", ImageId=IMAGE)
    show.start += MINUTE
    up_down.up(season.services, season.topology, (lines := []).append, wait=False)
    risk = reported(season)
    assert f"warning: {risk}" in lines and IMAGE in risk and "--newest-image" in risk


@pytest.mark.release
def test_a_saved_plan_survives_a_day_but_no_edit_or_lost_action(season, tmp_path):
    (show := season.show_in(120, 4)).more["repeat"] = "daily"
    season.up()
    season.data["settings"], show.minutes = {"collector_workers": 3}, 70
    lines = Ec2Provider(season.topology).plan(PlanOptions(save=str(saved := tmp_path / "plan.json"))).lines
    assert sum("44 actions of group collector from" in line for line in lines) == 2
    season.skip_days(1)
    season.shows["quiz"] = replace(show, collectors=6)
    with pytest.raises(NotAsDeclared, match="the declaration of season changed"):
        season.up(saved=saved)
    season.shows["quiz"], (action, *_) = show, season.console.ex_list_scheduled_actions(GROUP).values()
    season.console.ex_delete_scheduled_action(GROUP, action.name)
    with pytest.raises(NotAsDeclared, match="the existing resources changed"):
        season.up(saved=saved)
    season.console.ex_put_scheduled_action(GROUP, action)
    assert (season.up(saved=saved), season.skip_days(1), season.plan()) == (2, 2, [])


@pytest.mark.release
def test_an_earlier_policy_without_batches_still_schedules_and_freezes(season, monkeypatch):
    for call in ("ex_put_scheduled_actions", "ex_delete_scheduled_actions"):
        monkeypatch.setattr(season.console, call, Answers(PermissionMissing(Refusal("AccessDenied", "", call))))
    season.show_in(30 * 1440, 4)
    season.show_in(40 * 1440, 6, "news")
    assert (season.up(), season.freeze(), season.skip_days(31), season.skip_days(10)) == (2, 2, 4, 6)


@pytest.mark.release
def test_the_end_of_a_freeze_takes_no_member_from_the_next_show(season):
    season.data["groups"]["collector"]["roles"] += ["shipper", "guard"]
    season.show_in(-60, 6, "final")
    season.show_in(90, 4, "talk")
    assert (season.up(), season.freeze(), season.size_after(100), season.freeze(False)) == (6, 6, 6, 6)
    assert (season.plan(), season.group._suspended_processes, season.size_after(90)) == ([], ["AZRebalance"], 2)
    Quiet(season.console, GROUP).step()
    assert season.group._suspended_processes == []
