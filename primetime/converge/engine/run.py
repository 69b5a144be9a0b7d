"""Follows the process that runs pyinfra, prints its progress and returns its report."""

from __future__ import annotations

import json
import time
from collections.abc import Callable, Sequence
from contextlib import nullcontext, suppress
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import IO, Any

from primetime.converge.engine import summary
from primetime.converge.engine.recording import Recording
from primetime.converge.engine.report import (
    BEGINS,
    LOWERS,
    STOPS,
    Change,
    ConvergeReport,
    Failure,
    NotTried,
    Planned,
    RoleError,
    refusal,
)
from primetime.core import notices, ssh
from primetime.core.errors import HostRefusal, NotAsDeclared, PrimetimeError, UsageError
from primetime.core.guards import interruptions
from primetime.core.guards.interruptions import Interruption
from primetime.core.hosts import host_knowledge
from primetime.core.messages.progress import Passing, Progress
from primetime.core.processes.converge_process import Runner, start_runner
from primetime.inventory import host_differences
from primetime.inventory.locator import locator_of
from primetime.inventory.records import history
from primetime.topology import Topology, absolute, handover, load
from primetime.topology.abilities import Ability

LOGINS_S = 3  # how long a silent host may delay the runner


def converge(
    topology: Topology | str,
    *,
    dry: bool = False,
    limit: Sequence[str] = (),
    here: str = "",
    plan: str = "",
    listed: bool = True,
    purge: bool = False,
    progress: Progress = lambda _: None,
    runner: Runner | None = None,
    use_cache: bool = True,
    output: Progress | None = None,
    confine_errors: bool = False,
) -> ConvergeReport:
    """Run deploy.py on the live hosts of a topology (loaded, or its name or path).

    `dry` changes nothing; `listed` asks for its plan. `limit` names hosts; empty means all. With `here`, the node on
    which this process runs, only that node is converged, without ssh. `plan` is a file from saved_plan.save; raises
    NotAsDeclared if it is out of date. The report includes failed operations. Raises PrimetimeError, with the end of
    pyinfra's log, if pyinfra itself fails. `runner` is from `start_runner`, and serves once.

    `purge` deletes the data of removed roles. A change that cannot be applied raises NotAsDeclared; a dry run that is
    not `listed` reports it among the changes.
    If the store's members change in several steps, deploy.py runs once for each.
    Without `use_cache`, nothing that this or an earlier converge has read from a host is reused.
    `output` gets the lines that roles print or log; by default `progress` does.
    With `confine_errors`, a dry run goes on after an error in a project's code, and reports it in `role_errors`.
    """
    declared = load(topology) if isinstance(topology, str) else topology
    may_refuse = listed or not dry
    request = _Request(dry, limit, here, plan, purge, use_cache, confine_errors, checks_limits=may_refuse and not here)
    refused = _refusals_of_local_hosts(declared, limit)
    if refused and may_refuse:
        raise NotAsDeclared(refusal(refused))
    with nullcontext(runner) if runner else start_runner() as started:
        recording = None if dry or here else Recording(declared, limit)
        result = _run(started, request, declared, recording, progress, output or progress)
        if not dry:
            host_knowledge.forget()  # roles write records
        if not result:
            raise _aborted_error(started, declared)
    _raise_error_of(result)
    for warning in result["warnings"]:
        notices.send(f"warning: {warning}")
    refused += map(HostRefusal._make, result["refused"])
    if refused and listed:
        raise NotAsDeclared(refusal(refused))
    report = _report_of(result, refused)
    if recording:
        history.add_changes(declared.name, summary.change_lines(report))
    if recording and not result["later_steps"]:
        recording.end(report)
    if not result["later_steps"] or report.failures:
        return report
    return _apply_later_steps(declared, request, report, result["later_steps"], progress, output)


