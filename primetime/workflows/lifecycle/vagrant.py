"""Runs a command that the user has given to Vagrant, on the cluster's own machines and under its guards."""

from __future__ import annotations

import re
import tempfile
from collections.abc import Sequence
from contextlib import nullcontext
from dataclasses import dataclass, replace
from ipaddress import IPv4Network
from typing import cast

from primetime.core.errors import UsageError
from primetime.core.messages.progress import Reporter
from primetime.core.messages.suggestions import suggestion
from primetime.drivers.vagrant import commands, containers, project
from primetime.drivers.vagrant.project import Project
from primetime.inventory.only_copies import OnlyCopyAtRisk
from primetime.inventory.providers import choose, driver_for, remembered
from primetime.inventory.records import guard_record
from primetime.providers.base import DownOptions, provider_for
from primetime.providers.local import hosts, ownership
from primetime.providers.local.locator import record_addresses
from primetime.providers.vagrant.driver import VagrantTopologyDriver, declaration_of
from primetime.topology import Topology
from primetime.topology.secrets import topology as secrets
from primetime.workflows.commands import VAGRANT_POLICIES
from primetime.workflows.guards.changing import Terms, changing
from primetime.workflows.guards.policy import Overrides
from primetime.workflows.lifecycle.down import down


@dataclass(frozen=True)
class VagrantCommand:
    """A command line of Vagrant, such as `vagrant reload --provision redis-1`."""

    words: Sequence[str]  # all of them, as they were typed
    verb: str
    targets: Sequence[str]  # names, /patterns/ or ids; none means all machines
    provision: bool | None  # --provision or --no-provision
    is_forced: bool

    @property
    def action(self) -> str:
        return f"vagrant {self.verb}"


def with_provider(topology: Topology, given: str | None, default: str) -> Topology:
    """The topology with one of Vagrant's providers. UsageError if its hosts are another provider's."""
    is_local = topology.provider.startswith(("nspawn", "vagrant:"))
    existing = remembered(topology.name) if is_local else topology.provider
    if existing and not existing.startswith("vagrant:"):
        raise UsageError(
            f"{topology.name} uses the provider {existing}, so Vagrant leaves it alone",
            hint=f"see {topology.command('status')}, or set PRIMETIME_TOPOLOGY to another topology",
        )
    return choose(topology, f"vagrant:{given}" if given else existing or f"vagrant:{default}")


def run(topology: Topology, command: VagrantCommand, reporter: Reporter) -> tuple[int, list[str]]:
    """Return Vagrant's exit code, and the command of primetime that must follow to apply the roles, if any."""
    is_change = command.action in VAGRANT_POLICIES and (command.verb == "up" or project.recorded(topology.name))
    typed = " ".join([command.action, *command.targets])
    with (
        changing(topology, command.action, terms=Terms(typed=typed, hosts=command.targets or None))
        if is_change
        else nullcontext() as change
    ):
        names = _select(topology, command)
        if not change:
            return _run_vagrant(topology, command), _converge(command, names) if command.verb == "provision" else []
        ownership.require(topology, command.action, take_over=True)
        existing = hosts.existing_states(topology)
        if command.verb == "destroy":
            change.exit_code = _destroy(topology, command, names, reporter)
        elif command.verb in ("up", "reload"):
            change.exit_code = _start(topology, command, names, reporter)
        else:
            change.exit_code = _run_vagrant(topology, command)
            _driver(topology).ex_close_connections(names)
    if change.exit_code or command.provision is False:
        return change.exit_code, []
    if command.verb == "up" and (not command.targets or set(names) - existing.keys()):
        return 0, _after_up(topology, command, names, reporter)
    return 0, _converge(command, names) if command.provision else []


def _driver(topology: Topology) -> VagrantTopologyDriver:
    return cast("VagrantTopologyDriver", driver_for(topology))


def _project(topology: Topology) -> Project:
    return project.recorded_or_new(topology.name, topology.provider.removeprefix("vagrant:"))


