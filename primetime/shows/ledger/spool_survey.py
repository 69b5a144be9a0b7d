"""Reads the collectors' spools over SSH, with the shipper's own code on the hosts."""

from __future__ import annotations

import json
import subprocess
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

import msgspec

from primetime.core import program, ssh
from primetime.core.errors import PrimetimeError
from primetime.core.parallel import in_parallel
from primetime.core.paths import page
from primetime.core.processes.job_calls import on_controller
from primetime.core.waiting import stretch
from primetime.drivers.processes.node import SHIPPER_CONFIG
from primetime.inventory.locator import locator_of
from primetime.inventory.model import HostsDown, Inventory
from primetime.topology import unshipped

# The unit's environment has the path of the installed bundle. Runs as the shipper's user with low priority.
_SURVEY_COMMAND = (
    "cd / && export $(systemctl show -P Environment primetime-shipper) && exec runuser -u shipper -- "
    "nice -n 19 /usr/bin/python3 -B -m primetime.agents.shipper.spool_survey"
    " --config /etc/primetime/shipper/shipper.toml"
)
_COVERED = "a mount hides segments of the spool of {node}: ship them as in {page}"
AT_ONCE = 64  # logins; each round of them takes about ten round trips
TIMEOUT_S = 300  # a full spool takes a minute
LAUNCHING_TIMEOUT_S = 3  # for a member that has not served yet, whose spool is empty


class SurveyedFault(msgspec.Struct, frozen=True):
    offset: int
    reason: str


class SurveyedSegment(msgspec.Struct, frozen=True):
    """The valid part of a segment's file."""

    kind: str
    bytes: int
    records: int
    events: int
    misplaced: list[str]  # the sinks whose position does not fit it
    seconds: list[tuple[int, int]]  # (received_ms, preceding events) for each second with events
    fault: SurveyedFault | None = None
    modified_ms: int | None = None
    crc: int | None = None  # as in the ledger's rows; version 0.12.0 reports none


@dataclass(frozen=True)
class SurveyedSpool:
    """The contents of a collector's spool, or why it cannot be read. `last`: source → the last segment number used.

    `at_ms`: when it was read, by the clock that timestamps received events.
    """

    node: str
    at_ms: int = 0
    last: Mapping[str, int] = field(default_factory=dict)
    segments: Mapping[str, SurveyedSegment] = field(default_factory=dict)
    trouble: str = ""
    spools: Sequence[str] = ()  # their ULIDs

    def __post_init__(self) -> None:
        object.__setattr__(self, "segments", msgspec.convert(self.segments, dict[str, SurveyedSegment]))

    @classmethod
    def parse(cls, node: str, output: str) -> SurveyedSpool:
        """Parse a survey's output. Incomplete output sets `trouble`, so that it is never taken for an empty spool."""
        try:
            report = json.loads(output)
            last = msgspec.convert(report["last"], dict[str, int])
            trouble = _COVERED.format(node=node, page=page("repair/disks.md")) if report.get("covered") else ""
            return cls(node, int(report["at_ms"]), last, report["segments"], trouble, report["spools"])
        except (ValueError, KeyError, TypeError, msgspec.ValidationError) as error:
            return cls(node, trouble=f"{node}: the survey of its spool is invalid ({type(error).__name__}: {error})")


@on_controller
def survey(inventory: Inventory, positions: Mapping[str, Any]) -> list[SurveyedSpool]:
    """Read the spools of all collectors in parallel. `trouble` is set for those that cannot be queried.

    That includes each collector without a shipper, because only the shipper's code can read a spool.
    A launching member that cannot be queried is left out. If its spool has a record, the ledger still misses it.
    """
    launching = _launching_members(inventory)

    def read_spool(node: str) -> SurveyedSpool:
        try:
            return SurveyedSpool.parse(node, _run_survey(inventory, node, positions, is_launching=node in launching))
        except PrimetimeError as error:
            return SurveyedSpool(node, trouble=str(error))

    spools = in_parallel(read_spool, [node.name for node in inventory.topology.in_group("shipper")], AT_ONCE)
    for node in unshipped.hosts(inventory.topology):
        spools.append(SurveyedSpool(node, trouble=str(unshipped.problem(node))))
    return [spool for spool in spools if not (spool.trouble and spool.node in launching)]


