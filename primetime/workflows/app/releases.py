"""Builds, deploys and rolls back releases of the topology's app."""

from __future__ import annotations

import functools
import platform
import shlex
from collections.abc import Sequence
from contextlib import nullcontext
from pathlib import Path

from primetime.artifacts import release as releases
from primetime.artifacts.release.runtime import Context
from primetime.artifacts.release.source import refuse_moved_submodules
from primetime.core import architectures, distributions, ssh
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.messages.progress import Reporter
from primetime.core.project_folder import git_checkout
from primetime.drivers.nspawn import commands, images
from primetime.drivers.nspawn import workshop as nspawn_workshop
from primetime.inventory.group_architectures import runs_app_only_on_arm64
from primetime.inventory.live import live
from primetime.inventory.model import HostsDown
from primetime.inventory.records import app_release
from primetime.maintenance.notifications import announce
from primetime.providers.doctor.host import why_no_hosts
from primetime.rolespec.settings import packages
from primetime.topology import Topology
from primetime.topology.app import ROLE
from primetime.workflows.app import deploy, hosts
from primetime.workflows.app.source_guard import guarding_source, require_no_replaced_release
from primetime.workflows.guards.changing import Terms, announcing_failure, changing
from primetime.workflows.guards.history_entry import add_note
from primetime.workflows.guards.policy import Overrides


def deploy_release(
    topology: Topology, tar: str | None, overrides: Overrides, reporter: Reporter
) -> tuple[releases.Release, list[str]]:
    """Deploy a built release, or else the source. Returns it, and the hosts that were down."""
    if topology.app and not tar:  # the guard would take an old submodule for a clone that is behind
        refuse_moved_submodules(Path(topology.app.source))
    terms = Terms(checks_commit=True, hosts=None if _has_release(topology) else ())  # a first one interrupts nothing
    with (
        changing(topology, "app deploy", overrides, terms) as change,
        nullcontext() if tar else guarding_source(change, Path(deploy.declared(topology).source)),
    ):
        commit = "" if tar else _source_commit(topology)
        with reporter.stage("build"):
            release = releases.read(Path(tar)) if tar else build(topology, reporter)
        if tar:
            require_no_replaced_release(change, _read_history(topology), release.version)
        with reporter.stage("deploy"), announcing_failure(topology, f"The deploy of release {release.version}"):
            rebuild = None if tar else functools.partial(build, topology, reporter)
            down = deploy.deploy(topology, release, reporter.progress, rebuild, commit)
    add_note(topology.name, f"release {release.version}{of_commit(commit)}")
    announce(topology, "Deployed", f"Release {release.version} of {release.app} is active{except_on(down)}")
    return release, down


def _has_release(topology: Topology) -> bool:
    try:
        return app_release.history(topology).current is not None
    except PrimetimeError:  # a deploy is the repair of this record
        return True


def _read_history(topology: Topology) -> app_release.History:
    try:
        return app_release.history(topology)
    except PrimetimeError:  # a deploy is the repair of this record
        return app_release.History()


def _source_commit(topology: Topology) -> str:
    source = Path(deploy.declared(topology).source)
    commit = git_checkout.head(source)[:12]
    return f"{commit}+" if commit and git_checkout.is_dirty(source) else commit


def of_commit(commit: str) -> str:
    """The words after a release's version, if its commit is known."""
    changes = " with uncommitted changes" if commit.endswith("+") else ""
    return f" (commit {commit.removesuffix('+')}{changes})" if commit else ""


def roll_back(topology: Topology, wanted: str, overrides: Overrides, reporter: Reporter) -> tuple[str, list[str]]:
    """Switch to the wanted release, or else the previous one. Returns its version, and the hosts that were down."""
    with changing(topology, "app rollback", overrides), reporter.stage("rollback"):
        version, down = deploy.roll_back(topology, wanted, reporter.progress)
    add_note(topology.name, f"release {version}")
    announce(topology, "RolledBack", f"Release {version} is active again{except_on(down)}")
    return version, down


def except_on(down: list[str]) -> str:
    """The end of a sentence about the active release, if hosts were left out."""
    return f", except on {', '.join(down)}" if down else ""


def first_release(topology: Topology, reporter: Reporter) -> str:
    """Deploy the app unless it already is. Returns the active version."""
    if recorded := app_release.history(topology).current:
        return recorded.version
    release = build(topology, reporter)
    deploy.deploy(topology, release, reporter.progress, functools.partial(build, topology, reporter))
    return release.version


def build(topology: Topology, reporter: Reporter, debian: str = "") -> releases.Release:
    """Build the app's source for a release of Debian, by default that of `image`."""
    app, debian = deploy.declared(topology), debian or distributions.release(topology.image)
    source = Path(app.source)
    if source.is_file():
        return releases.read(source)
    on_hosts = (*packages([f"{ROLE}_{app.runtime}"], debian), *app.packages)
    workshop = functools.partial(nspawn_workshop.run, debian, on_hosts)
    context = Context(
        env=app.env,
        packages=app.packages,
        queue_processes=[queue.run for queue in app.queues],
        why_no_workshop=lambda: _why_no_workshop(debian),
        is_arm64=_has_arm64_hosts(topology),
    )
    return releases.build(app.name, source, app.runtime, debian, workshop, reporter.progress, app.health, context)


def _has_arm64_hosts(topology: Topology) -> bool:
    """Only EC2 states it. Other hosts are taken to be like this machine, unless that is a Mac."""
    if topology.instance_groups:
        return runs_app_only_on_arm64(topology)
    return platform.system() == "Linux" and architectures.local() == architectures.ARM64


def _why_no_workshop(debian: str) -> str:
    if debian not in images.RELEASES:
        return "there is no local image of it"
    has_image = commands.has("mmdebstrap") or images.built(debian)
    return why_no_hosts() or ("" if has_image else "mmdebstrap is not installed")


def command_in_release(
    topology: Topology, node: str | None, command: Sequence[str], options: Sequence[str] = ()
) -> list[str]:
    """The ssh command that runs `command` in the active release, on `node` or the first host that answers."""
    inventory, recorded = live(topology), app_release.history(topology)
    if recorded.current is None:
        raise UsageError(f"{topology.name} has no release yet", hint=f"run {topology.command('app', 'deploy')}")
    every, down = hosts.answering(inventory)
    if node in down:
        raise HostsDown(topology, {node: down[node]})
    process = next((host for host in every if node in (None, host.node)), None)
    if process is None:
        raise UsageError(f"{node} does not run the app", hint=f"choose from {', '.join(host.node for host in every)}")
    version = recorded.build_for(recorded.current, process.debian).version
    if recorded.is_unfinished:
        version = process.status()["version"] or version
    line = shlex.join([process.tool, process.name, "run", version, *command])
    return ssh.plain_command(process.ssh_config, process.node, line, options=options)
