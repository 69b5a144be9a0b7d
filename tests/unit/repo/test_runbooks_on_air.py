"""Each runbook begins with commands that a protected cluster admits during a show."""

import re
import shlex

import pytest

from primetime.cli import _parser
from primetime.core import notices
from primetime.core.guards import interruptions
from primetime.core.guards.interruptions import Interruption
from primetime.core.guards.refusals import ShowOnAir
from primetime.rolespec.alerts import alerts_by_role
from primetime.rolespec.settings import settings_classes
from primetime.workflows.commands import POLICIES, action_of
from primetime.workflows.guards.changing import changing
from primetime.workflows.guards.policy import Overrides
from tests.support.docs.operations_page import OPERATIONS, REPAIRS, RUNBOOKS, page
from tests.support.guarded_cluster import ADMITTED, NAME, GuardedCluster, admit

ALL_ALERTS = [alert for alerts in alerts_by_role().values() for alert in alerts]
PAGING = [alert.runbook for alert in ALL_ALERTS if alert.severity == "page"]
COMMAND = re.compile(r"(?:^|`)primetime ([^`\n]+)", re.MULTILINE)


def commands_on_air(path):
    """Those before the heading that ends the advice for a show."""
    return COMMAND.findall(re.split("## Between shows|## Is it healthy", page(path))[0])


@pytest.mark.parametrize("path", [*PAGING, OPERATIONS])
def test_the_first_commands_are_for_a_show_and_say_what_they_interrupt(path):
    introduction, first, *_ = page(path).split("\n## ")
    assert not COMMAND.search(introduction)
    assert first.startswith("On air\n") and COMMAND.search(first) and "interrupt" in first
    for role, unit in re.findall(r"--role (\S+) -- systemctl start (\S+)", first):
        assert unit in settings_classes()[role.replace("/", "_")].services


def test_no_runbook_restarts_a_service_on_air_without_a_sign_that_it_has_failed():
    """The others link to the repair of a hung service, or use `start`, which leaves a running one alone."""
    restarting = {path for path in RUNBOOKS if re.search(r"systemctl (restart|kill)", " ".join(commands_on_air(path)))}
    after_a_repair = {f"docs/runbooks/{name}.md" for name in ("JournalNodeBehind", "MonitoringBlind")}
    assert restarting == after_a_repair


def test_a_runbook_that_repairs_a_silent_service_or_host_names_the_network_too():
    silent = [path for path in RUNBOOKS if re.search(r"does not answer|#find-the-state", page(path))]
    assert len(silent) > 10
    assert [path for path in silent if "services.md#the-network" not in page(path)] == []


@pytest.mark.parametrize("provider", ["ec2", "ssh"])
def test_the_guard_admits_them_on_air(provider, tmp_path, monkeypatch, capsys, no_local_hosts):
    cluster = GuardedCluster(provider, tmp_path, monkeypatch, capsys)
    cluster.declare(on_air=True, protect_data=True)
    monkeypatch.setattr(notices, "_listeners", [])
    monkeypatch.setattr(
        "primetime.providers.ec2.up_down.scale", admit
    )  # only a group that shrinks asks the guard again

    def outcome(line):
        words = shlex.split(re.sub(r"--role \S+", "--role redis", line).replace("HOST", "cache-1"))  # this cluster's
        action = action_of(_parser(words).parse_args(words))
        if POLICIES[action].harm and not POLICIES[action].only_pauses:
            return cluster.run(words)
        with changing(cluster.topology, action, Overrides(during_show="--during-show" in words)):
            if action == "converge" and "--dry-run" not in words:  # at worst, it restarts the chosen role
                unit = "primetime-prometheus" if "--role monitoring" in line else "primetime-collector"
                interruptions.announce(NAME, [Interruption(f"restart {unit}", "cache-1", unit)])
            return ADMITTED

    lines = {line for path in (*RUNBOOKS, OPERATIONS, REPAIRS) for line in commands_on_air(path)}
    lines -= {line for line in lines if line.startswith("scale") and provider != "ec2"}  # the pages say "On EC2"
    lines.remove("patch --security --dry-run")  # passes no guard, and asks the hosts
    outcomes = {line: outcome(line) for line in lines}
    assert {line: result for line, result in outcomes.items() if result != ADMITTED} == {}
    with pytest.raises(ShowOnAir):
        outcome("converge")
