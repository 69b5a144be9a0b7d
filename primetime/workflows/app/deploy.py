"""Deploys a release to all hosts of an app, or returns to an earlier one.

The record says what a command has begun before any host switches, and names a new release only after its watch. So
after an interruption, the same command completes the rest, and a rollback or a new host gets the last good release.
"""

from __future__ import annotations

import signal
import threading
from collections.abc import Callable, Sequence
from dataclasses import replace
from datetime import UTC, datetime

from primetime.artifacts import release as releases
from primetime.artifacts.release import Release
from primetime.artifacts.release.procfile import MIGRATION
from primetime.core import distributions, notices
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.messages.progress import Progress
from primetime.core.paths import page
from primetime.inventory.group_architectures import check_release
from primetime.inventory.host_releases import observed
from primetime.inventory.live import live
from primetime.inventory.records import app_release
from primetime.inventory.records.app_release import Deployed, History, has_given_up
from primetime.topology import Topology
from primetime.topology.app import App
from primetime.workflows.app import differences, hosts
from primetime.workflows.app.hosts import Process, State, ToolFailed, answering
from primetime.workflows.app.switch import FIREWALL, Switch, check_builds, with_firewall_hint
from primetime.workflows.app.visit import visit

SLOW_MIGRATION_S = 30.0
_SIGNALLED = 128  # a shell adds this to the number of the signal that has ended a program


def declared(topology: Topology) -> App:
    """The topology's app. UsageError if it has none."""
    if topology.app is None:
        raise UsageError(f"{topology.name} has no app", hint=f"declare it under app: ({page('develop/apps.md')})")
    return topology.app


def migrate_again(topology: Topology, progress: Progress) -> None:
    """Run the `release` process of the active release, if there is one, after the app's data was deleted."""
    recorded = app_release.history(topology)
    if recorded.current:
        targets, _ = answering(live(topology))
        build = recorded.build_for(recorded.current, targets[0].debian)
        _migrate(targets[0], releases.read(app_release.tar(topology, build)), progress)


def _migrate(process: Process, release: Release, progress: Progress) -> None:
    if MIGRATION in release.processes:
        progress(f"{process.node}: running the release's `{MIGRATION}` process")
        output = list[str]()

        def say(line: str) -> None:
            output.append(line)
            progress(line)

        slow = threading.Timer(
            SLOW_MIGRATION_S, progress, [f"{process.node}: still running. If it waits for a connection: {FIREWALL}"]
        )
        slow.start()
        try:
            process.run_slots("run", release.version, f"../run/{MIGRATION}", say=say)
        except ToolFailed as failed:
            problem = f"{process.node}: the release's `{MIGRATION}` process {_describe_end(failed.remote_code)}"
            error = PrimetimeError(f"{problem}:\n{failed.said}" if failed.said else problem)
            raise with_firewall_hint(error, *output) from None
        finally:
            slow.cancel()


def _describe_end(code: int) -> str:
    if code - _SIGNALLED == signal.SIGKILL:
        return f"was killed (exit code {code}), as happens when the host runs out of memory"
    return f"failed with exit code {code}"


def deploy(
    topology: Topology,
    release: Release,
    progress: Progress,
    rebuild: Callable[[str], Release] | None = None,
    commit: str = "",
) -> list[str]:
    """Copy a release to all hosts that answer, and switch to it. Returns the other hosts.

    `rebuild` builds the same source for hosts with another release of Debian. `commit` is that of the source.
    PrimetimeError if it fails: then the previous release serves.
    """
    app = declared(topology)
    _check_release(topology, release)
    targets, down = answering(live(topology))
    _check_processes(targets, release)
    running = {target.debian for target in targets} | _debian_releases_of(topology, list(down))
    other_debians = sorted(running.intersection(distributions.DISTRIBUTIONS) - {release.debian})
    rebuilt = list(map(rebuild, other_debians)) if rebuild else []
    builds = check_builds(topology, targets, [release, *rebuilt])
    before = observed_history(topology, targets, hosts.status(targets))
    switch = Switch(topology, targets, builds, before, progress)
    for problem in differences.find(topology, app, release, targets):
        notices.send(f"warning: {problem}")
    for build in builds.values():
        app_release.store_release(topology, build)
    switch.upload()
    _migrate(targets[0], builds[targets[0].debian], progress)
    now = datetime.now(UTC).isoformat(timespec="seconds")
    deployed = {debian: Deployed(build.version, build.sha256, now) for debian, build in builds.items()}
    main_build = deployed.pop(release.debian)
    after = before.then(main_build, deployed, commit)
    app_release.record(topology, replace(before, deploying=tuple(build.version for build in builds.values())))
    switch.take()
    answer = visit(live(topology), app.visit) if app.visit else None
    if answer and answer.status and not answer.is_good:
        switch.undo(f"With release {release.version}, {answer}")
    switch.watch()
    app_release.record(topology, after)
    switch.include_new_members()
    app_release.record(topology, after.pruned())
    return list(down)


def observed_history(topology: Topology, targets: Sequence[Process], states: Sequence[State]) -> History:
    """The record. If a host has left its release while no command was watching, a rollback has thereby begun."""
    recorded = app_release.history(topology)
    earlier = recorded.rollback_target()
    if recorded.is_unfinished or not (recorded.current and earlier):
        return recorded
    for process, state in zip(targets, states, strict=True):
        if has_given_up(state, recorded.build_for(recorded.current, process.debian).version):
            return recorded.back_to(earlier)
    return recorded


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
    targets, down = answering(live(topology))
    recorded = observed_history(topology, targets, hosts.status(targets))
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
    _check_release(topology, stored[0])
    _check_processes([each for each in targets if not each.is_plain], stored[0])  # a plain one idles without its line
    switch = Switch(topology, targets, check_builds(topology, targets, stored), recorded, progress, restores=True)
    switch.upload()
    app_release.record(topology, recorded.back_to(wanted))
    switch.take()
    switch.include_new_members()
    app_release.record(topology, replace(recorded.back_to(wanted), is_rolling_back=False))
    if recorded.deploying and wanted == recorded.current:
        notices.send(
            f"this has undone the interrupted deploy of {recorded.deploying[0]}: roll back again to go further"
        )
    return wanted.version, list(down)


def _check_release(topology: Topology, release: Release) -> None:
    """UsageError if the release does not fit the topology."""
    app = declared(topology)
    if release.app != app.name:
        raise UsageError(f"{release.tar} is a release of {release.app}, but {topology.name} runs {app.name}")
    if release.runtime != app.runtime:
        raise UsageError(
            f"{release.tar} was built for {release.runtime}, but the hosts of {topology.name} run {app.runtime}",
            hint="build it again",
        )
    check_release(topology, release)


def _check_processes(targets: Sequence[Process], release: Release) -> None:
    for process in targets:
        if process.name not in release.processes:
            raise UsageError(
                f"{process.node} runs the process {process.name}, which the Procfile of {release.app} lacks",
                hint="add it there",
            )
