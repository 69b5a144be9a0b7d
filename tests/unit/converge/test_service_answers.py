"""A trial asks a service's real ports on loopback, and watches its dependents. systemd's part is scripted."""

import os
import socket
import threading
from contextlib import suppress
from pathlib import Path

import pytest

from primetime.converge import host_programs
from primetime.converge.put_back import baseline, expectations, kept_files, on_host, outcome
from primetime.converge.put_back.expectations import Expectation
from primetime.health import answers, units
from primetime.rolespec.probes import GET, Probe
from roles.collector.settings import Collector
from tests.support.unit_states import answer_with

RUNS_AGAIN = f"{on_host.PUT_BACK}, and it runs on them."
UP = "ActiveState=active MainPID=0 ExecMainStartTimestampMonotonic=1 UnitFileState=enabled"


def response(status, body):
    return f"HTTP/1.1 {status}\r\nDate: {os.urandom(4).hex()}\r\n\r\n{body}"


class Shop:
    """Its file has a port and a behaviour: `ready`, `full`, `mute`, `hanging-up` or `closed`.

    The unit porter needs it, and crashes with `alone` in that file.
    """

    def __init__(self, folder, monkeypatch):
        self.conf = folder / "conf"
        self.socket = None
        self.starts = 0
        self.porter = UP
        self.ports = [self._find_port(), self._find_port()]
        self.conf.write_text(f"{self.ports[0]} ready")
        self._real_run = units.run
        answer_with(monkeypatch, self._show)
        self._scripted_run = units.run
        monkeypatch.setattr(units, "run", self._run)
        monkeypatch.setattr(units, "list_processes", lambda _: [str(os.getpid())])
        monkeypatch.setattr(units, "is_computing", lambda _: False)
        monkeypatch.setattr(os, "fsync", lambda _: None)
        monkeypatch.setattr(kept_files, "FOLDER", str(folder / "kept"))
        monkeypatch.setattr(on_host, "LOCK", str(folder / "lock"))
        monkeypatch.setattr(on_host, "AWAITS_LOGIN", str(folder / "login"))
        monkeypatch.setattr(baseline, "NOTE", str(folder / "trial-{}.json"))
        monkeypatch.setattr(baseline, "POLL_S", 0.01)
        monkeypatch.setattr(outcome, "start", lambda *_: self.start())
        monkeypatch.setattr(outcome, "explain", lambda unit, _: [f"the journal of {unit}"])
        self._monkeypatch = monkeypatch
        self.start()

    @staticmethod
    def _find_port():
        with socket.create_server(("127.0.0.1", 0)) as free:
            return free.getsockname()[1]

    def _show(self, name):
        return self.porter if name == "porter.service" else f"{UP} TimeoutStartUSec=1min 30s RequiredBy=porter.service"

    def _run(self, *words):
        if words[:2] == ("systemctl", "start") and "porter.service" in words:
            self.porter = UP
        return (self._real_run if words[0] == "ss" else self._scripted_run)(*words)

    def stop(self):
        if self.socket:
            self.socket.shutdown(socket.SHUT_RDWR)
            self.socket.close()
        self.socket = None

    def start(self):
        self.stop()
        self.starts += 1
        port, behaviour, *more = self.conf.read_text().split()
        self._monkeypatch.setattr(answers, "WAIT_S", 0.05 if behaviour == "mute" else 30)
        if more:
            self.porter = "ActiveState=failed UnitFileState=enabled"
        if behaviour != "closed":
            self.socket = socket.create_server(("127.0.0.1", int(port)))
        if behaviour not in ("closed", "mute"):
            threading.Thread(target=self._serve, args=(self.socket, behaviour), daemon=True).start()
        return []

    @staticmethod
    def _serve(listening, behaviour):
        with suppress(OSError):
            while connection := listening.accept()[0]:
                with connection:
                    connection.recv(1000)
                    if behaviour != "hanging-up":
                        connection.sendall(response(200 if behaviour == "ready" else 503, behaviour).encode())

    def change(self, behaviour, port=0, risk=""):
        on_host.save("shop", [str(self.conf)], risk, {})
        self.conf.write_text(f"{self.ports[port]} {behaviour}")

    def expectation(self, port=0, judge=None, service="shop"):
        return Expectation("shop", [Probe("127.0.0.1", self.ports[port], GET.format("/"), True, service)], judge, 0.01)

    def try_start(self, expectation=None, later=(), **more):
        """The doubts, or the message of a failure."""
        expected = (expectation or self.expectation()).for_host(has_all_files=True) | {"later": later}
        try:
            return on_host.start("shop", "systemctl restart shop", [], expected=expected, **more)
        except SystemExit as failure:
            return failure.code

    def list_leftovers(self):
        return sorted({path.name for path in self.conf.parent.iterdir()} - {"conf", "lock"})


