"""Puts each test into exactly one tier, by its marks, and into one shard. Patterns are relative to tests/."""

from collections.abc import Collection
from fnmatch import fnmatch

import pytest

UNIT = ("unit/*",)
LOCAL = (*UNIT, "wire/*")
# The shards of tests with the mark `long`. The first match counts.
SLOW = {
    "services": LOCAL,
    "vms": ("machine/*qemu*", "machine/test_vagrant_*", "machine/test_control_machines.py"),
    "ec2": ("*ec2*", "machine/test_cloud_demo.py", "machine/test_scaling_*", "machine/test_self_configuration.py"),
    "ha": ("*/test_upgrade*", "*/test_growth.py", "*/test_quorum.py"),
    "slow-checks": ("checks/*", "alerts/*"),
    "slow-faults": ("fault/*", "crash/*"),
    "slow-cluster": ("cluster/*",),
    "slow-machine": ("*",),
}
BEFORE_A_MERGE = ("quick", "services", "hosts")  # the shards of .ci/run


def tier(file: str, marks: Collection[str]) -> str:
    """The first run that has a test: plain `test` (quick), .ci/run (merge), the gate, or only `--all` (extended)."""
    if "long" in marks:
        return "gate" if "gate" in marks else "extended"
    is_quick_by_default = matches(file, UNIT) and "costly" not in marks
    return "quick" if is_quick_by_default or "quick" in marks else "merge"


def shard(file: str, marks: Collection[str]) -> str:
    first_run = tier(file, marks)
    if first_run == "quick":
        return "quick"
    if first_run == "merge":
        return "services" if matches(file, LOCAL) else "hosts"
    return next(name for name, patterns in SLOW.items() if matches(file, patterns))


def matches(file: str, patterns: Collection[str]) -> bool:
    return any(fnmatch(file.removeprefix("tests/"), pattern) for pattern in patterns)


def marks(**applies: bool) -> list[pytest.MarkDecorator]:
    """The marks of one case of a test, by their names."""
    return [getattr(pytest.mark, name) for name, is_set in applies.items() if is_set]
