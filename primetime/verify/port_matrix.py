"""Finds the listening ports of all hosts, and tests which packets pass between them, for the checks of base.

Each host runs all its probes at once over one connection (primetime/verify/port_probe.py). The control machine also
sends probes.
"""

from __future__ import annotations

import json
import shlex
import subprocess
import sys
from collections.abc import Callable, Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from primetime.core import program
from primetime.core.errors import PrimetimeError
from primetime.core.waiting import MAX_LOAD_FACTOR, scale_by_load
from primetime.inventory.firewall import Flow, Probe, probes
from primetime.verify.collect import Skipped
from primetime.verify.port_probe import LIST
from primetime.verify.ssh_backend import TIMEOUT_EXIT_CODE, ssh

PROBER = Path(__file__).with_name("port_probe.py")
DEADLINE_S = 60.0  # for all probes, on an idle machine
BLOCKED_TIMEOUT_S = 1.5  # wait for a packet that must be dropped
ALLOWED_TIMEOUT_S = 6.0  # wait for a packet that must pass; if it does not, it is sent again with a longer wait
# The same as timeout(1), which macOS lacks. Arguments: seconds, a program.
_TIMEOUT_PROGRAM = f"""import os, signal, sys
signal.signal(signal.SIGALRM, lambda *_: os._exit({TIMEOUT_EXIT_CODE}))
signal.alarm(int(sys.argv.pop(1)))
exec(sys.argv.pop(1))"""
CONTROLLER = "the control machine"
_ARRIVED_OUTCOMES = ("open", "refused")  # outcomes of packets that arrived

Listening = tuple[str, str, int]  # transport, address as bound, port


@dataclass(frozen=True)
class Network:
    """Listening sockets by host, and packets that were passed or dropped against the declaration.

    `wrong`: (name of the sender, target address) → a sentence for each packet; None if no probes were sent.
    """

    listening: Mapping[str, tuple[Listening, ...]]
    wrong: Mapping[tuple[str, str], tuple[str, ...]] | None

    def into(self, node: Any, *, controller: bool) -> list[str]:
        """Wrong packets to a node, from the control machine or from all other hosts.

        Raises Skipped if no probes were sent.
        """
        if self.wrong is None:
            raise Skipped("not tested on EC2 or through ssh, where no probes are sent")
        if not controller and len(self.listening) == 1 < len(node.peers("base")):
            raise Skipped("no other host could send probes")
        wrong_packets: list[str] = []
        for (source, target), sentences in self.wrong.items():
            if target == node.address and (source == CONTROLLER) == controller:
                wrong_packets += sentences
        return sorted(wrong_packets)

    def listens(self, node: Any, endpoint: Any) -> bool:
        """Whether a process listens on the address and port of an endpoint."""
        address = "127.0.0.1" if endpoint.loopback else node.address
        wanted = {(endpoint.transport, bound, endpoint.port) for bound in (address, "0.0.0.0", "*", "::")}
        if node.name not in self.listening:
            raise Skipped(f"cannot see the ports of {node.name}")
        return not wanted.isdisjoint(self.listening[node.name])


class ProbeTimeout(PrimetimeError):
    """A host was too busy to test its network in time, so there is no result."""


class Prober:
    """A host, or the control machine, that reports its ports and sends probes."""

    def __init__(self, name: str, address: str, command: list[str]) -> None:
        self.name = name
        self.address = address
        self._process = subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True
        )

    def answer(self, request: Any = None) -> Any:
        """Send `request`, if any, and return the prober's next message. Raises PrimetimeError if it has ended."""
        assert self._process.stdin is not None and self._process.stdout is not None
        try:
            if request is not None:
                self._process.stdin.write(json.dumps(request) + "\n")
                self._process.stdin.flush()
            return json.loads(self._process.stdout.readline())
        except (OSError, ValueError):
            with suppress(OSError):  # after a wrong message it still waits for input
                self._process.stdin.close()
            if self._process.wait() == TIMEOUT_EXIT_CODE:
                raise ProbeTimeout(f"{self.name} is too busy to test its network", hint="try again later") from None
            raise PrimetimeError(
                f"{self.name} became unreachable while its network was tested",
                hint=f"check {program.command('status')}",
            ) from None

    def close(self) -> None:
        with suppress(BrokenPipeError), self._process:  # which closes its pipes
            self._process.kill()


def listening(nodes: Mapping[str, tuple[str, str]]) -> Network:
    """Listening sockets of `nodes` (as for `probe_network`), without probes."""
    probers = _probers(nodes, scale_by_load(DEADLINE_S))
    try:
        return Network({prober.name: _read_sockets(prober) for prober in probers}, None)
    finally:
        for prober in probers:
            prober.close()