@pytest.fixture
def shop(tmp_path, monkeypatch):
    shop = Shop(tmp_path, monkeypatch)
    yield shop
    shop.stop()


@pytest.mark.parametrize("port", [0, 1])
def test_a_service_that_answers_keeps_its_new_files_also_on_a_new_port(shop, port):
    shop.change("full", port)
    assert shop.try_start(shop.expectation(port)) == {}
    assert ("full" in shop.conf.read_text(), shop.list_leftovers()) == (True, [])


@pytest.mark.parametrize("port", [0, 1])
@pytest.mark.parametrize(
    ("behaviour", "cause"),
    [("mute", "does not answer within"), ("hanging-up", "closes the connection"), ("closed", "nothing listens")],
)
def test_a_service_that_runs_without_answering_gets_its_files_back(shop, behaviour, cause, port):
    shop.change(behaviour, port)
    failure = shop.try_start(shop.expectation(port))
    assert failure.startswith(f"shop does not answer after the change of {shop.conf}:")
    assert cause in failure and RUNS_AGAIN in failure
    assert (shop.conf.read_text(), shop.list_leftovers()) == (f"{shop.ports[0]} ready", [])


@pytest.mark.parametrize("behaviour", ["mute", "closed"])
def test_a_service_that_did_not_answer_before_need_not_answer_in_its_trial(shop, monkeypatch, behaviour):
    """It may wait for another host, which this converge has still to repair."""
    monkeypatch.setattr(units, "list_processes", lambda _: [])  # this process has the ports of other tests
    shop.conf.write_text(f"{shop.ports[0]} {behaviour}")
    shop.start()
    shop.change(f"{behaviour} ")
    assert shop.try_start() == {}


def test_a_new_port_that_may_be_another_service_s_is_not_awaited(shop):
    shop.change("ready ")
    assert shop.try_start(shop.expectation(1, service="")) == {}


def test_a_service_that_computes_has_more_time_than_an_idle_one(shop, monkeypatch):
    def is_computing(_):
        polls.append(1)
        if len(polls) == 5:
            shop.conf.write_text(f"{shop.ports[0]} ready")
            shop.start()
        return True

    polls = []
    monkeypatch.setattr(units, "is_computing", is_computing)
    shop.change("closed")
    assert shop.try_start() == {}


def test_files_that_could_not_go_back_stay_on_trial_until_the_service_answers(shop):
    shop.change("mute", risk="the members are changing")
    assert "Nothing was put back" in shop.try_start()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(kept_files.KeptFiles, "changed_at", lambda *_: 1)  # the service has started on them
        assert on_host.unfinished("shop") == [str(shop.conf)]
        assert "does not answer" in shop.try_start()
    shop.change("ready")
    assert (shop.try_start(), shop.list_leftovers()) == ({}, [])


def test_the_same_answer_needs_no_verdict_of_the_role(shop):
    shop.change("ready ")
    assert shop.try_start(shop.expectation(judge=Collector.judge_probe)) == {}


