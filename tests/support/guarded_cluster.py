"""A cluster without hosts, for tests of the guards.

Parser, commands, workflows and guard are real. Unlike the real ones, each provider has a file as its lock and a folder
as its state, and checks no prerequisites. A command is stopped where the guard admits it.
"""

import json
import socket
import subprocess
from contextlib import contextmanager, nullcontext
from datetime import UTC, datetime, timedelta
from functools import cache
from importlib import import_module
from pkgutil import walk_packages
from types import SimpleNamespace

import pytest
import yaml

from primetime import cli, workflows
from primetime.core.filesystem import file_lock
from primetime.core.guards.confirmation import Answer
from primetime.core.guards.refusals import CheckoutBehind
from primetime.core.project_folder import git_checkout
from primetime.core.terminal.console import Console
from primetime.inventory.availability import mark_silent_hosts
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.inventory.records import cluster_state, guard_record
from primetime.providers.base import provider_for
from primetime.providers.local import ownership
from primetime.providers.local import state as local_state
from primetime.providers.local.state import LocalState
from primetime.topology import load
from primetime.workflows.guards.changing import changing
from primetime.workflows.guards.policy import Overrides

NAME = "test-guards"
KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI" + "A" * 43
ADMITTED = "admitted"


class WorkBegins(BaseException):
    """The guard has let the command begin its work."""


def admit(*_, **__):
    raise WorkBegins


def fail_before_guard(*arguments, **_):
    pytest.fail(f"work before the guard: {arguments}")


def only_git(process, words, *arguments, start=subprocess.Popen._execute_child):
    """A log asks git for primetime's revision."""
    (start if words[0] == "git" else fail_before_guard)(process, words, *arguments)


def declaration(provider):
    cache = {"roles": ["redis"], "memory_mb": 1024}
    common = {"name": NAME, "provider": provider, "partial": True, "shows": ["quiz"], "operators": {"first": KEY}}
    remote = {**common, "network": "10.40.0.0/20", "controllers": ["203.0.113.7/32"]}
    if provider == "ssh":
        return {
            **remote,
            "ssh": {"user": "ops"},
            "groups": {"cache": {**cache, "hosts": [{"address": f"10.40.0.{n}"} for n in (5, 6)]}},
        }
    if provider != "ec2":
        return {**common, "image": "bookworm", "groups": {"cache": {**cache, "count": 2}}}
    size = {"size": "c6i.large", "cores": 2, "memory_mb": 4096}
    groups = {
        "collector": {"roles": ["collector", "shipper"], **size, "min": 2, "max": 12, "spool_gb": 20},
        "cache": {**cache, **size, "count": 2, "disk_gb": 20},
    }
    zones = ["eu-central-1a", "eu-central-1b"]
    return {**remote, "region": "eu-central-1", "zones": zones, "image": "bookworm", "groups": groups}


@cache
def users_of(function):
    """The commands, workflows and locators that have imported a function."""
    names = [info.name for top in (cli, workflows) for info in walk_packages(top.__path__, f"{top.__name__}.")]
    names.append("primetime.inventory.locator")
    return [module for module in map(import_module, names) if vars(module).get(function.__name__) is function]


@contextmanager
def stopping(cluster, action, *arguments, **options):
    with changing(cluster, action, *arguments, **options) as change:
        if action not in ("scale", "certificate renew"):  # they ask the guard again, when they know what they will do
            raise WorkBegins
        yield change


