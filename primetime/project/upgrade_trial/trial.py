"""The steps of an upgrade's trial. The change is applied with the public commands, as a pipeline applies it."""

import os
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass, field, replace
from functools import partial
from typing import ClassVar

import yaml

from primetime.converge.removal.refusals import REPLICATED, holds_only_copy
from primetime.core import waiting
from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.core.plurals import plural
from primetime.core.records.steps import ERROR, FAILED, OK, SKIPPED, RecordedStep, StepResult, run_step
from primetime.data.storage.hbase import Hbase
from primetime.drivers.nspawn import leftovers
from primetime.drivers.nspawn.state import Network
from primetime.project.role_matrix import evidence, matrix, steps
from primetime.project.role_matrix.hosts import host_of, own_roles
from primetime.project.role_matrix.steps import Cluster, Suite, run_command
from primetime.project.upgrade_trial import addresses, services
from primetime.project.upgrade_trial.change import Change
from primetime.project.upgrade_trial.local_copy import SHOW, Copy
from primetime.shows.rehearsal.steady_phones import SteadyPhones
from primetime.topology import inventory_groups
from primetime.topology.secrets.keys import Key
from primetime.topology.secrets.store import Store

STEPS = ("create", "change", "accepting", "storing", "idempotence", "verify", "destroy")
BATCH = 25  # up to 500 events a second
FIRST_S = 600.0  # for the first event, in a cluster that has just started
SHOWN_IDS = 10
HOME = "PRIMETIME_HOME"


@dataclass(frozen=True)
class Limits:
    """The longest waits of an event that pass, in seconds."""

    accepted_within: float = 60.0
    stored_within: float = 600.0


@dataclass
class Findings:
    """The results of a trial. None is a value that was not measured."""

    steps: list[RecordedStep] = field(default_factory=list)
    changes: list[dict[str, str]] = field(default_factory=list)  # as in the result of `converge`
    actions: list[services.Action] = field(default_factory=list)
    acknowledged: int | None = None
    failed_attempts: int | None = None  # of a request, at all addresses
    accepting_pause_s: float | None = None
    storing_pause_s: float | None = None
    missing: list[str] | None = None
    purged: list[str] = field(default_factory=list)  # such as "warehouse on db-1"
    kept: bool = False
    checks: tuple[Suite, ...] = ()  # of the step verify


@dataclass(frozen=True)
class Hosts(Cluster):
    """The hosts of a trial."""

    longest_s: ClassVar[int] = 3600  # the first `up` on a machine builds images and jars
    prefix: str

    @property
    def network(self) -> str:
        return matrix.trial_network(self.prefix)