@pytest.mark.parametrize(
    ("before", "after", "problems"),
    [("ready", "full", ["collector is not ready (full)"]), ("draining", "full", []), ("full", "ready", [])],
)
def test_the_role_judges_an_answer_that_has_changed_unless_it_was_bad_before(
    shop, monkeypatch, before, after, problems
):
    monkeypatch.setattr(expectations, "REFUSING_S", 0)
    shop.conf.write_text(f"{shop.ports[0]} {before}")
    shop.start()
    shop.change(after)
    expectation = shop.expectation(judge=Collector.judge_probe)
    doubts = shop.try_start(expectation)
    assert shop.list_leftovers() == ["kept", "trial-shop.json"]
    assert expectation.await_good_answers(None, doubts["answers"]) == problems
    ending = shop.try_start(expectation, verdict=["shop fails its probe", problems] if problems else True)
    assert RUNS_AGAIN in ending if problems else ending == {}
    assert shop.conf.read_text().split()[1] == (before if problems else after)
    assert (shop.starts, shop.list_leftovers()) == (3 + len(problems), [])


def test_a_service_may_say_for_a_while_that_it_is_starting(shop, monkeypatch):
    monkeypatch.setattr(expectations, "POLL_S", 0)
    monkeypatch.setattr(host_programs, "call", lambda _, __, ___, probes: answers.ask(probes))
    changed = {str(shop.ports[0]): [response(200, "ready"), response(503, "starting")]}
    assert shop.expectation(judge=Collector.judge_probe).await_good_answers(None, changed) == []


def test_a_dependent_that_stops_takes_the_files_back_and_runs_again(shop):
    shop.change("ready alone")
    failure = shop.try_start()
    assert failure.startswith("porter, which depends on shop, does not run after the change of")
    assert "the journal of porter.service" in failure and RUNS_AGAIN in failure
    assert (shop.porter, shop.list_leftovers()) == (UP, [])


def test_a_dependent_with_a_trial_of_its_own_is_a_doubt(shop):
    shop.change("ready alone")
    assert list(shop.try_start(later=["porter"])["stopped"]) == ["porter.service"]


def test_a_dependent_that_was_down_before_stays_down(shop):
    shop.porter = "ActiveState=inactive UnitFileState=enabled"
    shop.change("mute")
    assert RUNS_AGAIN in shop.try_start()
    assert shop.porter != UP


def test_a_dependent_starts_with_the_correction_of_files_that_could_not_go_back(shop):
    shop.change("ready alone", risk="the members are changing")
    assert "Nothing was put back" in shop.try_start()
    shop.change("ready ")
    assert (shop.try_start(), shop.porter) == ({}, UP)


def test_dependents_are_found_through_each_other_without_jobs(monkeypatch):
    shown = {
        "db.service": "ConsistsOf=db@main.service primetime-retry@db.service RequiredBy=all.target job.service",
        "db@main.service": "BoundBy=pool.service db.service RequiredBy=stopped.service",
        "job.service": "Transient=yes",
        "stopped.service": "ActiveState=inactive",
    }
    answer_with(monkeypatch, lambda name: f"{UP} {shown.get(name, '')}".strip())
    assert baseline.list_dependents("db.service") == ["db@main.service", "pool.service"]


@pytest.mark.parametrize(("printed", "seconds"), [("1min 30s", 90), ("2s 500ms", 2.5), ("1h", 600), ("infinity", 600)])
def test_the_wait_for_an_answer_is_the_unit_s_time_for_a_start(monkeypatch, printed, seconds):
    answer_with(monkeypatch, lambda _: f"TimeoutStartUSec={printed}")
    assert units.start_limit_s("shop.service") == seconds


def test_a_note_is_private(shop):
    shop.change("mute", risk="the members are changing")
    shop.try_start()
    assert Path(baseline.NOTE.format("shop")).stat().st_mode & 0o777 == 0o600