@dataclass(frozen=True)
class _Request:
    """The options of `converge` that the runner gets."""

    dry: bool
    limit: Sequence[str]
    here: str
    plan: str
    purge: bool
    use_cache: bool
    confine_errors: bool
    checks_limits: bool

    def arguments(self, topology: Topology) -> list[str]:
        arguments = [absolute(topology.given), handover.encode(topology)]
        if self.dry:
            arguments.append("--dry")
        if self.purge:
            arguments.append("--purge")
        if self.limit:
            arguments += ["--limit", ",".join(self.limit)]
        if not self.use_cache:
            arguments.append("--no-cache")
        if self.dry and self.confine_errors:
            arguments.append("--confine-errors")
        if self.checks_limits:
            arguments.append("--check-limits")
        if self.here:
            arguments += ["--here", self.here]
        if self.plan:
            arguments += ["--plan", str(Path(self.plan).resolve())]
        return arguments


def _refusals_of_local_hosts(topology: Topology, limit: Sequence[str]) -> list[HostRefusal]:
    if not topology.can(Ability.RUN_HERE):
        return []
    return [*host_differences.unchangeable(topology, limit), *host_differences.too_small(topology, limit)]


def _confirm_lowered_limits(topology: Topology, request: _Request, hosts: list[str]) -> None:
    from primetime.inventory import lowered_limits  # imported late: slow

    lowered_limits.confirm(topology, hosts, dry=request.dry, yes=bool(request.plan))


def _run(
    runner: Runner,
    request: _Request,
    topology: Topology,
    recording: Recording | None,
    progress: Progress,
    output: Progress,
) -> dict[str, Any]:
    """Follow the runner to its end. Returns its result, which is empty if it has sent none."""
    process = runner.process
    assert process.stdin is not None and process.stdout is not None
    follow = partial(_follow, process.stdout, progress, output)
    if not request.here:
        _log_in(topology, request.limit)
    _send(process.stdin, json.dumps(request.arguments(topology)))
    message = follow()
    if LOWERS in message:
        _confirm_lowered_limits(topology, request, message[LOWERS])
        _send(process.stdin, "confirmed")
        message = follow()
    if STOPS in message:
        planned = [Interruption(f"{verb} {unit} on {host}", host, unit) for host, verb, unit in message[STOPS]]
        interruptions.announce(topology.name, planned)
        _send(process.stdin, "confirmed")
        message = follow()
    if BEGINS in message:
        interruptions.announce_first_change(topology.name)
        if recording:
            recording.begin()
        _send(process.stdin, "begin")
        message = _follow_changes(process.stdout, topology, progress, output)
    with suppress(BrokenPipeError):
        process.stdin.close()
    process.wait()
    return message


def _log_in(topology: Topology, limit: Sequence[str]) -> None:
    """Log in to the hosts while the runner imports. It uses the open logins, and so do the checks after it.

    The runner logs in to the other hosts by itself, and reports their errors.
    """
    try:
        inventory = locator_of(topology).inventory(False)
    except PrimetimeError:
        return
    started = []
    for name, access in inventory.located.items():
        if access.ssh_config and name not in inventory.down and (not limit or name in limit):
            started.append(ssh.start_login(access.ssh_config, name, is_patient=True))
    until_s = time.monotonic() + ssh.login_limit(LOGINS_S)
    for login in started:
        login.wait(until_s)


def _send(runner_input: IO[str], line: str) -> None:
    with suppress(BrokenPipeError):  # if it has ended, its log has the reason
        print(line, file=runner_input, flush=True)


def _follow_changes(lines: IO[str], topology: Topology, progress: Progress, output: Progress) -> dict[str, Any]:
    """Like `_follow`. If no report comes, as after Ctrl-C, the history gets the changes so far."""
    messages: list[dict[str, Any]] = []
    result: dict[str, Any] = {}
    try:
        result = _follow(lines, progress, output, messages.append)
    finally:
        if not result or "error" in result:
            history.add_changes(topology.name, summary.change_lines(_partial_report(messages)))
    return result


