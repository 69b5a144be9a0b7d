"""The verdicts on units. states/ has real answers of systemd in Debian 12 and 13, from states/record.sh."""

import json
from pathlib import Path
from types import SimpleNamespace

import pytest

from primetime.health import probe, units
from tests.support.unit_states import answer_with

# The verdict, and that on a unit whose process ran before a change. A `!` marks one that is due.
VERDICTS = {
    "running": ("up", "up"),
    "reloading": ("up", "up"),
    "restarted-once": ("up", "up"),
    "applied": ("up", "up"),
    "finished-job": ("done", "done"),
    "on-socket": ("done", "done"),
    "repeated-job": ("done", "crashing"),
    "starting": ("starting", "starting"),
    "queued": ("starting", "starting"),
    "crashing": ("crashing", "crashing"),
    "crashing-slowly": ("crashing", "crashing"),
    "exits-with-0": ("crashing", "crashing"),
    "stopped": ("down!", "down!"),
    "unapplied": ("down!", "down!"),
    "ended-with-0": ("down!", "down!"),
    "ended-by-sighup": ("down!", "down!"),
    "failed": ("down!", "down!"),
    "start-limit": ("down!", "down!"),
    "disabled": ("down", "down!"),
    "skipped": ("down", "down!"),
    "masked": ("down", "down"),
    "failed-on-timer": ("down", "down"),
    "absent": ("absent", "absent"),
}


@pytest.mark.parametrize("release", ["bookworm", "trixie"])
def test_each_real_state_has_its_verdict(release):
    verdicts = {}
    for block in (Path(__file__).parent / "states" / f"{release}.txt").read_text().split("== ")[1:]:
        name, now_s = block.split()[:2]
        both = [units.judge(name, units.parse(block), float(now_s), ran_before) for ran_before in (False, True)]
        verdicts[name] = tuple(unit.state + "!" * unit.is_due for unit in both)
    assert verdicts == VERDICTS


STARTING = "ActiveState=activating SubState=start"
WAITING = "ActiveState=activating SubState=auto-restart Result=exit-code"
RUNNING = "ActiveState=active SubState=running MainPID=idle"
COMPUTING = f"{RUNNING} MainPID=busy"


@pytest.mark.parametrize(
    ("states", "is_up"),
    [
        pytest.param([STARTING] * 2000 + [RUNNING], True, id="a slow start"),
        pytest.param([COMPUTING] * 50 + [WAITING], False, id="a late crash on a busy host"),
        pytest.param([COMPUTING], True, id="a service under load"),
        pytest.param([RUNNING, WAITING, WAITING, f"{RUNNING} NRestarts=1"], True, id="one crash"),
        pytest.param([RUNNING, WAITING, *[f"{RUNNING} NRestarts=1"] * 15, WAITING], False, id="slow crashes"),
        pytest.param([RUNNING, WAITING, *[f"{RUNNING} NRestarts=1", WAITING] * 100], False, id="crashes"),
        pytest.param([RUNNING, "ActiveState=failed Result=exit-code"], False, id="no Restart="),
        pytest.param([RUNNING, "ActiveState=inactive Result=success"], False, id="an exit with 0"),
        pytest.param([STARTING, "ActiveState=inactive Result=success Type=oneshot"], True, id="a job"),
    ],
)
def test_a_start_is_judged_by_what_the_service_does(monkeypatch, states, is_up):
    """`states` has the answer to each poll, and the last one stays."""
    clock = SimpleNamespace(now=1000.0, polls=0)

    def sleep(seconds):
        clock.now += seconds
        clock.polls += 1

    started = "ExecMainStartTimestampMonotonic=1000000000"
    answer_with(monkeypatch, lambda _: f"{started} {states[min(clock.polls, len(states) - 1)]}")
    monkeypatch.setattr(units, "time", SimpleNamespace(monotonic=lambda: clock.now, sleep=sleep))
    monkeypatch.setattr(units, "is_computing", lambda pid: pid == "busy")
    assert units.settle(["trial"], ran_before=["trial"])[0].works is is_up


