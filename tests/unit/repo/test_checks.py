"""Every check can be made to fail, because a check that never fails proves nothing."""

import pytest

from primetime.core.paths import REPO
from primetime.rolespec.settings import settings_classes
from primetime.verify.collect import Check, all_checks
from primetime.verify.readiness import awaited_checks
from primetime.verify.runner import SSH_CHECK
from tests.checks.breaking import CONVERGED, table, way

ALL = all_checks()
DAEMONS = [group for group, cls in settings_classes().items() if getattr(cls, "services", ())]


def where(group: str) -> str:
    """The table that a group's ways to be broken stand in."""
    role, _, daemon = group.partition("_")
    return f"{daemon.upper() or 'BREAKS'} in tests/checks/{role}.py"


@pytest.mark.parametrize("check", ALL, ids=lambda check: f"{check.role}: {check.text}")
def test_a_check_can_be_made_to_fail(check: Check) -> None:
    assert way(check), (
        f"no test breaks {check.function.__module__}.{check.function.__name__}: write\n"
        f'    "{check.text}": Break("COMMAND THAT BREAKS IT", "COMMAND THAT MENDS IT"),\n'
        f"into {where(check.group)} (shell commands on a host; a third argument, a tuple, names consequences:\n"
        f'"{check.role}: another check"; tests/checks/breaking.py has changed(), mode(), overridden(), ...), '
        "and see it work:\n"
        f"    bin/primetime test --release -- tests/checks -k '{check.text}'"
    )


@pytest.mark.parametrize("group", DAEMONS)
def test_an_operation_of_each_daemon_can_be_undone(group: str) -> None:
    sentence = CONVERGED.rstrip(": ")
    assert sentence in table(group), (
        f"nobody has said how something of {group} is no longer as converged: write\n"
        f'    "{sentence}": changed("/ITS/CONFIGURATION", "$ a # by hand", "{group}: {CONVERGED}THE OPERATION"),\n'
        f"into {where(group)}"
    )


@pytest.mark.parametrize("group", settings_classes())
def test_a_table_only_has_existing_checks(group: str) -> None:
    existing = {check.text for check in ALL if check.group == group} | {SSH_CHECK, CONVERGED.rstrip(": ")}
    assert set(table(group)) - existing == set(), f"{where(group)} names checks that the role does not have"


def test_each_awaited_check_runs_in_a_group_and_needs_no_network():
    checks = [check for group in settings_classes() for check in awaited_checks(group)]
    marks = sum(file.read_text().count("@awaited") for file in REPO.glob("roles/*/verify.py"))
    assert len({check.function for check in checks}) == marks > 0
    assert [check.text for check in checks if "network" in check.arguments] == []