def _partial_report(messages: Sequence[dict[str, Any]]) -> ConvergeReport:
    changes = []
    new_hosts = set()
    for message in messages:
        change = Change(*message["change"])
        changes.append((change.host, change.operation))
        if message["is_new_host"]:
            new_hosts.add(change.host)
    return ConvergeReport(len(changes), len(changes), tuple(changes), (), new_hosts=tuple(new_hosts))


def _aborted_error(runner: Runner, topology: Topology) -> PrimetimeError:
    exit_code = runner.process.returncode
    return PrimetimeError(f"converge of {topology.given} was aborted (exit code {exit_code}):\n{_tail(runner.log)}")


def _raise_error_of(result: dict[str, Any]) -> None:
    if "error" in result:
        kinds: dict[int, type[PrimetimeError]] = {
            cls.exit_code: cls for cls in (PrimetimeError, UsageError, NotAsDeclared)
        }
        raise kinds[result["exit_code"]](result["error"], result.get("hint", ""))


def _report_of(result: dict[str, Any], refused: list[HostRefusal]) -> ConvergeReport:
    changes = [Change(*change) for change in result["changes"]]
    changes += [Change.in_base(host, reason) for host, reason in refused]
    return ConvergeReport(
        changed=len(changes),
        operations=result["operations"] + len(refused),
        changes=tuple((change.host, change.operation) for change in changes),
        changes_with_roles=tuple(changes),
        new_hosts=tuple(result["new_hosts"]),
        down=tuple(result["down"]),
        left=tuple(result["left"]),
        stays=tuple(result["stays"]),
        open_access=tuple(result["open_access"]),
        kept=tuple(result["kept"]),
        always_runs=tuple((host, operation) for host, operation in result["always_runs"]),
        services=tuple((host, service) for host, service in result["services"]),
        ran_before=tuple((host, service) for host, service in result["ran_before"]),
        unproved=tuple((host, service) for host, service in result["unproved"]),
        role_errors=tuple(map(RoleError._make, result["role_errors"])),
        failures=tuple(Failure(**failure) for failure in result["failures"]),
        not_tried=tuple(NotTried(**left_out) for left_out in result["not_tried"]),
        plan=tuple(Planned(**planned) for planned in result["plan"]),
    )


def _apply_later_steps(
    topology: Topology,
    request: _Request,
    first: ConvergeReport,
    steps: list[str],
    progress: Progress,
    output: Progress | None,
) -> ConvergeReport:
    """Go on with a change of the store's members. Returns the report of all its steps."""
    later = "; then ".join(steps)
    if request.dry:
        notices.send(f"warning: the dry run shows only the first step; then {later}")
        return first
    if request.plan:
        raise NotAsDeclared(f"the plan is applied, but a step remains: {later}", hint="save and apply another plan")
    rest = converge(
        topology,
        limit=request.limit,
        purge=request.purge,
        progress=progress,
        use_cache=request.use_cache,
        output=output,
    )
    return replace(
        rest,
        changed=first.changed + rest.changed,
        operations=first.operations + rest.operations,
        changes=first.changes + rest.changes,
        changes_with_roles=first.changes_with_roles + rest.changes_with_roles,
        new_hosts=first.new_hosts + rest.new_hosts,
        stays=first.stays + rest.stays,
        ran_before=first.ran_before + rest.ran_before,
        unproved=first.unproved + rest.unproved,
    )


def _follow(
    lines: IO[str], progress: Progress, output: Progress, on_change: Callable[[dict[str, Any]], None] = lambda _: None
) -> dict[str, Any]:
    """Pass on the runner's lines until it waits or ends. Returns its last other message."""
    result: dict[str, Any] = {}
    for line in lines:
        message = json.loads(line)
        if "progress" in message:
            progress(Passing(message["progress"]) if message.get("is_passing") else message["progress"])
        elif "output" in message:
            for text in message["output"].splitlines():
                output(text)
        elif "change" in message:
            on_change(message)
        else:
            result = message
            if result.keys() & {LOWERS, STOPS, BEGINS}:
                break
    return result


def _tail(log: IO[str], lines: int = 20) -> str:
    log.seek(0)
    return "\n".join(log.read().splitlines()[-lines:])
