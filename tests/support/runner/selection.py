"""The groups and shards that the options of `test` select."""

import argparse
import os
from collections.abc import Sequence
from pathlib import Path

from primetime.cli.test import GROUPS, SHARDS
from primetime.core.paths import REPO
from tests.support.runner import suite_record

# These start servers on this machine; the others only create hosts.
LOCAL = ("wire", "unit")


def is_whole(arguments: argparse.Namespace) -> bool:
    return not (arguments.shard or arguments.group or arguments.pytest or arguments.minutes)


def describe_selection(arguments: argparse.Namespace) -> str:
    """A text that is equal for two runs of the same tests in the same checkout."""
    tier = [arguments.all, arguments.release, arguments.seed]
    return repr([REPO, tier, selected_shards(arguments), selected_groups(arguments), pytest_arguments(arguments)])


def selects_slow_tests(arguments: argparse.Namespace) -> bool:
    return bool(arguments.all or arguments.release)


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
    if not selects_slow_tests(arguments):
        return ["quick"]
    return [shard for shard in SHARDS if shard != "vms" or arguments.release or arguments.minutes]


def selected_groups(arguments: argparse.Namespace) -> list[str]:
    """The groups that can have selected tests."""
    is_local = {shard in ("quick", "services") for shard in selected_shards(arguments)}
    return _named_groups(arguments) or [group for group in GROUPS if (group in LOCAL) in is_local]


def left_out(shards: Sequence[str], has_slow_tests: bool) -> str:
    """A line that names the tiers that a run of these shards does not cover."""
    if not shards:
        return "left out: tests that were not named" + ("" if has_slow_tests else ", and slow tests (test --all)")
    if has_slow_tests:
        return "left out: " + (", ".join(f"--shard {shard}" for shard in SHARDS if shard not in shards) or "no shard")
    tiers = {
        "quick": "quick tests (test)",
        "services": "more tests without hosts (test --shard services)",
        "hosts": "tests on hosts (test --hosts)",
        "all": "slow tests (test --all)",
    }
    return "left out: " + ", ".join(text for shard, text in tiers.items() if shard not in shards)
