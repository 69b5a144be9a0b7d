"""Puts each test into exactly one shard, by its folder and its marks. Patterns are relative to tests/."""

from collections.abc import Collection
from fnmatch import fnmatch

import pytest

UNIT = ("unit/*",)
LOCAL = (*UNIT, "wire/*")
BEFORE_A_MERGE = ("quick", "services", "hosts")  # the shards of .ci/run
# The shards of tests with the mark `release`. The first match counts.
BEFORE_A_RELEASE = {
    "slow-services": LOCAL,
    "vms": (
        *("machine/*qemu*", "machine/test_control_machines.py"),
        *("machine/test_vagrant_*box*", "machine/test_vagrant_libvirt.py"),
    ),
    "ec2": ("*ec2*", "machine/test_cloud_demo.py", "machine/test_self_configuration.py"),
    "ha": ("fault/ha/*", "*/test_upgrade*", "*/test_first_show_on_servers.py"),
    "slow-checks": ("checks/*", "alerts/*"),
    "slow-faults": ("fault/*", "crash/*"),
    "slow-cluster": ("cluster/*",),
    "slow-machine": ("*",),
}


def shard(file: str, marks: Collection[str]) -> str:
    if "release" in marks:
        return next(name for name, patterns in BEFORE_A_RELEASE.items() if matches(file, patterns))
    is_quick_by_default = matches(file, UNIT) and "merge" not in marks
    if is_quick_by_default or "quick" in marks:
        return "quick"
    return "services" if matches(file, LOCAL) else "hosts"


def shard_of(item: pytest.Item) -> str:
    file = item.nodeid.partition("::")[0]
    return shard(file, {mark.name for mark in item.iter_markers()})


def matches(file: str, patterns: Collection[str]) -> bool:
    return any(fnmatch(file.removeprefix("tests/"), pattern) for pattern in patterns)


def marks(**applies: bool) -> list[pytest.MarkDecorator]:
    """The marks of one case of a test, by their names."""
    return [getattr(pytest.mark, name) for name, is_set in applies.items() if is_set]
