"""Asks the ports of the host on which it runs. A running process is no working service until it answers.

Its text is sent to the host, so it imports only the standard library of Python 3.10.
"""

from __future__ import annotations

import re
import socket
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from primetime.health import units

WAIT_S = 5.0
SILENT = "/run/primetime-silent-{}"  # marks a service that the next converge must ask again, even without a change
_PORT = re.compile(r"^\S+ +\d+ +\d+ +\S+:(\d+) ", re.MULTILINE)

Probe = Mapping[str, Any]  # the fields of rolespec.probes.Probe
# Port → its answer, which is empty if it only listens, and None after a timeout. A closed port is missing.
Answers = Mapping[str, "str | None"]


def exchange(address: str, port: int, request: str, wait_s: float) -> str | None:
    """Send a request. Returns the answer, which is empty for a closed port, or None after a timeout."""
    answer = b""
    try:
        with socket.create_connection((address, port), wait_s) as connection:
            connection.sendall(request.encode("latin-1"))
            answer = connection.recv(65536)
            while answer.startswith(b"HTTP/") and (more := connection.recv(65536)):
                answer += more
    except TimeoutError:
        if not answer:
            return None
    except OSError:
        pass
    return answer.decode(errors="replace")


def ask(probes: Sequence[Probe]) -> dict[str, str | None]:
    listening = _PORT.findall(units.run("ss", "-Hltn")) if probes else []
    answers = {}
    for probe in probes:
        port = str(probe["port"])
        answer = exchange(probe["address"], probe["port"], probe["request"], WAIT_S) if probe["request"] else ""
        if answer or port in listening:
            answers[port] = answer
    return answers


def find_silence(probe: Probe, answers: Answers) -> str:
    """Says how a port has failed to answer. Empty if it has answered."""
    port = str(probe["port"])
    if port not in answers:
        return f"nothing listens on port {port}"
    if answers[port] is None:
        return f"port {port} does not answer within {WAIT_S:.0f} s"
    if probe["needs_text"] and not answers[port]:
        return f"port {port} refuses or closes the connection without an answer"
    return ""


def look(probes: Sequence[Probe], services: Sequence[str]) -> dict[str, Any]:
    """The `answers`, and those of the services that are `starting`: they are still within their time for that."""
    for service in services:
        Path(SILENT.format(service)).unlink(missing_ok=True)
    starting = [unit.name for unit in units.read(services) if unit.age_s < units.start_limit_s(unit.name)]
    return {"answers": ask(probes), "starting": starting}