@dataclass
class Trial:
    hosts: Hosts
    change: Change
    limits: Limits
    progress: Progress
    found: Findings = field(default_factory=Findings)

    def run(self, keep: bool) -> Findings:
        """Run all steps, then destroy the hosts, also after Ctrl-C, unless a step failed and `keep` is set."""
        findings = self.found
        self.hosts.folder.mkdir(parents=True, mode=0o700)
        try:
            with _home(self.hosts):
                if self._step("create", self._create) and self._change_while_phones_send():
                    self._step("idempotence", partial(steps.converge_again, self.hosts))
                    self._step("verify", partial(steps.verify, self.hosts))
                    findings.checks = steps.checks_of(self.hosts)
            findings.kept = keep and any(step.has_problem for step in findings.steps)
        finally:
            if findings.kept:
                self.hosts.kept_mark.touch()
            else:
                self._step("destroy", self._destroy)
        done = {step.name: step for step in findings.steps}
        findings.steps = [done.get(name, RecordedStep(name, SKIPPED)) for name in STEPS]
        return findings

    def _step(self, name: str, action: Callable[[], StepResult]) -> bool:
        self.progress(name)
        step = run_step(name, action)
        journals = evidence.read_journals(self.hosts) if step.has_problem and name != "destroy" else ()
        failed_checks = steps.describe_failed_checks(steps.checks_of(self.hosts)) if name == "verify" else ()
        self.found.steps.append(replace(step, evidence=(*failed_checks, *journals)))
        return step.verdict == OK

    def _declare(self, copy: Copy) -> None:
        """Write the topology, and the example values of the secrets that its own roles cannot generate."""
        self.hosts.file.write_text(yaml.safe_dump(copy.data, sort_keys=False))
        roles = {role.partition("/")[0] for group in copy.data["groups"].values() for role in group["roles"]}
        examples: dict[str, str] = {}
        for role in roles.intersection(own_roles()):
            examples |= host_of(role).secrets
        if examples:
            key = Key(self.hosts.home / "keys" / f"{self.hosts.network}.key")
            Store(self.hosts.home / "secrets" / f"{self.hosts.network}.secrets", key).set(examples, replace=False)

    def _create(self) -> StepResult:
        before = self.change.before
        self._declare(before)
        commands = [("up", "--yes"), ("converge", "--json"), *([("app", "deploy")] if "app" in before.data else [])]
        if self.change.earlier.command != steps.THIS:  # the messages of a first start would hide an error of `up`
            commands.insert(0, ("up", "--help"))
        for command in commands:
            self.progress(f"create: {command[0]}")
            done = run_command(self.hosts, *command, by=self.change.earlier)
            if done.returncode:
                return ERROR, steps.failures(done)
        return OK, ()

    def _change_while_phones_send(self) -> bool:
        """Returns whether the change was applied."""
        before = self.change.before
        both = (self.change.after, before)
        if not before.hosts("collector"):
            self.found.steps += [
                RecordedStep(name, SKIPPED, said=("the topology has no collector",)) for name in STEPS[2:4]
            ]
            return self._step("change", self._apply)
        hbase = partial(addresses.hbase, both) if before.hosts("shipper") and before.hosts(addresses.GATEWAY) else None
        versions = [before]  # until the change begins, the other one's ports may belong to other services
        with SteadyPhones(SHOW, partial(addresses.entrances, versions), hbase, BATCH) as phones:
            if not phones.wait_until_accepted(FIRST_S) or (hbase and not phones.wait_until_stored(FIRST_S)):
                problem = "stores no event" if phones.acknowledged else f"accepts no event: {phones.problem}"
                self.found.steps.append(
                    RecordedStep("change", ERROR, said=(f"before the change, the cluster {problem}",))
                )
                return False
            began = time.monotonic()
            versions.append(self.change.after)
            is_applied = self._step("change", self._apply)
            if is_applied:  # the earlier version's addresses must not hide that the new ones fail
                del versions[0]
                phones.look_up_entrances()
            self._step("accepting", partial(judge_accepting, phones, began, self.limits, self.found))
            self._step("storing", partial(judge_storing, phones, began, self.limits, self.found, hbase))
        return is_applied

    def _apply(self) -> StepResult:
        was_running = services.running(self.hosts.network)
        self._declare(self.change.after)
        failure = next((done for done in self._commands() if done.returncode), None)
        self.found.actions = services.compare(was_running, services.running(self.hosts.network))
        if failure:
            return (FAILED if failure.returncode == 3 else ERROR), steps.failures(failure)
        return OK, [plural(len(self.found.changes), "change"), *map(str, self.found.actions)]

    def _commands(self) -> Iterator[subprocess.CompletedProcess[str]]:
        """Runs the commands of docs/run/change.md, until the caller stops at one that has failed."""
        before = self.change.before
        after = self.change.after
        gone = [host for host in before.hosts() if host not in after.hosts()]
        sizes = {name: group["memory_mb"] for name, group in before.data["groups"].items()}
        shrinks = any(group["memory_mb"] < sizes.get(name, 0) for name, group in after.data["groups"].items())
        first = self._command("up", "--yes")
        is_deferred = first.returncode == 3 and bool(gone or shrinks)  # `up` has to come last, then
        if not is_deferred:
            yield first
        if gone:
            self.found.purged = purged(before, after)
            yield self._command("down", "--node", ",".join(gone), "--purge")
        converged = self._command("converge", "--json", "--yes")
        self.found.changes = steps.result_of(converged).get("changes", [])
        yield converged
        if is_deferred:
            yield self._command("up", "--yes")
        if "app" in after.data:
            yield self._command("app", "deploy")

    def _command(self, *words: str) -> subprocess.CompletedProcess[str]:
        self.progress(f"change: {words[0]}")
        return run_command(self.hosts, *words, "--during-show")  # the copy has no viewers

    def _destroy(self) -> StepResult:
        self.hosts.file.write_text(yaml.safe_dump(self.change.after.data))  # the earlier one may be invalid now
        result = steps.destroy(self.hosts) if Network(self.hosts.network).records() else (OK, ())
        leftovers.sweep(self.hosts.network)
        return result


