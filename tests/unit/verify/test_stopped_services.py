"""The verdict on a service after a converge, from the states that systemd reports one after another."""

import json
from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from primetime.converge import ConvergeReport, Failure
from primetime.core import notices
from primetime.health import ask, units
from primetime.verify import stopped_services
from primetime.verify.ssh_backend import Unreachable

STARTED = "ActiveState=active SubState=running ExecMainStartTimestampMonotonic=999900000"
RUNNING = "ActiveState=active SubState=running ExecMainStartTimestampMonotonic=1"
WAITING = "ActiveState=activating SubState=auto-restart NRestarts=0 Result=exit-code RestartUSec=1s"
ENDED = "ActiveState=inactive SubState=dead UnitFileState=enabled ConditionResult=yes Type=simple"


@pytest.mark.parametrize(
    ("states", "ran_before", "reason"),
    [
        ([RUNNING], [], ""),
        (["ActiveState=failed SubState=failed"], [], "it is failed"),
        ([WAITING, f"{STARTED} NRestarts=2"], [], "it exits again and again"),
        ([WAITING, f"{STARTED} NRestarts=2", f"{RUNNING} NRestarts=2"], [], ""),
        ([f"{WAITING} Result=success"], [], "it exits again and again"),
        (["ActiveState=failed TriggeredBy=a.timer"], [], ""),
        ([ENDED], [], "it is inactive"),
        ([f"{ENDED} Type=oneshot"], [], ""),
        ([f"{ENDED} TriggeredBy=a.socket"], ["a"], ""),
        ([f"{ENDED} UnitFileState=disabled"], [], ""),
        ([f"{ENDED} UnitFileState=disabled"], ["a"], "it is inactive"),
        ([f"{ENDED} LoadState=not-found"], ["a"], ""),
        (["ActiveState=activating SubState=start"], [], ""),
    ],
)
def test_a_service_is_down_if_it_has_ended_or_keeps_crashing(monkeypatch, states, ran_before, reason):
    """`states` has the last one of each round."""
    monkeypatch.setattr(stopped_services, "attempts", lambda *_: states)
    monkeypatch.setattr(ask, "command", lambda function, **arguments: arguments)
    shown = (units.parse(state.replace(" ", "\n")) for state in states)

    def run(asked):
        return json.dumps([units.judge("a", next(shown), 1000, "a" in asked["ran_before"])])

    _, down = stopped_services.watch(run, ["a"], ran_before)
    assert down == ({"a": f"after the converge, {reason}"} if reason else {})


def test_only_undecided_units_are_asked_again_and_a_hung_one_is_down(monkeypatch):
    def settle(_, names, *__):
        asked.append(names)
        return [units.Unit(name, name if len(asked) == 1 else "up", "so") for name in names]

    asked = []
    monkeypatch.setattr(stopped_services, "attempts", lambda *_: range(5))
    monkeypatch.setattr(ask, "settle", settle)
    up, down = stopped_services.watch(None, ["up", "hung", "starting", "crashing"])
    assert (list(down), asked[1:]) == (["hung"], [["starting", "crashing"]])
    assert up == {"up", "starting", "crashing"}


def test_a_unit_that_is_still_starting_is_not_down_although_it_is_due(monkeypatch):
    monkeypatch.setattr(stopped_services, "attempts", lambda *_: range(1))
    monkeypatch.setattr(ask, "settle", lambda *_: [units.Unit("a", "starting", "waiting for the disk", is_due=True)])
    assert stopped_services.watch(None, ["a"]) == (set(), {})


@pytest.mark.parametrize(("load_factor", "timeout_s"), [(2, 60), (9, 120)])
def test_a_busy_machine_gives_services_more_time_up_to_a_limit(monkeypatch, load_factor, timeout_s):
    timeouts = []
    monkeypatch.setattr(stopped_services, "load_factor", lambda: load_factor)
    monkeypatch.setattr(stopped_services, "attempts", lambda seconds, _: timeouts.append(seconds) or ())
    stopped_services.watch(None, ["a"])
    assert timeouts == [timeout_s]


@pytest.fixture
def examine(monkeypatch):
    """Returns the failures of a report, on hosts whose services have all ended. `away` is under maintenance."""

    def settle(run, names, ran_before, _):
        run("settle")
        return [units.Unit(name, "down", "inactive", is_due=name != "off" or name in ran_before) for name in names]

    def examine(report, **options):
        failures = stopped_services.add_failures(report, None, **options).failures
        return [f"{failure.host}: {failure.operation}" for failure in failures]

    groups = {"cache": ["base", "redis"], "web": [], "away": ["redis"], "rebooted": ["redis"]}
    nodes = [SimpleNamespace(name=name, groups=own) for name, own in groups.items()]
    inventory = SimpleNamespace(topology=SimpleNamespace(nodes=nodes), down={})
    hosts = dict.fromkeys(groups) | {"rebooted": Unreachable("it does not answer")}
    monkeypatch.setattr(stopped_services, "live", lambda *_: inventory)
    monkeypatch.setattr(stopped_services, "live_node", lambda *_: SimpleNamespace(groups=()))
    monkeypatch.setattr(stopped_services.maintenance, "windows", lambda _: ["away"])
    monkeypatch.setattr(stopped_services.runner, "connected", lambda nodes, *_: nullcontext(hosts) if nodes else None)
    monkeypatch.setattr(stopped_services, "shell_of", lambda _: str)
    monkeypatch.setattr(stopped_services.quoting, "read_secrets", lambda _: None)
    monkeypatch.setattr(ask, "settle", settle)
    return examine


def report(changed=(), failures=(), **more):
    return ConvergeReport(len(changed), 1, tuple((host, "Write") for host in changed), failures, **more)


@pytest.mark.parametrize(
    ("converged", "failures"),
    [
        (report(ran_before=(("web", "mail"),)), []),
        (
            report(["cache"]),
            ["cache: Base | Keep primetime-firewall running", "cache: Redis | Keep primetime-redis running"],
        ),
        (report(services=(("web", "shop.service"), ("away", "mail"))), ["web: Keep shop running"]),
        (report(["web"], ran_before=(("web", "off.service"),)), ["web: Keep off running"]),
        (report(services=(("web", "off"),), ran_before=(("cache", "off"),)), []),
        (report(["away"]), []),
        (report(["cache"], (Failure("web", "Write", "denied"),)), ["web: Write"]),
    ],
)
def test_a_converge_fails_for_each_service_that_it_has_left_down(examine, converged, failures):
    assert examine(converged) == failures


def test_a_host_that_converges_itself_knows_of_no_maintenance(examine):
    assert examine(report(["away"]), here=True) == ["away: Redis | Keep primetime-redis running"]


def test_a_host_that_a_role_has_rebooted_is_only_a_warning(examine, monkeypatch):
    monkeypatch.setattr(notices, "send", (warnings := []).append)
    assert examine(report(["rebooted"])) == []
    assert warnings == ["warning: the services of rebooted were not examined: it does not answer"]


def test_a_converge_without_changes_looks_for_no_host(monkeypatch):
    monkeypatch.setattr(stopped_services, "live", lambda *_: pytest.fail("the hosts were searched"))
    assert stopped_services.add_failures(report(), None) == report()
