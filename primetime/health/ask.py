"""Asks units.py and answers.py on a host, through any function that returns the output of a shell command there."""

from __future__ import annotations

import json
import shlex
from collections.abc import Callable, Sequence
from typing import Any

from primetime.core.errors import PrimetimeError
from primetime.drivers.ssh.site import source_of_call
from primetime.health import answers, units
from primetime.health.units import Unit

Run = Callable[[str], str]


def command(function: str, **arguments: Any) -> str:
    """A shell command that prints the result of a function of units.py, as a line of JSON."""
    return shlex.join(["python3", "-IS", "-c", source_of_call(units, function, **arguments)])


def read(run: Run, names: Sequence[str]) -> list[Unit]:
    return parse(run(command("read", names=names)))


def settle(run: Run, names: Sequence[str], ran_before: Sequence[str], within_s: float) -> list[Unit]:
    """A service may crash for all of `within_s`, since it may wait for one on another host."""
    return parse(run(command("settle", names=names, ran_before=ran_before, crashing_s=within_s, within_s=within_s)))


def look(run: Run, probes: Sequence[answers.Probe], services: Sequence[str]) -> Any:
    """The result of `answers.look`. Raises PrimetimeError if the host has not given one."""
    source = source_of_call(answers, "look", probes=probes, services=services)
    try:
        return json.loads(run(shlex.join(["python3", "-IS", "-c", source])).strip().rpartition("\n")[2])
    except ValueError:
        raise PrimetimeError("the answers of its services cannot be read") from None


def parse(output: str) -> list[Unit]:
    """Raises PrimetimeError if the host has not answered with verdicts."""
    try:
        return [Unit(*fields) for fields in json.loads(output.strip().rpartition("\n")[2])]
    except ValueError:
        raise PrimetimeError("the state of its services cannot be read") from None