@pytest.mark.parametrize(("socket", "state"), [("active", "done"), ("inactive", "down")])
def test_a_service_waits_for_its_socket_only_while_that_listens(monkeypatch, socket, state):
    shown = {"it": "ActiveState=inactive TriggeredBy=it.socket", "it.socket": f"ActiveState={socket}"}
    answer_with(monkeypatch, shown.get)
    assert units.read(["it"])[0].state == state


def test_a_unit_for_which_systemd_has_no_answer_does_not_work(monkeypatch):
    answer_with(monkeypatch, lambda _: "")
    assert [(unit.works, unit.why) for unit in units.read(["a", "b"])] == [(False, "unknown")] * 2


@pytest.mark.parametrize(
    ("requires", "why"),
    [
        ("-.mount system.slice", "inactive"),
        (r'-.mount "var-lib-primetime\\x2dredis.mount"', "waiting for the disk /dev/sdb at /srv"),
        ("primetime-spool.service", "waiting for the disk vol-0a at /var/spool/primetime"),
    ],
)
def test_the_missing_disk_of_a_stopped_service_is_named(monkeypatch, requires, why):
    shown = {
        "it": f"Requires={requires} ActiveState=inactive",
        "primetime-retry@it.service": "ActiveState=active",
        "-.mount": "Where=/ What=/dev/sda ActiveState=active",
        r"var-lib-primetime\x2dredis.mount": "Where=/var/lib/primetime-redis What=/srv/redis Requires=srv.mount",
        "srv.mount": "Where=/srv What=/dev/sdb Requires=-.mount dev-sdb.device ActiveState=inactive",
        "primetime-spool.service": "ExecStart={ argv[]=/opt/primetime/bin/spool-volume vol-0a /var/spool/primetime ; }",
    }
    answer_with(monkeypatch, shown.get)
    assert units.read(["it"])[0].why == why


@pytest.mark.parametrize(
    ("state", "own", "retry", "why"),
    [
        ("inactive", "Job=", "active", "waiting for the disk /dev/sdb at /srv"),
        ("inactive", "Job=7", "inactive", "waiting for the disk /dev/sdb at /srv"),
        ("inactive", "Job=", "inactive", "inactive without the disk /dev/sdb at /srv"),
        ("deactivating", "Job=7", "inactive", "deactivating without the disk /dev/sdb at /srv"),
        ("inactive", "LoadState=not-found", "inactive", "not installed"),
        ("inactive", "Requires= Job=7", "inactive", "waiting to start"),
        ("activating", "Requires= Job=7", "inactive", "activating"),
    ],
)
def test_a_service_is_called_waiting_only_while_something_waits(monkeypatch, state, own, retry, why):
    shown = {
        "it": f"Requires=srv.mount ActiveState={state} {own}",
        "srv.mount": "Where=/srv What=/dev/sdb ActiveState=inactive",
        "primetime-retry@it.service": f"ActiveState={retry}",
    }
    answer_with(monkeypatch, shown.get)
    assert units.read(["it"])[0].why == why


def test_status_looks_at_the_failed_units_that_a_role_has_installed(monkeypatch, tmp_path):
    roles = {"shop": {"units": ["listed.service", "own.service", "stopped.service", "each@.service"]}}
    record = tmp_path / "record"
    record.write_text(json.dumps({"roles": roles, "lasting": {"shop": ["service started.service", "package web"]}}))
    answer_with(monkeypatch, lambda name: f"ActiveState={'inactive' if 'stopped' in name else 'failed'}")
    show = units.run
    others = {"dpkg-query": "/lib/systemd/system/web.service\n", "ss": ""}
    monkeypatch.setattr(units, "run", lambda *words: others[words[0]] if words[0] in others else show(*words))
    monkeypatch.setattr(units, "list_services", lambda *_: ["web.service", "foreign.service"])
    names = [unit.name for unit in probe.look(["listed"], {}, str(record))["units"]]
    assert names == ["listed", "own.service", "started.service", "web.service"]
