"""The groups and shards that the options of `test` select."""

import argparse
import os
from collections.abc import Sequence
from pathlib import Path

from primetime.cli.test import GROUPS
from primetime.core.paths import REPO
from tests.support.runner import suite_record
from tests.support.suite.shards import BEFORE_A_RELEASE

# These start servers on this machine; the others only create hosts.
LOCAL = ("wire", "unit")
_LOCAL_SHARDS = ("quick", "services", "slow-services")
# The command of each run, and its shards.
RUNS = {
    "test": ("quick",),
    "test --shard services": ("services",),
    "test --hosts": ("hosts",),
    "test --release": tuple(shard for shard in BEFORE_A_RELEASE if shard != "vms"),
    "test --shard vms": ("vms",),
}


def is_whole_release(arguments: argparse.Namespace) -> bool:
    return arguments.release and not (arguments.shard or arguments.group or arguments.pytest)


def selects_slow_tests(arguments: argparse.Namespace) -> bool:
    return arguments.release or any(shard in BEFORE_A_RELEASE for shard in selected_shards(arguments))


def pytest_arguments(arguments: argparse.Namespace) -> list[str]:
    return list(arguments.pytest[1:] if arguments.pytest[:1] == ["--"] else arguments.pytest)


def group_folder(group: str) -> Path:
    return REPO / "tests" / group


def named_paths(arguments: argparse.Namespace) -> list[Path]:
    return [Path(os.path.normpath(REPO / suite_record.file_of(word))) for word in pytest_arguments(arguments)]


def _named_groups(arguments: argparse.Namespace) -> list[str]:
    """The groups of the paths among pytest's arguments, or those of --group."""
    if not pytest_arguments(arguments):
        return arguments.group or []
    paths = named_paths(arguments)
    return [
        group
        for group in GROUPS
        if any(path.is_relative_to(group_folder(group)) or group_folder(group).is_relative_to(path) for path in paths)
    ]


def selected_shards(arguments: argparse.Namespace) -> list[str]:
    """The selected shards; none if groups or paths alone select the tests."""
    named = [*(arguments.shard or ()), *(["hosts"] if arguments.hosts else ())]
    if named or _named_groups(arguments):
        return named
    return list(RUNS["test --release" if arguments.release else "test"])


def selected_groups(arguments: argparse.Namespace) -> list[str]:
    """The groups that can have selected tests."""
    is_local = {shard in _LOCAL_SHARDS for shard in selected_shards(arguments)}
    return _named_groups(arguments) or [group for group in GROUPS if (group in LOCAL) in is_local]


def left_out(shards: Sequence[str], has_slow_tests: bool) -> str:
    """A line that names the runs that these shards do not cover."""
    if not shards:
        return "left out: tests that were not named" + ("" if has_slow_tests else ", and slow tests (add --release)")
    others = [command for command, its_shards in RUNS.items() if not {*its_shards} <= {*shards}]
    return "left out: " + (", ".join(others) or "nothing")
