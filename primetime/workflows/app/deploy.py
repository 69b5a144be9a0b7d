"""Deploys a release to all hosts of an app without a failed request.

Each host switches by itself, and decides by itself to keep the release or to go back if it loses contact. This module
copies the release, switches one host after the other, and makes sure that all run the same release in the end. If a
deploy is interrupted, run it again: it completes the rest.
"""

from __future__ import annotations

import math
import re
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from typing import Any

from primetime.artifacts import release as releases
from primetime.artifacts.release import Release
from primetime.core import distributions
from primetime.core.errors import NotAsDeclared, PrimetimeError, UsageError, prefixed
from primetime.core.progress import Progress
from primetime.core.waiting import pause
from primetime.inventory import app_release
from primetime.inventory.app_release import Deployed, History
from primetime.inventory.host_releases import observed
from primetime.inventory.live import live
from primetime.machines.ec2.architectures import check_release
from primetime.topology import Topology, inventory_groups
from primetime.topology.app import ROLE, App
from primetime.workflows.app.hosts import Process, answering, map_processes, processes

POLL_S = 1.0
SLOW_MIGRATION_S = 30.0
FIREWALL = "the firewall drops undeclared ones, so write reaches: [HOST:PORT] under app, and converge"
_TIMED_OUT = re.compile(r"timed?[ -]?out|did not answer in time", re.IGNORECASE)
MIGRATION_PROCESS = "release"  # the process in the Procfile that runs once, before a release gets traffic
Builds = Mapping[str, Release]  # of one source, by the release of Debian


def declared(topology: Topology) -> App:
    """The topology's app. UsageError if it has none."""
    if topology.app is None:
        raise UsageError(f"{topology.name} has no app", hint="declare it under app: (see docs/develop/apps.md)")
    return topology.app


def migrate_again(topology: Topology, progress: Progress) -> None:
    """Run the `release` process of the active release, if there is one, after the app's data was deleted."""
    recorded = app_release.history(topology)
    if recorded.current:
        targets, _ = answering(live(topology))
        build = recorded.build_for(recorded.current, targets[0].debian)
        _migrate(targets[0], releases.read(app_release.tar(topology, build)), progress)


def _migrate(process: Process, release: Release, progress: Progress) -> None:
    if MIGRATION_PROCESS in release.processes:
        progress(f"{process.node}: running the release's `{MIGRATION_PROCESS}` process")
        output = list[str]()

        def say(line: str) -> None:
            output.append(line)
            progress(line)

        slow = threading.Timer(
            SLOW_MIGRATION_S, progress, [f"{process.node}: still running. If it waits for a connection: {FIREWALL}"]
        )
        slow.start()
        try:
            process.run_slots("run", release.version, f"../run/{MIGRATION_PROCESS}", say=say)
        except PrimetimeError as error:
            raise _with_firewall_hint(error, *output) from None
        finally:
            slow.cancel()


def _with_firewall_hint(error: PrimetimeError, *output: str) -> PrimetimeError:
    """The firewall drops connections, so the app sees only a time-out."""
    is_of_ssh = ": cannot connect: " in error.message.partition("\n")[0]
    if is_of_ssh or not _TIMED_OUT.search("\n".join([error.message, *output])):
        return error
    return PrimetimeError(f"{error.message}\nIf the app waited for a connection", hint=FIREWALL)


def deploy(
    topology: Topology, release: Release, progress: Progress, rebuild: Callable[[str], Release] | None = None
) -> list[str]:
    """Copy a release to all hosts that answer, and switch to it. Returns the other hosts.

    `rebuild` builds the same source for hosts with another release of Debian.
    PrimetimeError if it fails: then the previous release serves.
    """
    targets, down = _check_targets(topology, release)
    running = {target.debian for target in targets} | _debian_releases_of(topology, down)
    other_debians = sorted(running.intersection(distributions.DISTRIBUTIONS) - {release.debian})
    rebuilt = list(map(rebuild, other_debians)) if rebuild else []
    builds = _check_builds(topology, targets, [release, *rebuilt])
    for build in builds.values():
        app_release.store_release(topology, build)
    map_processes(lambda target: _upload(target, builds[target.debian], progress), _one_per_host(targets))
    _migrate(targets[0], builds[targets[0].debian], progress)
    now = datetime.now(UTC).isoformat(timespec="seconds")
    deployed = {debian: Deployed(build.version, build.sha256, now) for debian, build in builds.items()}
    main_build = deployed.pop(release.debian)
    history = app_release.history(topology).then(main_build, deployed)
    _switch(topology, targets, builds, history, progress)
    return down


def _debian_releases_of(topology: Topology, down: list[str]) -> set[str]:
    """A host in maintenance gets its build later."""
    if not down:
        return set()
    located = observed(live(topology), down).located
    return {located[name].release for name in down if name in located}


def roll_back(topology: Topology, version: str, progress: Progress) -> tuple[str, list[str]]:
    """Switch back to an earlier release, or complete a rollback; returns its version, and the hosts left out.

    Effects of the later release's `release` process (migrations, for example) remain.
    """
    recorded = app_release.history(topology)
    wanted = recorded.rollback_target(version)
    if wanted is None and not recorded.before:
        raise UsageError(
            f"{topology.name} has no earlier release to go back to",
            hint=f"deploy one with {topology.command('app', 'deploy')}",
        )
    if wanted is None and not version:
        raise UsageError(
            f"{topology.name} has only earlier releases that were rolled back: {', '.join(recorded.withdrawn)}",
            hint=f"to return to one, name it: {topology.command('app', 'rollback', recorded.withdrawn[0])}",
        )
    if wanted is None:
        versions = ", ".join(target.version for target in recorded.before)
        raise UsageError(f"{topology.name} has no earlier release {version}", hint=f"choose one of {versions}")
    stored = [releases.read(app_release.tar(topology, build)) for build in recorded.with_builds(wanted)]
    targets, down = _check_targets(topology, stored[0])
    builds = _check_builds(topology, targets, stored)
    map_processes(lambda target: _upload(target, builds[target.debian], progress), _one_per_host(targets))
    _switch(topology, targets, builds, recorded.back_to(wanted), progress)
    app_release.record(topology, replace(recorded.back_to(wanted), is_rolling_back=False))
    return wanted.version, down