class GuardedCluster:
    def __init__(self, provider, folder, patch, capsys):
        self.provider, self.file, self.frozen = provider, folder / "cluster.yml", []
        self._capsys, self._lock = capsys, folder / "lock"
        patch.chdir(folder)
        patch.setenv("PRIMETIME_HOME", str(folder / "home"))
        self.declare()
        stand_ins = {
            changing: stopping,
            live: lambda topology: Inventory(topology, {}, "", ()),
            mark_silent_hosts: lambda hosts, _: hosts,
        }
        for function, modules in [(function, users_of(function)) for function in stand_ins]:
            for module in modules:
                patch.setattr(module, function.__name__, stand_ins[function])
        implementation = type(provider_for(self.topology))
        patch.setattr(implementation, "require_awake", lambda _: None)
        patch.setattr(implementation, "lock", lambda _, command: self.lock(command))
        patch.setattr(implementation, "frozen_groups", lambda _: self.frozen)
        for check in ("check_up", "check_down"):
            patch.setattr(implementation, check, lambda *_: None)
        patch.setattr("primetime.core.guards.confirmation._ask", None)  # a command leaves its console there
        patch.setattr(cluster_state, "create_part", lambda topology, _: LocalState(topology))
        patch.setattr(local_state, "state_folder", lambda _: folder)
        patch.setattr(ownership, "_note", lambda _: folder / "made-from.json")
        patch.setattr(git_checkout, "head", lambda _: "")
        patch.setattr(git_checkout, "contains", lambda *_: False)
        for target, stand_in in _BEFORE_THE_GUARD.items():
            patch.setattr(f"primetime.{target}", stand_in)
        patch.setattr(subprocess.Popen, "_execute_child", only_git)
        patch.setattr(socket.socket, "connect", fail_before_guard)
        patch.setattr(socket, "getaddrinfo", fail_before_guard)

    def declare(self, on_air=False, **keys):
        start = f"{datetime.now(UTC) - timedelta(minutes=10):%Y-%m-%d %H:%M}"
        show = {"name": "quiz", "start": start, "time_zone": "UTC", "lasts": "9h", "updates": 1000, "within": "5s"}
        shows = {"shows": ["earlier", show]} if on_air else {}
        self.file.write_text(yaml.safe_dump({**declaration(self.provider), **shows, **keys}))
        self.topology = load(str(self.file))

    @contextmanager
    def lock(self, command):
        with file_lock.locked(self._lock, command):
            yield

    def apply(self, action="up", **overrides):
        """Record the topology as this action would."""
        with (
            changing(self.topology, action, Overrides(True, accept=list(Answer), **overrides)) as change,
            change.applying(),
        ):
            pass

    def apply_another_commit(self):
        applied = {"commit": "c" * 40, "by": "second", "at": "Monday"}
        guard_record.update(self.topology, guard_record.GuardRecord.declared_by(self.topology), checkout=applied)

    def run(self, words):
        """ADMITTED, a result, or the code or message of the error. `self.stderr` has the warnings."""
        at_end, console = [], Console(as_json=True, quiet=True)
        try:
            self.exit_code = cli._run(
                [words[0], "-t", str(self.file), *words[1:]] if words[0] != "show" else [*words, "-t", str(self.file)],
                console,
                at_end,
            )
        except WorkBegins:
            self.exit_code = 0
        for step in at_end:
            step(self.exit_code, console)
        if console.log:
            console.log.end(self.exit_code)
        output, self.stderr = self._capsys.readouterr()
        if not self.exit_code:
            return json.loads(output) if output else ADMITTED
        result = json.loads(output.splitlines()[-1])
        return result["error"].get("code", result["error"]["message"]) if "error" in result else result


def _shrink(*arguments):
    arguments[-1]()
    raise WorkBegins


def _install_on_a_collector_without_https(collectors, bundle, set_up_https, progress):
    raise CheckoutBehind(set_up_https("collector-1"))


_BEFORE_THE_GUARD = {
    "inventory.records.record_review._find_logins": lambda *_: [],
    "workflows.guards.air._find_hosts": lambda _: None,
    "providers.ec2.up_down.services": lambda _: None,
    "providers.ec2.up_down.scale": _shrink,
    "providers.ec2.provider.Ec2Provider.rehearsal_lock": lambda *_: nullcontext(),
    "providers.doctor.host.why_no_hosts": lambda: "",
    "workflows.data.delete_shows.using": lambda inventory, *_: inventory,
    "workflows.demo.on_hosts.install": lambda *_: None,
    "workflows.demo.as_processes.install": lambda *_: None,
    "workflows.demo.local.plan_reset": lambda *_: [],
    "workflows.data.restore._open_backup": lambda *_: (None, None),
    "workflows.app.releases._has_release": lambda _: True,
    "workflows.app.deploy.declared": lambda _: None,
    "workflows.credentials.certificate._issue_if_due": lambda *_: SimpleNamespace(certificates=["new"]),
    "workflows.credentials.certificate.converge": admit,
    "workflows.credentials.certificate.earlier": SimpleNamespace(erase_histories=lambda *_: None),
    "maintenance.collector_certificates.collectors": lambda _: [SimpleNamespace(served=None)],
    "maintenance.collector_certificates.install": _install_on_a_collector_without_https,
}
