"""A team's role says in its own folder what a roll waits for, and how `status` probes it."""

import re
import sys
from types import SimpleNamespace

from primetime.core.errors import PrimetimeError
from primetime.core.paths import REPO
from primetime.inventory import service_health
from primetime.inventory.model import Inventory
from primetime.maintenance import health
from primetime.rolespec import Endpoint, RoleSettings
from primetime.topology import parse

TOPOLOGY = "name: t\nprovider: nspawn\nimage: bookworm\nshows: [a]\npartial: true\ngroups:\n"
GROUPS = "  a: {roles: [trial], count: 2, memory_mb: 256}\n  b: {roles: [base], count: 1, memory_mb: 256}\n"


def test_a_roll_waits_for_the_function_of_the_manual(project, monkeypatch, request):
    request.addfinalizer(lambda: sys.modules.pop("roles.trial.health", None))
    page = (REPO / "docs/develop/pyinfra.md").read_text()
    project.write("roles/trial/deploy.py", "")
    project.write("roles/trial/health.py", re.search(r"def before_next_host.*?(?=```)", page, re.DOTALL)[0])
    lags = {"a-1": "0", "a-2": "7"}

    def run_on(name):
        if name not in lags:
            raise PrimetimeError(f"{name}: connection refused")
        return lags[name]

    monkeypatch.setattr(Inventory, "host", lambda _, name: SimpleNamespace(run=lambda _: run_on(name)))
    monkeypatch.setattr(health, "_check_services", lambda *_: ())
    inventory = Inventory(parse(TOPOLOGY + GROUPS, "t.yml"), {}, "10.0.0.0/24", ())
    assert list(health.find_problems(inventory)) == ["a-2: the replica is behind"]
    lags["a-2"] = "0"
    assert list(health.find_problems(inventory)) == []
    del lags["a-2"]
    assert list(health.find_problems(inventory)) == ["a-2: connection refused"]


def test_status_sends_a_role_s_probe_and_asks_it_about_the_answer(monkeypatch):
    class Queue(RoleSettings):
        probe = "version\r\n"

        @staticmethod
        def judge_probe(answer):
            return "" if answer.startswith("VERSION") else "the queue is read-only"

    monkeypatch.setattr(service_health, "settings_classes", lambda: {"queue": Queue})
    endpoints = [("queue", Endpoint("queue", 7000)), ("queue", Endpoint("admin", 7001))]
    requests = service_health._requests("10.0.0.2", endpoints, ())
    assert {port: request[2] for port, request in requests.items()} == {"7000": "version\r\n"}
    assert list(service_health._answer_faults({}, endpoints, {"7000": "VERSION 1"})) == []
    [fault] = service_health._answer_faults({}, endpoints, {"7000": "READONLY"})
    assert fault.text == "the queue is read-only"
