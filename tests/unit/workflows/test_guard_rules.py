"""Each part of each condition in the guard's rules. They are pure functions, so no cluster is needed."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest
import yaml

from primetime.core import notices
from primetime.core.errors import NotAsDeclared, PrimetimeError, Problem
from primetime.core.guards import confirmation, objections
from primetime.core.guards.confirmation import Answer
from primetime.core.guards.objections import Level, Objection
from primetime.core.guards.refusals import OtherCluster, Unanswered
from primetime.inventory.records.guard_record import DamagedRecord, GuardRecord
from primetime.topology import parse
from primetime.topology.shows.schedule import broadcasts
from primetime.workflows.commands import POLICIES
from primetime.workflows.guards import rules
from primetime.workflows.guards.air import Air, Calendar
from primetime.workflows.guards.policy import Overrides
from primetime.workflows.guards.situation import Lag, Situation
from tests.support.guarded_cluster import declaration

SHOW = {"name": "quiz", "start": "2030-01-05 20:00", "time_zone": "UTC", "lasts": "1h", "updates": 10, "within": "5s"}
DECLARED = parse(yaml.safe_dump(declaration("nspawn")), "cluster.yml")
TIMED = parse(yaml.safe_dump(declaration("nspawn") | {"shows": [SHOW]}), "cluster.yml")
RECORD = GuardRecord.declared_by(DECLARED)
DEMO = replace(RECORD, is_demo=True)
HOTFIX = Overrides(hotfix=True)
ALLOW_BEHIND = Overrides(allow_behind=True)

OWNER = OtherCluster("another file has created it")
UNREADABLE = PrimetimeError("denied")
DAMAGED = DamagedRecord("damaged")
LACKING = Problem("it lacks a change", "pull")
BEHIND = Lag(lacking=LACKING, is_behind=True)
OUTDATED = replace(BEHIND, outdated_keys=("shows",))
FOREIGN_EDIT = Lag(lacking=LACKING, undoes_foreign_edit=True)
READMITS = Lag(readmission="admit the revoked key of second", outdated_keys=("operators",))
LIVE_POLL = {"harm": "stop it", "air": Air(polls=["poll final of quiz"])}


def situation(action, **known):
    policy = POLICIES[action]
    usual = {"declared": DECLARED, "record": None if "read_error" in known else RECORD}
    checks_checkout = policy.applies_checkout or action == "app deploy"
    return Situation(action=action, policy=policy, **usual | {"checks_checkout": checks_checkout} | known)


def levels(action, **known):
    return " ".join(each.level.name for each in rules.objections(situation(action, **known)))


@pytest.mark.parametrize(
    ("action", "by_variable", "by_owner"),
    [
        ("up", "ASK", "REFUSE"),
        ("up --prepare", "ASK", "REFUSE"),
        ("demo", "ASK", "REFUSE"),
        ("converge", "ASK", "ASK"),
        ("down", "REFUSE", "REFUSE"),
        ("forget", "REFUSE", "REFUSE"),
        ("poll close", "WARN", "WARN"),
    ],
)
def test_a_doubt_about_the_cluster_weighs_as_much_as_the_action(action, by_variable, by_owner):
    assert levels(action) == ""
    assert levels(action, empty_variables=("PRIMETIME_HOME",)) == by_variable
    assert levels(action, other_owner=OWNER) == by_owner


@pytest.mark.parametrize(
    ("action", "known", "expected"),
    [
        ("converge", {"record": DEMO}, "WARN"),
        ("down", {"record": DEMO}, "REFUSE"),
        ("converge", {"record": DEMO, "declared": TIMED}, "ASK"),
        ("converge", {"record": RECORD, "creates_demo": True}, "ASK"),
        ("converge", {"record": None, "creates_demo": True}, "WARN"),
        ("converge", {"record": None}, "ASK"),
        ("converge", {"read_error": DAMAGED, "creates_demo": True}, "ASK ASK"),
    ],
)
def test_only_a_known_demo_gets_a_warning_for_a_question(action, known, expected):
    assert levels(action, other_owner=OWNER, **known) == expected


@pytest.mark.parametrize(
    ("action", "error", "overrides", "expected"),
    [
        ("down", DAMAGED, HOTFIX, "REFUSE"),
        ("converge", DAMAGED, Overrides(), "ASK"),
        ("maintain", DAMAGED, Overrides(), "WARN"),
        ("converge", UNREADABLE, Overrides(), "REFUSE"),
        ("converge", UNREADABLE, HOTFIX, "REFUSE"),
        ("app deploy", UNREADABLE, Overrides(), "REFUSE"),
        ("app deploy", UNREADABLE, HOTFIX, "WARN"),
        ("maintain", UNREADABLE, Overrides(), "WARN"),
        ("converge", NotAsDeclared("no server answers"), Overrides(), "WARN"),
    ],
)
def test_without_the_record_nothing_is_destroyed_or_applied(action, error, overrides, expected):
    assert levels(action, read_error=error, overrides=overrides) == expected


@pytest.mark.parametrize("known", [{"declared": DECLARED}, {"record": RECORD}])
@pytest.mark.parametrize(("action", "expected"), [("down", "REFUSE"), ("down --keep-data", "")])
def test_file_and_record_each_protect_the_data(action, known, expected):
    protecting = {name: replace(value, protect_data=True) for name, value in known.items()}
    assert levels(action, **protecting) == expected


@pytest.mark.parametrize(
    ("action", "known", "expected"),
    [
        ("down", {}, "REFUSE"),
        ("down", {"overrides": Overrides(during_show=True)}, ""),
        ("down", {"record": DEMO}, ""),
        ("down", {"harm": ""}, ""),
        ("down", {"air": None}, ""),
        ("down", {"air": Air()}, ""),
        ("down", {"declared": replace(DECLARED, protect_shows=False)}, "REFUSE"),
        ("down", {"declared": replace(DECLARED, protect_shows=False), "record": None}, "WARN"),
        ("ledger reconcile", {}, "WARN"),
    ],
)
def test_a_harm_on_air_is_refused_unless_it_is_meant_or_only_a_pause(action, known, expected):
    assert levels(action, **LIVE_POLL | known) == expected


@pytest.mark.parametrize(
    ("action", "declared", "reason", "code", "text"),
    [
        ("down", TIMED, "shows", "on_air", "quiz is on air until 21:30 UTC"),
        ("down", DECLARED, "shows", "on_air", "quiz, as last applied, is on air"),
        ("patch", TIMED, "shows", "on_air", "quiz begins at 20:00 UTC"),
        ("down", DECLARED, "frozen", "frozen", "is frozen (group edge)"),
        ("down", DECLARED, "polls", "on_air", "poll final is on air"),
    ],
)
def test_a_refusal_on_air_names_its_reason(action, declared, reason, code, text):
    start = datetime(2030, 1, 5, tzinfo=UTC)
    shows = broadcasts(TIMED.timed, start, start + timedelta(days=1))
    reasons = {"shows": shows, "frozen": ["edge"], "polls": ["poll final"]}
    [found] = rules.objections(
        situation(action, declared=declared, harm="stop it", air=Air(**{reason: reasons[reason]}))
    )
    assert found.error.code == code and text in found.error.message


@pytest.mark.parametrize(
    ("action", "lag", "known", "expected"),
    [
        ("converge", Lag(), {}, ""),
        ("converge", BEHIND, {}, "REFUSE"),
        ("converge", BEHIND, {"record": DEMO}, "WARN"),
        ("converge", BEHIND, {"overrides": HOTFIX}, "WARN"),
        ("converge", OUTDATED, {"overrides": HOTFIX}, "REFUSE"),
        ("app deploy", OUTDATED, {"overrides": HOTFIX}, "WARN"),
        ("converge", OUTDATED, {"overrides": ALLOW_BEHIND}, "WARN"),
        ("converge", Lag(lacking=LACKING), {}, "WARN"),
        ("converge", FOREIGN_EDIT, {}, "ASK"),
        ("converge", FOREIGN_EDIT, {"overrides": HOTFIX}, "WARN"),
        ("converge", FOREIGN_EDIT, {"overrides": ALLOW_BEHIND}, "WARN"),
        ("down", BEHIND, {}, "WARN"),
        ("down", FOREIGN_EDIT, {}, ""),
    ],
)
def test_a_checkout_undoes_an_applied_change_only_on_purpose(action, lag, known, expected):
    assert levels(action, lag=lag, **known) == expected


@pytest.mark.parametrize(("action", "option"), [("converge", "--accept undone-edit"), ("app deploy", "--hotfix")])
def test_a_question_about_a_colleagues_edit_names_an_option_that_the_command_has(action, option):
    [found] = rules.objections(situation(action, lag=FOREIGN_EDIT))
    assert found.option == option


@pytest.mark.parametrize(
    ("action", "lag", "hint"),
    [
        ("app deploy", replace(OUTDATED, keys_to_copy=("shows",)), "pull, or add --hotfix."),
        (
            "converge --purge",
            BEHIND,
            "pull, or add --hotfix, which keeps the keys, protections, shows and retention, and",
        ),
        ("certificate renew", BEHIND, "pull, or use converge --hotfix, which"),
        ("up", replace(OUTDATED, keys_to_copy=("shows",)), "pull, or copy the applied shows into"),
        ("up", replace(BEHIND, outdated_keys=("parked",)), "retention, neither parks nor wakes"),
        ("up", replace(READMITS, keys_to_copy=("operators",)), "a hotfix cannot admit the revoked key of second: copy"),
    ],
)
def test_a_checkout_that_is_behind_gets_a_way_on_that_fits_its_command(action, lag, hint):
    overrides = Overrides(hotfix=bool(lag.readmission))
    [found] = rules.objections(situation(action, lag=lag, overrides=overrides))
    assert found.error.code == "checkout_behind" and hint in f"{found.error}."


@pytest.mark.parametrize(
    ("action", "known", "expected"),
    [
        ("converge", {}, "ASK"),
        ("converge", {"other_owner": OWNER}, "ASK REFUSE"),
        ("converge", {"is_generated": True}, "REFUSE"),
        ("converge", {"record": None}, "REFUSE"),
        ("converge", {"record": replace(RECORD, knows_keys=False)}, "REFUSE"),
        ("converge", {"record": replace(RECORD, knows_keys=False), "overrides": ALLOW_BEHIND}, "ASK"),
        ("converge", {"checks_checkout": False}, ""),
        ("app deploy", {}, ""),
    ],
)
def test_only_the_clusters_own_current_file_admits_a_revoked_key(action, known, expected):
    assert levels(action, lag=READMITS, **known) == expected


@pytest.mark.parametrize(
    ("action", "applied", "settings", "expected"),
    [
        ("converge", "/old", {"backup_to": "/new"}, "ASK"),
        ("converge", "/old", {"backup_to": "/old"}, ""),
        ("converge", "/old", {"backup_to": "/new", "backup_earlier": [{"to": "/old"}]}, ""),
        ("converge", "/old", {}, ""),
        ("converge", None, {"backup_to": "/new"}, ""),
        ("maintain", "/old", {"backup_to": "/new"}, ""),
    ],
)
def test_applying_a_file_that_forgets_a_place_of_backups_is_a_question(action, applied, settings, expected):
    record = replace(RECORD, backup={"backup_to": applied} if applied else {})
    assert levels(action, record=record, declared=replace(DECLARED, settings=settings)) == expected


def test_a_refusal_lists_all_obstacles_and_precedes_the_warnings(monkeypatch):
    monkeypatch.setattr(confirmation, "_ask", None)
    warning = Objection(Level.WARN, PrimetimeError("late"))
    question = Objection(Level.ASK, PrimetimeError("small", "raise it"), Answer.LOWER_LIMIT.option)
    second_question = Objection(Level.ASK, PrimetimeError("moved", "list it"), Answer.UNLISTED_BACKUPS.option)
    first = Objection(Level.REFUSE, OtherCluster("foreign", "rename it"))
    second = Objection(Level.REFUSE, PrimetimeError("busy", "wait"))
    asked = "small: raise it, or add --accept lower-limit"
    with notices.diverted_to((printed := []).append), confirmation.answering(True):
        with pytest.raises(OtherCluster) as raised:
            objections.enforce([warning, question, first, second])
        assert str(raised.value).splitlines() == ["foreign: rename it", "also: busy: wait", f"also: {asked}"]
        with pytest.raises(Unanswered) as raised:
            objections.enforce([question, second_question])
        assert str(raised.value).splitlines() == [asked, "also: moved: list it, or add --accept unlisted-backups"]
        assert printed == []
        with confirmation.accepting(["lower-limit"]), pytest.raises(Unanswered, match=r"^moved"):
            objections.enforce([warning, question, second_question])
    assert printed == ["warning: late", "warning: small: raise it"]


def test_a_checkout_that_is_behind_is_named_before_the_show_that_it_would_end():
    found = rules.objections(situation("converge", lag=BEHIND, **LIVE_POLL))
    assert [each.error.code for each in found] == ["checkout_behind", "on_air"]


@pytest.mark.parametrize(
    ("hours_ahead", "known", "text"),
    [
        (0, {"overrides": Overrides(during_show=True), "record": DEMO}, "is on air until"),
        (0, LIVE_POLL, "is on air until"),
        (1, {"overrides": Overrides(during_show=True)}, "is on air from"),
        (1, {"declared": replace(DECLARED, protect_shows=False), "record": None}, ""),
        (2, {}, "nothing wakes a parked cluster"),
        (2, {"overrides": Overrides(during_show=True)}, ""),
    ],
)
def test_the_nearer_a_show_is_the_less_can_allow_parking(hours_ahead, known, text):
    [show] = broadcasts(TIMED.timed, datetime(2030, 1, 5, tzinfo=UTC), datetime(2030, 1, 6, tzinfo=UTC))
    calendar = Calendar(show.since - timedelta(hours=hours_ahead), [show])
    found = rules.objections(situation("up", parking=calendar, **known))
    assert [text in each.error.message for each in found] == [True] * bool(text)


@pytest.mark.parametrize(
    ("known", "expected"),
    [
        ({}, []),
        ({"received_show": "quiz"}, [Level.REFUSE]),
        ({"received_show": "quiz", "overrides": HOTFIX}, [Level.WARN]),
        ({"received_show": "quiz", "record": DEMO}, [Level.WARN]),
        ({"deletes_old_shows": True, "overrides": HOTFIX}, [Level.REFUSE]),
        ({"deletes_old_shows": True, "record": replace(RECORD, keep_days=30)}, []),
        ({"deletes_old_shows": True, "record": DEMO}, []),
    ],
)
def test_a_show_is_deleted_only_if_the_applied_topology_has_given_it_up(known, expected):
    assert [each.level for each in rules.kept_shows(situation("show delete", **known))] == expected