def survey_shippers(inventory: Inventory, positions: Mapping[str, Any]) -> list[SurveyedSpool]:
    """Like `survey`, for a comparison of two sinks. Neither has an event of a collector without a shipper."""
    without_shipper = unshipped.hosts(inventory.topology)
    return [spool for spool in survey(inventory, positions) if spool.node not in without_shipper]


@on_controller
def awaiting_adoption(inventory: Inventory) -> list[SurveyedSpool]:
    """The volumes of lost members that are not shipped yet, as spools that cannot be read."""
    topology = inventory.topology
    reason = f"the spool of a lost member awaits its adoption: wait, or see {topology.command('spool', 'list')}"
    try:
        return [SurveyedSpool(volume, trouble=reason) for volume in locator_of(topology).unshipped_volumes()]
    except PrimetimeError as error:
        return [SurveyedSpool("a lost member's volume", trouble=f"the volumes cannot be listed: {error}")]


def _launching_members(inventory: Inventory) -> set[str]:
    try:
        return locator_of(inventory.topology).launching_members() if inventory.members else set()
    except PrimetimeError:  # then every member must be read
        return set()


@on_controller
def pending(inventory: Inventory, positions: Mapping[str, str]) -> Iterator[tuple[bytes, int]]:
    """(digest, received_ms) of the events that Redis has yet to count after these positions. Raises PrimetimeError."""
    shippers = {node.name for node in inventory.topology.in_group("shipper")}
    for node in sorted(shippers - _launching_members(inventory)):
        yield from _pending_on(inventory, node, positions)


@on_controller
def received_in(inventory: Inventory, node: str, periods: Sequence[tuple[int, int]]) -> list[bytes]:
    """The digests of the events of these times that are still in a collector's spool. Raises PrimetimeError."""
    digests = []
    for digest, received_ms in _pending_on(inventory, node, {}):
        if any(start <= received_ms < end for start, end in periods):
            digests.append(digest)
    return digests


def _pending_on(inventory: Inventory, node: str, positions: Mapping[str, str]) -> Iterator[tuple[bytes, int]]:
    for line in _run_survey(inventory, node, positions, "--pending").splitlines():
        identity, received_ms = line.split()
        yield bytes.fromhex(identity), int(received_ms)


def restart(inventory: Inventory, node: str) -> None:
    """Restart a collector's shipper, which then reads its positions from the ledger."""
    if node not in inventory.down and (local := inventory.processes(node)):
        local.restart("shipper")
    else:
        _run_on_node(inventory, node, "systemctl restart primetime-shipper", "", TIMEOUT_S)


def _run_survey(
    inventory: Inventory, node: str, positions: Mapping[str, Any], *options: str, is_launching: bool = False
) -> str:
    if node not in inventory.down and (local := inventory.processes(node)):
        arguments = ("primetime.agents.shipper.spool_survey", "--config", SHIPPER_CONFIG, *options)
        return local.run_module(*arguments, within_s=TIMEOUT_S, stdin=json.dumps(positions))
    within_s = LAUNCHING_TIMEOUT_S if is_launching else TIMEOUT_S
    return _run_on_node(inventory, node, " ".join([_SURVEY_COMMAND, *options]), json.dumps(positions), within_s)


def _run_on_node(inventory: Inventory, node: str, command: str, stdin: str, within_s: float) -> str:
    if node in inventory.down:
        raise HostsDown(inventory.topology, {node: inventory.down[node]}, "its spool cannot be read")
    argv = ssh.command(inventory.located[node].ssh_config, node, command)
    try:
        result = subprocess.run(argv, input=stdin, capture_output=True, text=True, timeout=stretch(within_s))
    except subprocess.TimeoutExpired as error:
        raise PrimetimeError(f"{node}: reading its spool took longer than {within_s} s") from error
    if result.returncode:
        error_lines = result.stderr.strip().splitlines()
        cause = error_lines[-1] if error_lines else f"exit {result.returncode}"
        raise PrimetimeError(
            f"{node}: cannot read its spool ({cause})",
            hint=f"see {program.command('ssh', node)}; if its shipper is missing or outdated, converge it",
        )
    return result.stdout
