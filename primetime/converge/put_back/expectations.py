"""Tells a trial what a service's role expects of it, and decides what the host cannot."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any

import gevent
from pyinfra.api.host import Host

from primetime.converge import host_programs
from primetime.core.waiting import scale_by_load, stretch
from primetime.health import answers
from primetime.rolespec import probes, project_variables
from primetime.rolespec.built_in import is_built_in
from primetime.rolespec.probes import Probe
from primetime.rolespec.settings import from_data, settings_classes

IDLE_S = 15.0  # our own services wait for nothing before they answer. A project's has its unit's whole time for a start
REFUSING_S = 15.0  # a service may answer with a problem for this long, such as that it is starting
POLL_S = 0.5


@dataclass(frozen=True)
class Expectation:
    """The probes of a service's role on a host. `judge` is its `judge_probe`, if it has one."""

    service: str
    probes: list[Probe] = field(default_factory=list)
    judge: Callable[[str], str] | None = None
    idle_s: float = 0

    @classmethod
    def of(cls, service: str, host: Host) -> Expectation:
        if not hasattr(host.data, "topology_name"):
            return cls(service)
        for group, role in settings_classes().items():
            if group in host.groups and {service, f"{service}.service"} & set(role.services):
                address = str(project_variables.own(host.data, "address"))
                judge = role.judge_probe if probes.has_own_judge(role) else None
                idle_s = stretch(IDLE_S) if is_built_in(group) else 0
                return cls(service, probes.of_role(from_data(role, host.data), address), judge, idle_s)
        return cls(service)

    def for_host(self, has_all_files: bool) -> dict[str, Any]:
        """The fields of on_host.Expected. A later write may be the one that opens a new port."""
        if not self.probes:
            return {}
        asked = [{**each._asdict(), "is_own": has_all_files and each.service == self.service} for each in self.probes]
        return {"probes": asked, "is_judged": bool(self.judge), "idle_s": self.idle_s}

    def await_good_answers(self, host: Host, changed: Mapping[str, list[str]]) -> list[str]:
        """Returns the problems that remain. `changed` has the earlier and the present answer of each port.

        A problem that the service had before is none of the change: a draining collector still drains.
        """
        judge = self.judge
        if not judge:
            return []
        present = {port: after for port, (before, after) in changed.items() if not (before and judge(before))}
        problems = {port: judge(answer) for port, answer in present.items()}
        deadline = time.monotonic() + scale_by_load(REFUSING_S)
        while any(problems.values()) and time.monotonic() < deadline:
            gevent.sleep(POLL_S)
            asked = [each._asdict() for each in self.probes if problems.get(str(each.port))]
            given = host_programs.call(answers, "ask", host, probes=asked)
            problems |= {port: judge(answer) for port, answer in given.items() if answer}
        return [problem for problem in problems.values() if problem]