def _probers(nodes: Mapping[str, tuple[str, str]], deadline_s: float) -> list[Prober]:
    start = f"timeout {deadline_s:.0f} python3 -IS -c {shlex.quote(PROBER.read_text())}"
    command = f'listed=$(timeout {deadline_s:.0f} {LIST}) && exec {start} "$listed"'
    return [Prober(name, address, ssh(name, config, command)) for name, (address, config) in nodes.items()]


def probe_network(
    nodes: Mapping[str, tuple[str, str]], flows: list[Flow], controller: str, targets: Iterable[str] | None = None
) -> Network:
    """Find the ports of `nodes` (name → address, ssh configuration), and probe `targets` (addresses) from all of them.

    Raises ProbeTimeout if a host is too busy twice in a row.
    """
    addresses = list(targets) if targets is not None else [address for address, _ in nodes.values()]
    try:
        return _probe_within(scale_by_load(DEADLINE_S), nodes, flows, controller, addresses)
    except ProbeTimeout:
        return _probe_within(DEADLINE_S * MAX_LOAD_FACTOR, nodes, flows, controller, addresses)


def _probe_within(
    deadline_s: float, nodes: Mapping[str, tuple[str, str]], flows: list[Flow], controller: str, targets: list[str]
) -> Network:
    here = [sys.executable, "-c", _TIMEOUT_PROGRAM, f"{deadline_s:.0f}", PROBER.read_text(), ""]
    probers = [*_probers(nodes, deadline_s), Prober(CONTROLLER, controller, here)]
    try:
        return _probe(probers, flows, targets)
    finally:
        for prober in probers:
            prober.close()


def _probe(probers: list[Prober], flows: list[Flow], targets: list[str]) -> Network:
    names = {prober.address: prober.name for prober in probers}
    with ThreadPoolExecutor(max_workers=len(probers)) as pool:
        sockets = _on_all(pool, probers, _read_sockets)
        del sockets[CONTROLLER]
        ports = {(transport, port) for of_host in sockets.values() for transport, _, port in of_host}
        planned = {prober.name: probes(flows, prober.address, targets, ports) for prober in probers}
        mismatches = _send(pool, probers, planned, ALLOWED_TIMEOUT_S)
        lost = {}
        for sender, mismatched in mismatches.items():
            lost[sender] = [probe for probe in mismatched if probe.wanted]
        if any(lost.values()):  # a busy host may answer late, so these are sent again
            lost = _send(pool, probers, lost, scale_by_load(ALLOWED_TIMEOUT_S))
    wrong: dict[tuple[str, str], tuple[str, ...]] = {}
    for sender, mismatched in mismatches.items():
        for probe in mismatched:
            if not probe.wanted or probe in lost[sender]:
                key = (sender, probe.address)
                wrong[key] = (*wrong.get(key, ()), _message(sender, names, probe))
    return Network(sockets, wrong)


def _send(
    pool: ThreadPoolExecutor, probers: list[Prober], by_sender: Mapping[str, list[Probe]], wanted_s: float
) -> dict[str, list[Probe]]:
    """Send the probes. Returns sender → those with another outcome than declared."""

    def send_probes(prober: Prober) -> Any:
        request = []
        for probe in by_sender[prober.name]:
            timeout_s = wanted_s if probe.wanted else BLOCKED_TIMEOUT_S
            request.append((*probe[:3], timeout_s))
        return prober.answer(request)

    outcomes = _on_all(pool, probers, send_probes)
    received = _on_all(pool, probers, lambda prober: prober.answer([]))
    datagrams = set[tuple[str, str, int]]()  # (source, target, port) of those that have arrived
    for prober in probers:
        if prober.name != CONTROLLER:
            datagrams.update((source, prober.address, port) for source, port in received[prober.name])
    mismatches: dict[str, list[Probe]] = {prober.name: [] for prober in probers}
    for prober in probers:
        for probe, outcome in zip(by_sender[prober.name], outcomes[prober.name], strict=True):
            has_arrived = outcome in _ARRIVED_OUTCOMES or (prober.address, probe.address, probe.port) in datagrams
            if has_arrived != probe.wanted:
                mismatches[prober.name].append(probe)
    return mismatches


def _on_all(pool: ThreadPoolExecutor, probers: list[Prober], ask: Callable[[Prober], Any]) -> dict[str, Any]:
    """The answer of each prober, by its name."""
    names = [prober.name for prober in probers]
    return dict(zip(names, pool.map(ask, probers), strict=True))


def _read_sockets(prober: Prober) -> tuple[Listening, ...]:
    """A prober's first message."""
    return tuple((transport, address, port) for transport, address, port in prober.answer())


def _message(source: str, names: Mapping[str, str], probe: Probe) -> str:
    target = f"{names.get(probe.address, probe.address)}:{probe.port} ({probe.transport})"
    return f"{source} cannot reach {target}" if probe.wanted else f"{source} can reach {target}, which is not declared"
