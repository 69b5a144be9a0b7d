"""Collects the built-in checks, which run in threads instead of pytest. Anything but a plain function is refused.

A check is a function `test_...` in roles/<role>/verify.py, and its name is the text that `verify` prints. It runs on
every host of its group: each one in `@pytest.mark.daemon("hdfs_namenode", "hdfs_datanode")`, or the module's `GROUP`,
or the role. Checks in common_checks.py run for every role.

Arguments are passed by name: `host` (testinfra over ssh), `node` (LiveNode), `network` (Network), `group`. In
common_checks.py also `service`, `unit` (a service whose unit is ours), `sysctl` (key and value), `endpoint`, and
`elected` (an endpoint that only one host of the group serves).
"""

from __future__ import annotations

import importlib
import inspect
import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import cache, cached_property
from pathlib import Path
from types import ModuleType
from typing import Any
from unittest import SkipTest, TestCase

from primetime.core.errors import UsageError
from primetime.rolespec.built_in import BUILT_IN
from primetime.rolespec.dependencies import label
from primetime.rolespec.settings import settings_classes
from primetime.verify.check_files import check_text, groups_of

COMMON_MODULE = "primetime.verify.common_checks"
OWN_UNIT_PREFIX = "primetime-"  # prefix of services whose units are ours
ARGUMENTS = {"host", "node", "network", "group"}
COMMON_ARGUMENTS = {*ARGUMENTS, "service", "unit", "sysctl", "endpoint", "elected"}
_MEANINGFUL_TO_PYTEST = re.compile(r"[tT]est|__test__|pytest(mark|_)|(?i:(setup|teardown)_?(module|function))")


class Skipped(SkipTest):
    """Raised by a check that cannot run on this kind of host. The configuration is there, but untested."""


@dataclass(frozen=True, eq=False)
class Check:
    """A claim about the hosts of `group`. `given` has arguments for `function` beside the usual ones."""

    group: str
    text: str
    function: Callable[..., str | None]  # returns a note for the operator, if it has one
    given: Mapping[str, Any]

    @property
    def role(self) -> str:
        return label(self.group)

    @cached_property
    def arguments(self) -> frozenset[str]:
        return frozenset(inspect.signature(self.function).parameters)

    @property
    def once(self) -> bool:
        """Whether it runs once for the whole group, on its first host."""
        return "elected" in self.given

    @property
    def is_slow(self) -> bool:
        return bool(getattr(self.function, "is_slow", False))

    @property
    def depth(self) -> int:
        """0: the process runs, 1: it listens, 2: all else. A failure explains failures at greater depths."""
        return int(getattr(self.function, "depth", 2))


def modules(groups: Iterable[str]) -> list[str]:
    """Names of the modules with checks of these groups, which can be imported afterwards."""
    roles = sorted({group.partition("_")[0] for group in groups})
    return [COMMON_MODULE, *(f"roles.{role}.verify" for role in roles if role in BUILT_IN)]


def checks_of(group: str, settings: Any) -> list[Check]:
    """All checks of a group with these settings."""
    checks = list(_common(group, settings))
    head = group.partition("_")[0]
    if head in BUILT_IN:
        module = importlib.import_module(f"roles.{head}.verify")
        checks += [
            Check(group, text, function, {}) for text, function, groups in plain_checks(module) if group in groups
        ]
    return checks


def all_checks() -> list[Check]:
    """All checks of all roles, with default settings."""
    return [check for group, cls in settings_classes().items() for check in checks_of(group, cls())]


def _common(group: str, settings: Any) -> Iterator[Check]:
    endpoints = settings.exposes()
    for text, function, _ in plain_checks(importlib.import_module(COMMON_MODULE)):
        arguments = inspect.signature(function).parameters
        for name in ("service", "unit"):
            for service in settings.services if name in arguments else ():
                if name == "service" or service.startswith(OWN_UNIT_PREFIX):
                    yield Check(group, f"{service} {text}", function, {name: service})
        for key, value in settings.sysctls.items() if "sysctl" in arguments else ():
            yield Check(group, f"{key} = {value} {text}", function, {"sysctl": (key, value)})
        for name, leader_only in (("endpoint", False), ("elected", True)):
            for endpoint in endpoints if name in arguments else ():
                if endpoint.leader_only == leader_only:
                    yield Check(group, f"{endpoint.name} {text} {endpoint.port}", function, {name: endpoint})


@cache
def plain_checks(module: ModuleType) -> list[tuple[str, Callable[..., None], list[str]]]:
    """(text, function, groups) of each check. Raises UsageError for anything else that pytest would act on."""
    checks = []
    is_common = module.__name__ == COMMON_MODULE
    hint = "write plain functions here, and put other tests into the role's folder tests/"
    if (conftest := Path(str(module.__file__)).with_name("conftest.py")).exists():
        raise UsageError(f"{conftest}: built-in checks do not read this file", hint)
    for name, value in vars(module).items():
        if name.startswith("test_") and _is_plain(value, COMMON_ARGUMENTS if is_common else ARGUMENTS):
            marked = [group for mark in getattr(value, "pytestmark", ()) for group in mark.args]
            groups = [] if is_common else groups_of(module.__name__.split(".")[1], marked, vars(module).get("GROUP"))
            checks.append((check_text(name), value, groups))
        elif _MEANINGFUL_TO_PYTEST.match(name) or _is_fixture_or_case(value):
            raise UsageError(f"{module.__file__}: {name} needs pytest, which built-in checks do not run in", hint)
    return checks


def _is_plain(function: Any, arguments: set[str]) -> bool:
    lazy = inspect.CO_GENERATOR | inspect.CO_COROUTINE | inspect.CO_ASYNC_GENERATOR
    return (
        inspect.isfunction(function)
        and not function.__code__.co_flags & lazy
        and not hasattr(function, "__test__")
        and arguments.issuperset(inspect.signature(function).parameters)
        and all(mark.name == "daemon" for mark in getattr(function, "pytestmark", ()))
    )


def _is_fixture_or_case(value: Any) -> bool:
    is_fixture = type(value).__name__ == "FixtureFunctionDefinition" or hasattr(value, "_pytestfixturefunction")
    return is_fixture or (inspect.isclass(value) and issubclass(value, TestCase))
