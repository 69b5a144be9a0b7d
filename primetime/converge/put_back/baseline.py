"""What a service did before a trial, and must do again after it: answer on its ports, and let its dependents run.

A trial demands nothing that did not work before, since going back would not repair it. The end of the converge does.
Its text is sent to the host, so it imports only the standard library of Python 3.10.
"""

from __future__ import annotations

import json
import re
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from primetime.health import answers, units

POLL_S = 0.2
# Has the baseline while a service runs on files that have not passed their trial.
NOTE = "/run/primetime-trial-{}.json"
_RELATIONS = ("ConsistsOf", "RequiredBy", "BoundBy", "PropagatesReloadTo")
_WAITS_FOR_A_DISK = "primetime-retry@"  # it ends when its service has started

Probe = Mapping[str, Any]


class Baseline:
    """Each of `probes` also says whether it `is_own`: this start or reload must open its port."""

    def __init__(self, service: str, probes: Sequence[Probe]) -> None:
        self._unit = f"{service}.service"
        self._probes = probes
        self._note = Path(NOTE.format(service))
        noted = json.loads(self._note.read_text()) if self._note.exists() else {}
        self.answers: dict[str, str | None] = noted["answers"] if noted else answers.ask(probes)
        self._has_listened: bool = noted["has_listened"] if noted else self._has_other_port()
        self.dependents = list_dependents(self._unit)
        self._earlier_dependents: list[str] = noted.get("dependents", [])

    def store(self) -> None:
        dependents = sorted({*self.dependents, *self._earlier_dependents})
        if self.answers or self._has_listened or dependents:
            noted = {"answers": self.answers, "has_listened": self._has_listened, "dependents": dependents}
            new = self._note.with_suffix(".new")
            new.touch(mode=0o600)
            new.write_text(json.dumps(noted))
            new.replace(self._note)

    def list_due(self, with_new_ports: bool) -> list[Probe]:
        """The probes that must be answered. The earlier files know nothing of new ports."""
        due: list[Probe] = []
        for probe in self._probes:
            port = str(probe["port"])
            if not answers.find_silence(probe, self.answers):
                due.append({**probe, "needs_text": bool(self.answers[port])})
            elif with_new_ports and probe["is_own"] and self._has_listened and port not in self.answers:
                due.append(probe)
        return due

    def await_answers(self, due: Sequence[Probe], idle_s: float) -> tuple[dict[str, str | None], list[str]]:
        """Returns the last answers, and a line for each silent port.

        The limit is the unit's own for a start. With `idle_s`, the wait also ends when it has done nothing so long.
        """
        if not due:
            return {}, []
        deadline = time.monotonic() + units.start_limit_s(self._unit)
        idled_s = 0.0
        while True:
            began = time.monotonic()
            given = answers.ask(due)
            findings = [answers.find_silence(probe, given) for probe in due]
            silences = list(filter(None, findings))
            is_over = time.monotonic() >= deadline or 0 < idle_s <= idled_s
            if not silences or is_over or units.read([self._unit])[0].state in ("down", "crashing"):
                return given, silences
            time.sleep(POLL_S)
            if not any(map(units.is_computing, units.list_processes(self._unit))):
                idled_s += time.monotonic() - began

    def await_dependents(self) -> list[str]:
        """Returns those that do not stay up."""
        settled = units.settle(self.dependents, ran_before=self.dependents)
        return [unit.name for unit in settled if not unit.works and unit.state != "absent"]

    def start_dependents(self, *, of_this_trial: bool) -> None:
        """systemd stops them with the service, and does not start them with it after a failure.

        Those of an earlier trial may have been disabled since.
        """
        names = [unit.name for unit in units.read(self._earlier_dependents) if unit.is_enabled or of_this_trial]
        if of_this_trial:
            self.dependents = names = sorted({*self.dependents, *names})
        if names:
            units.run("systemctl", "reset-failed", "--", *names)
            units.run("systemctl", "start", "--", *names)

    def _has_other_port(self) -> bool:
        """Whether the service listens somewhere, although a port of its own is closed. Then that port is new."""
        if all(str(probe["port"]) in self.answers for probe in self._probes if probe["is_own"]):
            return False
        listeners = re.findall(r"pid=(\d+)", units.run("ss", "-Hltnp"))
        return not set(listeners).isdisjoint(units.list_processes(self._unit))


def is_on_trial(service: str) -> bool:
    return Path(NOTE.format(service)).exists()


def discard(service: str) -> None:
    Path(NOTE.format(service)).unlink(missing_ok=True)


def list_dependents(unit: str) -> list[str]:
    """The running services that are part of a unit or need it, also through each other. A job may end at any time."""
    found = [unit]
    for name in found:
        [shown] = units.show([name], _RELATIONS)
        related = " ".join(shown[relation] for relation in _RELATIONS).split()
        named = {other for other in related if other.endswith(".service")}
        new = [other for other in sorted(named) if other not in found and not other.startswith(_WAITS_FOR_A_DISK)]
        if not new:
            continue
        running = [other.name for other in units.read(new) if other.state == "up"]
        kinds = units.show(running, ("Transient",))
        found += [other for other, kind in zip(running, kinds, strict=True) if kind["Transient"] != "yes"]
    return found[1:]
