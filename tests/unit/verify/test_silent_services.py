"""At its end, a converge asks the probes of the services that are up."""

from dataclasses import dataclass
from types import SimpleNamespace

import pytest

from primetime.health import ask
from primetime.rolespec import Endpoint, RoleSettings, probes
from primetime.rolespec.settings import settings_classes
from primetime.verify import silent_services

COLLECTOR = "primetime-collector"
READY = {"8080": "HTTP/1.1 200 OK\r\n\r\nready", "9145": ""}
FULL = READY | {"8080": "HTTP/1.1 503 No\r\n\r\nthe spool is full"}


@pytest.fixture
def commands():
    return []


@pytest.fixture
def watch(monkeypatch, commands):
    """Each of `rounds` has the answers, and whether the services are still within their time for a start."""

    def watch(group, *rounds, up=None, started=()):
        def look(_, __, services):
            answers, is_starting = next(seen)
            return {"answers": answers, "starting": services if is_starting else []}

        seen = iter(rounds)
        monkeypatch.setattr(ask, "look", look)
        monkeypatch.setattr(silent_services, "POLL_S", 0)
        node = SimpleNamespace(groups=["base", group], address="127.0.0.1", settings=lambda role: role())
        services = [*silent_services.settings_classes()[group].services, "primetime-firewall"]
        return silent_services.watch(commands.append, node, services if up is None else up, started, 0)

    return watch


@pytest.mark.parametrize(
    ("answers", "started", "reason"),
    [
        (READY, [COLLECTOR], ""),
        (READY | {"8080": None}, [], "port 8080 does not answer within 5 s"),
        (READY | {"8080": ""}, [], "port 8080 refuses or closes the connection without an answer"),
        ({"8080": READY["8080"]}, [], "nothing listens on port 9145"),
        (FULL, [COLLECTOR], "collector is not ready (the spool is full)"),
        (FULL, [], ""),
    ],
)
def test_a_service_must_answer_and_one_that_is_new_must_answer_well(watch, commands, answers, started, reason):
    expected = {COLLECTOR: f"after the converge, {reason}"} if reason else {}
    assert watch("collector", (answers, False), started=started) == expected
    assert commands == [f"touch /run/primetime-silent-{name}" for name in expected]


def test_a_slow_service_has_its_unit_s_time_for_a_start(watch):
    assert watch("collector", ({}, True), ({}, True), (READY, True)) == {}


def test_a_service_that_is_not_up_is_not_asked(watch):
    assert watch("collector", up=[]) == {}


def test_a_new_member_of_a_quorum_may_wait_for_the_others(watch):
    answers = {"2181": "This ZooKeeper instance is not currently serving requests", "3888": ""}
    assert watch("zookeeper", (answers, False), started=["primetime-zookeeper"]) == {}


def test_a_project_s_port_without_a_request_is_not_asked(watch, monkeypatch):
    @dataclass(frozen=True)
    class Shop(RoleSettings):
        group = "shop"
        services = ("shop",)

        def exposes(self):
            return [Endpoint("web", 8000, protocol="http"), Endpoint("uploads", 8001)]

    monkeypatch.setattr(silent_services, "settings_classes", lambda: {"shop": Shop})
    assert watch("shop", ({"8000": ""}, False)) == {}
    assert watch("shop", ({}, False)) == {"shop": "after the converge, nothing listens on port 8000"}


def test_each_of_monitoring_s_services_has_its_own_port():
    found = probes.of_role(settings_classes()["monitoring"](), "10.0.0.2")
    assert [(probe.service, probe.address, probe.port) for probe in found] == [
        ("primetime-prometheus", "10.0.0.2", 9091),
        ("primetime-alertmanager", "10.0.0.2", 9093),
        ("primetime-prober", "127.0.0.1", 9115),
    ]


@pytest.mark.parametrize(("group", "asked"), [("app_web", [8109]), ("app_worker", [8118, 8119]), ("balancer", [8405])])
def test_no_request_goes_through_a_proxy_to_what_is_behind_it(group, asked):
    assert [probe.port for probe in probes.of_role(settings_classes()[group](), "10.0.0.2") if probe.request] == asked
