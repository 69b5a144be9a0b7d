"""Chooses where a job runs: on the first host that can, or else on the control machine."""

from __future__ import annotations

import inspect
import shlex
from collections.abc import Callable, Container, Mapping, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from typing import Any, get_type_hints

from primetime.core import notices, program, version, waiting
from primetime.core.messages.progress import SILENT
from primetime.core.processes import job_calls
from primetime.inventory.clients.answering import answering, using
from primetime.inventory.model import HostsDown, Inventory
from primetime.jobs import arguments, messages, relay
from primetime.jobs.follower import ConnectionLost, Follower, JobGone, OtherVersion
from primetime.jobs.host_inventory import HostInventory, UnfitHost
from primetime.jobs.messages import Answer, Failure, Outcome, Request
from primetime.rolespec.settings import value
from primetime.topology.job_hosts import GROUP, memory_mb


@dataclass(frozen=True)
class Job:
    """A call of a function, with the options of `beside_data`."""

    function: Callable[..., Any]
    given: Mapping[str, Any]  # its arguments by name
    groups: Sequence[str]
    stops_alone: bool
    lease_s: float

    @property
    def inventory(self) -> Inventory:
        inventory: Inventory = self.given["inventory"]
        return inventory


def run(job: Job) -> Any:
    token = job_calls.lost_runs.set(())
    try:
        return _run_anywhere(job)
    finally:
        job_calls.lost_runs.reset(token)


def _run_anywhere(job: Job) -> Any:
    try:
        return _run_on_hosts(job)
    except UnfitHost as error:
        notices.send(f"warning: the data travels through this machine, which takes longer: {error}")
    except arguments.LocalPlace:
        pass
    return job.function(**job.given)


def _run_on_hosts(job: Job) -> Any:
    """Raises UnfitHost with the reason of each host."""
    inventory = job.inventory
    reporter = job.given.get("reporter", SILENT)
    progress = job.given.get("progress", reporter.progress)
    reasons: dict[str, str] = {}
    with ExitStack() as stages:
        follower = Follower(inventory, _request_for(job), reporter, progress, stages)
        while node := _next_host(inventory, tried=reasons):
            try:
                outcome = _follow_to_end(follower, inventory, node)
            except OtherVersion as error:
                reasons[node] = _describe_versions(inventory, str(error))
                continue
            except ConnectionLost as error:
                reasons[node] = "the job was lost"
                _note_loss(node, error)
                if job.lease_s:
                    notices.send(f"waiting {job.lease_s:g} s, until the lease of the lost job has ended")
                    waiting.pause(job.lease_s)
                continue
            if isinstance(outcome, Answer):
                return messages.decode(outcome.result, get_type_hints(job.function)["return"])
            if isinstance(outcome, Failure):
                raise outcome.to_error()
            reasons[node] = outcome.reason
        raise UnfitHost(_join_reasons(reasons) or "no host for jobs answers")


def _describe_versions(inventory: Inventory, of_host: str) -> str:
    return (
        f"another version of primetime, {of_host.removeprefix('primetime ') or 'which it does not name'}, "
        f"while this is {version.text().removeprefix('primetime ')}: use the host's version, or if yours is newer, "
        f"run {inventory.topology.command('converge')} when no show is on air"
    )


def _note_loss(node: str, error: ConnectionLost) -> None:
    has_ended = isinstance(error, JobGone)
    job_calls.lost_runs.set((*job_calls.lost_runs.get(), has_ended))
    advice = "" if has_ended else ". If your own network has failed, run this command again to continue"
    notices.send(f"warning: the job on {node} was lost ({error}), so it starts again elsewhere{advice}")


def _follow_to_end(follower: Follower, inventory: Inventory, node: str) -> Outcome:
    """Connect again for as long as the host answers and still has the job."""
    mode, loss = relay.START, None
    while True:
        try:
            return follower.follow(node, mode)
        except ConnectionLost as error:
            if loss and not follower.has_reached_job:
                raise type(error)(*loss.args) from None
            if node in using(inventory, GROUP).down:  # so the next job also avoids the gateway of that host
                raise
            mode, loss = relay.FIND, error


def _answering_hosts(inventory: Inventory) -> list[str]:
    with suppress(HostsDown):
        return [node.name for node in answering(inventory, GROUP)]
    return []


def _request_for(job: Job) -> Request:
    inventory, topology, name = job.inventory, job.inventory.topology, job_calls.name_of(job.function)
    sent = {parameter: given for parameter, given in job.given.items() if parameter not in messages.SUPPLIED}
    packed, keyword_only = arguments.pack(sent, topology), inspect.getfullargspec(job.function).kwonlyargs
    return Request(
        key=arguments.digest([name, *(given for parameter, given in sent.items() if parameter not in keyword_only)]),
        function=name,
        inventory=arguments.pack(HostInventory.from_inventory(inventory), topology),
        arguments=packed,
        groups=tuple(job.groups),
        stops_alone=job.stops_alone,
        memory_mb=max(
            memory_mb(value(GROUP, "memory_mb", inventory.settings(node)), node.memory_mb)
            for node in topology.in_group(GROUP)
        ),
        environment={
            program.NAME_VARIABLE: shlex.split(program.name())[0],
            waiting.FACTOR_VARIABLE: str(waiting.stretch(1)),
        },
    )


def _next_host(inventory: Inventory, tried: Container[str]) -> str | None:
    untried = (name for name in _answering_hosts(inventory) if name not in tried)
    return next(untried, None)


def _join_reasons(reasons: Mapping[str, str]) -> str:
    nodes_by_reason: dict[str, list[str]] = {}
    for node, reason in reasons.items():
        nodes_by_reason.setdefault(reason, []).append(node)
    return "; ".join(f"{', '.join(nodes)}: {reason}" for reason, nodes in nodes_by_reason.items())
