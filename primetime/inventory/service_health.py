"""A quick look at a node's services, with one login: whether they run, listen and answer. `verify` checks far more."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from primetime.core import ssh
from primetime.core.errors import PrimetimeError
from primetime.core.waiting import stretch
from primetime.drivers.processes.node import ProcessNode
from primetime.drivers.ssh.on_server import ROLES
from primetime.drivers.ssh.site import PYTHON, source_of_call
from primetime.health import probe
from primetime.health.units import Unit
from primetime.inventory.model import SILENT, Inventory
from primetime.rolespec import probes
from primetime.rolespec.dependencies import label
from primetime.rolespec.endpoints import Endpoint
from primetime.rolespec.settings import settings_classes
from primetime.topology import NodeSpec

RUNNING = "running"
NEVER_CONVERGED = "never converged"
RESPONSE_S = 3.0
_SOCKET = re.compile(r"^(tcp|udp) +\S+ +\d+ +\d+ +\S+:(\d+) ", re.MULTILINE)


class Page(NamedTuple):
    """A page to read from an endpoint."""

    group: str
    endpoint: str
    path: str


class HostFile(NamedTuple):
    """A small file to read on the hosts of a group. A node of processes has it at `in_folder`, if at all."""

    group: str
    path: str
    in_folder: str = ""


class Fault(NamedTuple):
    """A service that does not work. `unit` is set if it has stopped or hangs, so that systemctl can repair it."""

    group: str
    text: str
    unit: str = ""
    needs_converge: bool = False
    is_hung: bool = False


@dataclass(frozen=True)
class Health:
    """The state of a node. `absence` says why it could not be examined. `pages` has the bodies that could be read."""

    node: NodeSpec
    absence: str = ""
    faults: tuple[Fault, ...] = ()
    pages: Mapping[Page, str] = field(default_factory=dict)
    files: Mapping[HostFile, str] = field(default_factory=dict)

    def __str__(self) -> str:
        return self.absence or ", ".join(dict.fromkeys(fault.text for fault in self.faults)) or RUNNING

    def problem_of(self, group: str) -> str:
        """Why the node's service of this group does not work, with the node's name; empty if it does."""
        if self.absence:
            return f"{self.node.name} {self.absence}"
        return next((f"{self.node.name}: {fault.text}" for fault in self.faults if fault.group == group), "")


def examine(
    inventory: Inventory, node: NodeSpec, pages: tuple[Page, ...] = (), files: Sequence[HostFile] = ()
) -> Health:
    """Look at a node, and read those of `pages` and `files` that it has."""
    if node.name in inventory.down:
        return Health(node, inventory.down[node.name])
    endpoints = inventory.endpoints(node, inventory.settings(node))
    requests = _requests(inventory.located[node.name].address, endpoints, pages)
    units: dict[str, str] = {}
    if local := inventory.processes(node.name):
        if local.is_paused:
            return Health(node, SILENT)
        answers = probe.exchange_all(requests)
        faults = list(_process_faults(local, node))
        texts = _read_in_folder(local, files)
    else:
        units = _units_of(node)
        paths = [file.path for file in files if file.group in node.groups]
        try:
            seen = _look(inventory.host(node.name), list(units), requests, paths)
        except (PrimetimeError, ValueError) as error:
            return Health(node, SILENT if ssh.is_no_answer(str(error)) else f"cannot be examined ({error})")
        answers = seen["answers"]
        faults = list(_unit_faults(units, endpoints, seen))
        texts = seen.get("files", {})
    faulty = {fault.group for fault in faults}
    faults += _answer_faults(units, [pair for pair in endpoints if pair[0] not in faulty], answers)
    responses = {page: _parse_response(answers.get(str(page))) for page in pages}
    bodies = {page: body for page, (code, body) in responses.items() if code == "200"}
    return Health(node, "", tuple(faults), bodies, {file: texts[file.path] for file in files if file.path in texts})


def _units_of(node: NodeSpec) -> dict[str, str]:
    """Unit → its group. ssh is left out: it answers, and a server's owner may start it by a socket."""
    units: dict[str, str] = {}
    for group, cls in settings_classes().items():
        if group in node.groups:
            units |= {unit: group for unit in cls.services if unit != "ssh"}
    return units