def _check_targets(topology: Topology, release: Release) -> tuple[list[Process], list[str]]:
    """The processes that are to run the release, and the hosts that are down. UsageError if it does not fit."""
    app = declared(topology)
    inventory = live(topology)
    if release.app != app.name:
        raise UsageError(f"{release.tar} is a release of {release.app}, but {topology.name} runs {app.name}")
    if release.runtime != app.runtime:
        raise UsageError(
            f"{release.tar} was built for {release.runtime}, but the hosts of {topology.name} run {app.runtime}",
            hint="build it again",
        )
    check_release(topology, release)
    targets, down = answering(inventory)
    for process in targets:
        if process.name not in release.processes:
            raise UsageError(
                f"{process.node} runs the process {process.name}, which the Procfile of {app.name} lacks",
                hint="add it there",
            )
    return targets, list(down)


def _check_builds(topology: Topology, targets: Sequence[Process], builds: Sequence[Release]) -> Builds:
    """UsageError if none of the builds fits a host, or the next member of a scaling group."""
    by_debian = {build.debian: build for build in builds}
    needs = {target.node: target.debian for target in targets}
    for group in topology.scaling_groups:
        if ROLE in inventory_groups(list(group.roles)):
            needs[f"a new member of {group.name}"] = distributions.release(topology.image)
    for host, debian in needs.items():
        if debian not in by_debian:
            raise UsageError(
                f"{builds[0].tar} was built for {' and '.join(by_debian)}, but {host} runs {debian}",
                hint=f"deploy its source folder with {topology.command('app', 'deploy')}, which builds for each host",
            )
    return by_debian


def _one_per_host(targets: Sequence[Process]) -> list[Process]:
    return list({process.node: process for process in targets}.values())


def _upload(process: Process, release: Release, progress: Progress) -> None:
    progress(f"{process.node}: copying release {release.version}")
    process.run_slots("receive", release.version, release.sha256, tar=release.tar)


def _switch(
    topology: Topology, targets: Sequence[Process], builds: Builds, wanted: History, progress: Progress
) -> None:
    """Switch one host after the other, then watch all of them. If one host goes back, all go back."""
    before = app_release.history(topology)
    done = list[Process]()
    for process in targets:
        try:
            process.run_slots("take", builds[process.debian].version, say=progress)
        except PrimetimeError as error:
            _switch_back(done, before, progress)
            raise _deploy_error(topology, before, _with_firewall_hint(error)) from None
        done.append(process)
    app_release.record(topology, wanted)
    for process in _new_members(topology, targets, progress):
        _check_builds(topology, [process], list(builds.values()))
        _upload(process, builds[process.debian], progress)
        process.run_slots("take", builds[process.debian].version, say=progress)
        done.append(process)
    if trouble := _watch_release(done, builds, progress):
        _switch_back(done, before, progress)
        app_release.record(topology, before)
        raise _deploy_error(topology, before, trouble)


def _new_members(topology: Topology, targets: Sequence[Process], progress: Progress) -> list[Process]:
    """Members of scaling groups that joined during the deploy and still run the previous release.

    A member that is still being configured reads the record again before it is verified, so it needs no help.
    """
    joined = []
    known = {process.node for process in targets}
    for process in processes(live(topology)) if topology.scaling_groups else []:
        if process.node in known:
            continue
        try:
            process.status()
        except PrimetimeError:
            progress(f"{process.node} is still being configured and installs the release by itself")
            continue
        joined.append(process)
    return joined


def _watch_release(targets: Sequence[Process], builds: Builds, progress: Progress) -> str:
    """Wait until no host keeps the previous release on standby. Returns the reason if a host went back to it."""
    reported = ""
    while True:
        states = map_processes(Process.status, targets)
        for process, status in zip(targets, states, strict=True):
            version = builds[process.debian].version
            if status["version"] != version and not status["watched_until"]:
                trouble = status["trouble"] or {"why": f"{status['version']} serves", "said": "no reason given"}
                return f"{process.node}: switched back from release {version}: {trouble['why']}: {trouble['said']}"
        until = [status["watched_until"] for status in states if status["watched_until"]]
        if not until:
            return ""
        tens = max(0, math.ceil((max(until) - time.time()) / 10))
        message = f"{version} serves; the previous release stays on standby for {10 * tens} s more"
        if message != reported:
            reported = message
            progress(message)
        pause(POLL_S)


def _switch_back(done: Sequence[Process], before: History, progress: Progress) -> None:
    if before.current:
        for process in done:
            process.run_slots("take", before.build_for(before.current, process.debian).version, say=progress)


def _deploy_error(topology: Topology, before: History, why: PrimetimeError | str) -> PrimetimeError:
    serves = f"{before.current.version} still serves" if before.current else "there is no previous release"
    return NotAsDeclared(prefixed(f"{topology.name}: {serves}. ", why))


def status(targets: Sequence[Process]) -> list[dict[str, Any]]:
    """The state of every process: `node`, `process`, and the fields of Process.status."""
    states = map_processes(Process.status, targets)
    return [
        {"node": process.node, "process": process.name, **state} for process, state in zip(targets, states, strict=True)
    ]
