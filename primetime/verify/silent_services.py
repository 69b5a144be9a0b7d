"""Finds services that run after a converge, but do not answer their role's probes."""

from __future__ import annotations

import shlex
import time
from collections.abc import Collection
from typing import NamedTuple

from primetime.core import waiting
from primetime.health import answers, ask
from primetime.health.ask import Run
from primetime.rolespec import probes
from primetime.rolespec.built_in import is_built_in
from primetime.rolespec.probes import Probe
from primetime.rolespec.role_settings import RoleSettings
from primetime.rolespec.settings import settings_classes
from primetime.verify.live_node import LiveNode

POLL_S = 0.5


class _Question(NamedTuple):
    """A probe, and the services that may be behind its port."""

    role: type[RoleSettings]
    probe: Probe
    services: tuple[str, ...]


def watch(run: Run, node: LiveNode, up: Collection[str], unproved: Collection[str], within_s: float) -> dict[str, str]:
    """Wait until the services that are `up` answer. Returns the reason for each one that does not, and marks it.

    The wait lasts `within_s`, or as long as a unit allows for its start. The role judges the answers of `unproved`
    services. Of any other, a trial has done so, or its problem is older than the converge.
    """
    deadline = waiting.deadline(within_s)
    pending = _list_questions(node, up)
    while pending:
        services = sorted({service for question in pending for service in question.services})
        seen = ask.look(run, [question.probe._asdict() for question in pending], services)
        problems = {question: _find_problem(question, seen["answers"], unproved) for question in pending}
        pending = [question for question in pending if problems[question]]
        if not pending:
            break
        may_answer_later = any(service in seen["starting"] for question in pending for service in question.services)
        if time.monotonic() >= deadline and not may_answer_later:
            reasons = {question.services[0]: f"after the converge, {problems[question]}" for question in pending}
            run(shlex.join(["touch", *map(answers.SILENT.format, reasons)]))
            return reasons
        waiting.pause(POLL_S)
    return {}


def _list_questions(node: LiveNode, up: Collection[str]) -> list[_Question]:
    """A project's role may open a plain port only on demand, so only its ports with a request count."""
    questions = []
    for group, role in settings_classes().items():
        if group not in node.groups or not role.services:
            continue
        of_role = tuple(service.removesuffix(".service") for service in role.services)
        for probe in probes.of_role(node.settings(role), node.address):
            services = (probe.service,) if probe.service else of_role
            if (probe.request or is_built_in(group)) and all(service in up for service in services):
                questions.append(_Question(role, probe, services))
    return questions


def _find_problem(question: _Question, given: answers.Answers, unproved: Collection[str]) -> str:
    """A member of a quorum is not judged, since the converge may have left out the others."""
    if silence := answers.find_silence(question.probe._asdict(), given):
        return silence
    answer = given[str(question.probe.port)]
    is_judged = not question.role.quorum and any(service in unproved for service in question.services)
    return question.role.judge_probe(answer) if answer and is_judged else ""