def purged(before: Copy, after: Copy) -> list[str]:
    """The roles whose only data is deleted with the hosts that the change removes."""
    losses = []
    for role in dict.fromkeys(role for group in before.data["groups"].values() for role in group["roles"]):
        with_data = set(filter(holds_only_copy, inventory_groups([role])))
        gone = [host for host in before.hosts(role) if host not in after.hosts()]
        has_replica = with_data.issubset(REPLICATED) and gone != before.hosts(role)
        if with_data and gone and not has_replica:
            losses.append(f"{role} on {', '.join(gone)}")
    return losses


def judge_accepting(phones: SteadyPhones, began: float, limits: Limits, findings: Findings) -> StepResult:
    """Wait for an acknowledgement after the change, and stop the phones."""
    has_resumed = phones.wait_until_accepted(limits.accepted_within)
    phones.stop_sending()
    pause = phones.accepting_pause(began)
    findings.acknowledged = len(phones.acknowledged) * phones.batch
    findings.accepting_pause_s = round(pause.seconds, 2)
    findings.failed_attempts = sum(
        sent.failed_attempts for sent in phones.sent if (sent.acknowledged_at or began) >= began
    )
    messages = [f"longest pause {pause.seconds:.2f} s, {plural(findings.failed_attempts, 'failed attempt')}"]
    if not has_resumed:
        return FAILED, [f"no event is accepted after the change: {phones.problem}", *messages]
    if pause.seconds > limits.accepted_within:
        return FAILED, [f"{messages[0]}: more than {limits.accepted_within:g} s"]
    return OK, messages


def judge_storing(
    phones: SteadyPhones, began: float, limits: Limits, findings: Findings, hbase: Callable[[], Hbase] | None
) -> StepResult:
    """Wait until HBase has all acknowledged events. Raises PrimetimeError if it cannot be read at the end."""
    if not hbase:
        return SKIPPED, ["the topology has no shipper or no HBase, so losses cannot be found"]
    until = time.monotonic() + limits.stored_within
    phones.wait_until_stored(limits.stored_within)
    while True:
        is_last = time.monotonic() > until
        try:
            with closing(hbase()) as client:
                missing = phones.missing(client)
            if is_last or not missing:
                break
        except PrimetimeError:
            if is_last:
                raise
        waiting.pause(1)
    pause = phones.storing_pause(began)
    findings.missing = missing
    findings.storing_pause_s = round(pause.seconds, 2)
    message = f"longest pause {pause.seconds:.2f} s"
    counted = f"{len(missing):,} of {findings.acknowledged:,} acknowledged events are missing"
    if missing:
        return FAILED, [f"{counted}: {', '.join(missing[:SHOWN_IDS])}{', ...' if missing[SHOWN_IDS:] else ''}", message]
    if pause.seconds > limits.stored_within:
        return FAILED, [f"{message}: more than {limits.stored_within:g} s", counted]
    return OK, [message, counted]


@contextmanager
def _home(hosts: Hosts) -> Iterator[None]:
    """Give this process the trial's certificate authority and secrets, for the phones."""
    before = os.environ.get(HOME)
    os.environ[HOME] = str(hosts.home)
    try:
        yield
    finally:
        del os.environ[HOME]
        os.environ.update({HOME: before} if before else {})