def _requests(address: str, endpoints: list[tuple[str, Endpoint]], pages: tuple[Page, ...]) -> dict[str, Any]:
    """The arguments of `answers.exchange`, by port for probes, and by page."""
    requests: dict[str, Any] = {}
    wait_s = ssh.login_limit(RESPONSE_S)
    for group, endpoint in endpoints:
        where = "127.0.0.1" if endpoint.loopback else address, endpoint.port
        of_group = [other for owner, other in endpoints if owner == group]
        if request := probes.request_for(settings_classes()[group], endpoint, of_group):
            requests[str(endpoint.port)] = *where, request, wait_s
        for page in pages:
            if page[:2] == (group, endpoint.name):
                requests[str(page)] = *where, probes.GET.format(page.path), wait_s
    return requests


def _look(host: ssh.Host, units: list[str], requests: dict[str, Any], files: Sequence[str] = ()) -> Any:
    within_s = (ssh.login_limit() + ssh.login_limit(RESPONSE_S)) / stretch(1)  # `run` stretches it
    source = source_of_call(probe, "look", names=units, requests=requests, record=ROLES, files=files)
    return json.loads(host.run(PYTHON, within_s, source).rpartition("\n")[2])


def _read_in_folder(local: ProcessNode, files: Sequence[HostFile]) -> dict[str, str]:
    """The texts of a node of processes, by the paths that they would have on a host."""
    paths = {str(local.folder / file.in_folder): file.path for file in files if file.in_folder}
    return {paths[path]: text for path, text in probe.read_files(list(paths)).items()}


def _process_faults(local: ProcessNode, node: NodeSpec) -> Iterator[Fault]:
    for name in (service.name for service in local.services()):
        if not local.pid_of(name):
            text = f"{name} does not run"
        elif suspended := local.find_suspended(name):
            text = f"{name} is hung (process {suspended[0]} is suspended)"
        else:
            continue
        yield from (Fault(group, text) for group in node.groups if group.startswith(name.replace("-", "_")))


def _unit_faults(units: Mapping[str, str], endpoints: list[tuple[str, Endpoint]], seen: Any) -> Iterator[Fault]:
    """A failed unit that a role has installed, but does not list in `services`, has no group."""
    running = set(units.values())
    sockets = set(_SOCKET.findall(seen["sockets"]))
    verdicts = [Unit(*fields) for fields in seen["units"]]
    has_no_units = {unit.state for unit in verdicts} == {"absent"}  # not even those of `base`
    for unit in verdicts:
        if unit.works:
            continue
        group = units.get(unit.name, "")
        running.discard(group)
        text = f"{unit.name} is {unit.why}"
        if has_no_units:
            yield Fault(group, NEVER_CONVERGED, needs_converge=True)
        elif unit.state == "absent":
            yield Fault(group, f"{text}: run converge", needs_converge=True)
        else:
            yield Fault(group, text, unit.name if unit.state in ("down", "hung") else "", is_hung=unit.state == "hung")
    for group, endpoint in endpoints:
        if group in running and not endpoint.leader_only and (endpoint.transport, str(endpoint.port)) not in sockets:
            yield Fault(group, f"{label(group)} does not listen on {endpoint.port}")


def _answer_faults(
    units: Mapping[str, str], endpoints: list[tuple[str, Endpoint]], answers: Mapping[str, str | None]
) -> Iterator[Fault]:
    for group, endpoint in endpoints:
        answer = answers.get(str(endpoint.port), "")
        if answer is None:
            own = [unit for unit, owner in units.items() if owner == group]
            unit = probes.service_of(own, endpoint)
            yield Fault(group, f"{unit or label(group)} does not answer", unit, is_hung=True)
        elif answer and (problem := settings_classes()[group].judge_probe(answer)):
            yield Fault(group, problem)


def _parse_response(answer: str | None) -> tuple[str, str]:
    """(status, body) of an HTTP response; both are empty for any other answer."""
    match = re.fullmatch(r"HTTP/\S+ (\d+).*?\r\n\r\n(.*)", answer or "", re.DOTALL)
    return (match[1], match[2]) if match else ("", "")
