"""`plan`, `up`, `converge` and `down --node` on simulated hosts, for a topology that a test edits."""

import json
from functools import cache
from subprocess import CompletedProcess
from types import SimpleNamespace

import pyinfra

from primetime.converge.engine import eta
from primetime.converge.removal import members, operations
from primetime.core import deletion, ssh
from primetime.core.errors import PrimetimeError
from primetime.inventory.model import MISSING, HostAccess, Inventory
from primetime.inventory.providers import ExistingHost
from primetime.inventory.records import cluster_record, member_record, open_steps
from primetime.maintenance import datanodes, handover
from primetime.providers import decommission
from primetime.providers.local import changes
from primetime.providers.local import hosts as local_hosts
from primetime.topology import parse
from primetime.topology.membership import Membership
from tests.support.edited_store.converge import converge
from tests.support.edited_store.hosts import Host, Hosts

HEAD = {"name": "t", "provider": "nspawn", "image": "bookworm", "shows": ["a"], "partial": True}
FAILED = "fix the cause, then run the same command again to continue"


@cache
def parsed(text):
    return parse(text, "t.yml")


class Commands:
    """`groups` maps the name of each declared group, which has one host, to its roles."""

    def __init__(self, monkeypatch):
        self.groups, self.hosts = {}, Hosts()
        self.new_hosts_fail_to = ""
        driver = SimpleNamespace(list_nodes=self._list_nodes, destroy_node=lambda node: self.hosts.destroy(node.name))
        monkeypatch.setattr(decommission, "driver_for", lambda _: driver)
        for module in (changes, local_hosts):
            monkeypatch.setattr(module, "existing_hosts", self._existing_hosts)
        for module in (changes, decommission):
            monkeypatch.setattr(module, "live", self._live)
        monkeypatch.setattr(cluster_record, "read", lambda _, name: self.hosts.records.get(name, ""))
        monkeypatch.setattr(cluster_record, "write", lambda _, name, text: self.hosts.write_record(name, text))
        monkeypatch.setattr(ssh.Host, "attempt", lambda host, script, *_: self._attempt(host.name, script))
        monkeypatch.setattr(operations, "preview", lambda *_: deletion.Outcome(deleted=[], kept={}))
        monkeypatch.setattr(eta, "save_durations", len)
        monkeypatch.setattr(pyinfra, "is_cli", True)
        monkeypatch.setattr(members, "CAUGHT_UP_S", 0)
        monkeypatch.setattr(decommission, "HEALTHY_S", 0)
        # The store's own reports, and the copying of blocks and regions, have tests with real servers.
        for role in ("hdfs", "hbase"):
            monkeypatch.setattr(f"roles.{role}.health.before_next_host", lambda: ())
        for module, name in ((decommission, "resume"), (decommission, "retire"), (handover, "hand_over")):
            monkeypatch.setattr(module, name, lambda *_: None)
        monkeypatch.setattr(datanodes, "require_lists", lambda *_: None)

    @property
    def topology(self):
        groups = {name: {"roles": roles, "count": 1, "memory_mb": 4096} for name, roles in self.groups.items()}
        return parsed(json.dumps(HEAD | {"groups": groups}))

    @property
    def undeclared(self):
        return sorted(self.hosts.by_name.keys() - {f"{name}-1" for name in self.groups})

    def run(self, command, *names):
        """Returns whether the command has succeeded, and its output."""
        try:
            return getattr(self, f"_{command}")(self.topology, *names)
        except PrimetimeError as error:
            return False, str(error)

    def _plan(self, topology):
        roles = changes.role_changes(topology, dict.fromkeys(self.hosts.by_name, "running"))
        return True, "\n".join([*roles.steps, *roles.refused])

    def _up(self, topology):
        if not self.hosts.by_name:
            member_record.write(topology, Membership([node.name for node in topology.nodes]))
        for node in topology.nodes:
            self.hosts.by_name.setdefault(node.name, Host(fails_to=self.new_hosts_fail_to))
        return True, ""

    def _converge(self, topology):
        changes.require_drained(topology, self.undeclared)
        failures, self.operations = converge(self._live(topology), self.hosts)
        if failures:
            lines = [f"{failure['host']}: {failure['operation']} failed" for failure in failures]
            return False, "\n".join([*open_steps.describe(topology), *lines, FAILED])
        return not self.undeclared, changes.undeclared_sentence(topology, self.undeclared) if self.undeclared else ""

    def _down(self, topology, *names):
        decommission.leave(topology, names, len, purge=False)
        return True, ""

    def _list_nodes(self):
        return [SimpleNamespace(name=name, state="running", extra={"ssh_config": ""}) for name in self.hosts.by_name]

    def _existing_hosts(self, _):
        return dict.fromkeys(self.hosts.by_name, ExistingHost("running", ""))

    def _live(self, topology):
        located = {node.name: HostAccess("127.0.0.1", "", "", "") for node in topology.nodes}
        missing = dict.fromkeys(located.keys() - self.hosts.by_name.keys(), MISSING)
        return Inventory(topology, located, "127.0.0.0/24", (), down=missing)

    def _attempt(self, name, script):
        output = self.hosts.answer(name, script)
        return CompletedProcess(script, int(output is None), (output or "").encode(), b"")