def _select(topology: Topology, command: VagrantCommand) -> list[str]:
    """The machines that Vagrant will take. UsageError for any other: an id could name one of another cluster."""
    made, declared = _project(topology), [node.name for node in topology.nodes]
    known = list(dict.fromkeys([*declared, *made.ids()]))
    selected = []
    for target in command.targets:
        if pattern := re.fullmatch("/(.+)/", target):
            try:
                found = [name for name in known if re.search(pattern[1], name)]
            except re.error as error:
                raise UsageError(f"{target} is no valid pattern: {error}", hint="name the machines") from None
        else:
            found = [name for name in known if target == name or (target and made.global_id(name).startswith(target))]
        if not found:
            hint = suggestion(target, known) or f"choose one of {', '.join(known)}"
            if (group := target.rpartition("-")[0]) in topology.optional:
                hint = f"add its group with {topology.command('up', '--provider', topology.provider, '--with', group)}"
            raise UsageError(f"{topology.name} has no machine {target!r}", hint)
        selected += found
    return selected or (declared if command.verb == "up" else known)


def _run_vagrant(topology: Topology, command: VagrantCommand) -> int:
    made, declared = _project(topology), declaration_of(topology)
    if made.made:
        return commands.run_in_terminal(made.environment(declared), command.words)
    with tempfile.TemporaryDirectory(prefix="primetime-vagrant-") as folder:  # `status` must not create a cluster
        cidr = IPv4Network(topology.network) if topology.network else None
        return commands.run_in_terminal(replace(made, dotfile=folder).environment(declared, cidr), command.words)


def _start(topology: Topology, command: VagrantCommand, names: Sequence[str], reporter: Reporter) -> int:
    driver, is_new = _driver(topology), not remembered(topology.name)
    is_foreign_file = ownership.conflict(topology)
    try:
        with nullcontext() if is_foreign_file else ownership.claim_hosts(topology, command.action, take_over=False):
            if set(names) - hosts.existing_states(topology).keys():
                from primetime.workflows.demo import local as demo  # imported late: it loads the converge

                demo.recipe_for(topology).install(topology, reporter)
                hosts.prepare(topology, reporter.progress)
                secrets.make_missing(topology)
            code = driver.ex_start_with(names, lambda: _run_vagrant(topology, command), command.verb == "reload")
            record_addresses(topology, _project(topology).addresses())
            return code
    finally:
        if is_new and _is_empty(topology):  # so that another provider can be tried
            driver.ex_destroy_network()


def _destroy(topology: Topology, command: VagrantCommand, names: Sequence[str], reporter: Reporter) -> int:
    _confirm_deletion(topology, names, reporter)
    driver = _driver(topology)
    driver.ex_close_connections(names)
    if command.is_forced:
        driver.ex_forget_snapshots(names)
    code = _run_vagrant(topology, command)
    if code or not _is_empty(topology):
        return code
    deleted = down(topology, overrides=Overrides(during_show=True), reporter=reporter)
    reporter.print("\n".join(deleted.lines))
    return 3 if deleted.left else 0


def _confirm_deletion(topology: Topology, names: Sequence[str], reporter: Reporter) -> None:
    """Vagrant has no `--purge`."""
    from primetime.workflows.guards import cluster_data  # imported late: it loads HBase's clients

    try:
        cluster_data.confirm_deletion(provider_for(topology), "vagrant destroy", DownOptions(), reporter, names)
    except OnlyCopyAtRisk as refusal:
        hint = f"answer in a terminal, or delete the whole cluster with {topology.command('down', '--purge')}"
        raise OnlyCopyAtRisk(refusal.message, hint) from None


def _is_empty(topology: Topology) -> bool:
    return not (_project(topology).ids() or containers.named(topology.name))


def _converge(command: VagrantCommand, names: Sequence[str]) -> list[str]:
    return ["converge", "--node", ",".join(names)] if command.targets else ["converge"]


def _after_up(topology: Topology, command: VagrantCommand, names: Sequence[str], reporter: Reporter) -> list[str]:
    """The demo would start all other machines, and it sends events, which a cluster of `primetime up` must not get."""
    states = hosts.existing_states(topology)
    stopped = [node.name for node in topology.nodes if states.get(node.name) != "running"]
    if not stopped:
        record = guard_record.read(topology)
        return ["converge"] if record and not record.is_demo else ["demo"]
    if command.provision:
        return _converge(command, names)
    reporter.print(
        f"no roles were applied, because they may need {', '.join(stopped)}: run `vagrant up` for all machines, "
        f"or try without the others: `vagrant provision {' '.join(names)}`"
    )
    return []
