"""Switches an app's hosts to a release without a failed request.

Each host switches by itself, and decides by itself to keep the release or to go back if it loses contact. This module
copies the release, switches one host after the other, and makes sure that all run the same release in the end.
"""

from __future__ import annotations

import math
import re
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import NoReturn

from primetime.artifacts.release import Release
from primetime.core import distributions, notices
from primetime.core.errors import NotAsDeclared, PrimetimeError, UsageError, prefixed
from primetime.core.messages.progress import Progress
from primetime.core.waiting import pause
from primetime.inventory.live import live
from primetime.inventory.records import app_release
from primetime.inventory.records.app_release import History
from primetime.topology import Topology, inventory_groups
from primetime.topology.app import ROLE
from primetime.workflows.app.hosts import Process, map_processes, processes

POLL_S = 1.0
FIREWALL = "the firewall drops undeclared ones, so write reaches: [HOST:PORT] under app, and converge"
# A health request that is taken and never answered counts, and so does a process that is stuck before it listens.
_TIMED_OUT = re.compile(r"timed?[ -]?out|did not answer in time: GET \S+ answers nothing", re.IGNORECASE)
Builds = Mapping[str, Release]  # of one source, by the release of Debian


@dataclass
class Switch:
    """A change of all `targets` to `builds`. A step that fails restores the hosts and the record as of `before`."""

    topology: Topology
    targets: Sequence[Process]
    builds: Builds
    before: History
    progress: Progress
    restores: bool = False  # with the variables that last worked, instead of the declared ones
    _switched: list[Process] = field(default_factory=list)

    def upload(self) -> None:
        one_per_host = {process.node: process for process in self.targets}
        map_processes(self._upload_to, one_per_host.values())

    def take(self) -> None:
        """Switch one host after the other."""
        for process in self.targets:
            try:
                self._take_on(process)
            except PrimetimeError as error:
                self.undo(with_firewall_hint(error))

    def watch(self) -> None:
        """Watch all hosts. If one host goes back, all go back."""
        if trouble := self._wait_for_watch():
            self.undo(trouble)

    def include_new_members(self) -> None:
        """Once the record names the release, switch the hosts that have joined until then, and watch all."""
        for process in self._new_members():
            check_builds(self.topology, [process], list(self.builds.values()))
            self._upload_to(process)
            try:
                self._take_on(process)
            except PrimetimeError as error:
                self.undo(with_firewall_hint(error))
        self.watch()

    def undo(self, why: PrimetimeError | str) -> NoReturn:
        """Switch back, and raise NotAsDeclared."""
        previous, restored = self.before.current, self.before
        for process in self._switched if previous else ():
            try:
                process.run_slots("take", self._previous_version(process), say=self.progress, restores=True)
            except PrimetimeError as error:  # the other hosts must still go back
                notices.send(f"warning: not switched back: {error}")
                restored = replace(restored, deploying=tuple(build.version for build in self.builds.values()))
        app_release.record(self.topology, restored)
        if restored.is_unfinished:
            outcome = f"the hosts may still differ, see {self.topology.command('app', 'status')}"
        else:
            outcome = f"{previous.version} still serves" if previous else "there is no previous release"
        raise NotAsDeclared(prefixed(f"{self.topology.name}: {outcome}. ", why)) from None

    def _previous_version(self, process: Process) -> str:
        assert self.before.current
        return self.before.build_for(self.before.current, process.debian).version

    def _upload_to(self, process: Process) -> None:
        release = self.builds[process.debian]
        self.progress(f"{process.node}: copying release {release.version}")
        process.run_slots("receive", release.version, release.sha256, tar=release.tar)

    def _take_on(self, process: Process) -> None:
        process.run_slots("take", self.builds[process.debian].version, say=self.progress, restores=self.restores)
        self._switched.append(process)

    def _new_members(self) -> list[Process]:
        """Members of scaling groups that joined during the deploy and still run the previous release.

        A member that is still being configured reads the record again before it is verified, so it needs no help.
        """
        joined = []
        known = {process.node for process in self.targets}
        for process in processes(live(self.topology)) if self.topology.scaling_groups else []:
            if process.node in known:
                continue
            try:
                process.status()
            except PrimetimeError:
                self.progress(f"{process.node} is still being configured and installs the release by itself")
                continue
            joined.append(process)
        return joined

    def _wait_for_watch(self) -> str:
        """Wait until no host keeps the previous release on standby. Returns the reason if a host went back to it."""
        reported = ""
        while True:
            states = map_processes(Process.status, self._switched)
            for process, status in zip(self._switched, states, strict=True):
                version = self.builds[process.debian].version
                has_gone_back = status["version"] != version and not status["watched_until"]
                if has_gone_back or (process.is_plain and status["trouble"]):
                    trouble = status["trouble"] or {"why": f"{status['version']} serves", "said": "no reason given"}
                    return f"{process.node}: switched back from release {version}: {trouble['why']}: {trouble['said']}"
            until = [status["watched_until"] for status in states if status["watched_until"]]
            if not until:
                return ""
            tens = max(1, math.ceil((max(until) - time.time()) / 10))
            message = f"{version} serves; the previous release stays on standby for {10 * tens} s more"
            if message != reported:
                reported = message
                self.progress(message)
            pause(POLL_S)


def check_builds(topology: Topology, targets: Sequence[Process], builds: Sequence[Release]) -> Builds:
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


def with_firewall_hint(error: PrimetimeError, *output: str) -> PrimetimeError:
    """The firewall drops connections, so the app sees only a time-out."""
    is_of_ssh = ": cannot connect: " in error.message.partition("\n")[0]
    if is_of_ssh or not _TIMED_OUT.search("\n".join([error.message, *output])):
        return error
    return PrimetimeError(f"{error.message}\nIf the app waited for a connection", hint=FIREWALL)
