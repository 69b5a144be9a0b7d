"""Lets several pytest processes share the tests on hosts: each takes the next series that no other has taken.

Patterns are relative to tests/.
"""

from collections import defaultdict
from itertools import zip_longest
from pathlib import Path

import pytest

from tests.support.suite import shards

DEMO = "demo"  # the series of all tests with this fixture
# Tests that must not run beside each other, the longest series first. Each other file is a series of its own.
SERIES = {
    "vms": shards.BEFORE_A_RELEASE["vms"],
    # Two cores carry only one cluster with three hosts of the store.
    "ha": ("fault/ha/*", "fault/test_growth.py", "*/test_first_show_on_servers.py"),
    DEMO: (),
    # The others share a cluster, or names and addresses.
    "ec2": (
        *shards.BEFORE_A_RELEASE["ec2"],
        *("machine/test_apps_page.py", "machine/test_monitoring_follows.py"),
        *("machine/test_plain_deploys.py", "machine/test_reboot.py"),
    ),
    "alerts": ("alerts/*",),
    "validate": (
        *("machine/test_roles.py", "machine/test_validate.py", "machine/test_pipeline*"),
        *("*/test_container.py", "cluster/test_readme.py"),
    ),
    "vagrant": ("machine/test_vagrant_*",),
    "driver": ("machine/test_nspawn_*",),
}


def series(file: str, has_demo: bool) -> str:
    """The series of a test."""
    named = (name for name, patterns in SERIES.items() if shards.matches(file, patterns))
    return DEMO if has_demo else next(named, file)


def run_series(session: pytest.Session, items: list[pytest.Item]) -> None:
    """The last test has no next one, so its cluster is removed, also that of a fixture for the whole session."""
    for item, following in zip_longest(items, items[1:]):
        item.ihook.pytest_runtest_protocol(item=item, nextitem=following)
        if reason := session.shouldfail or session.shouldstop:
            raise session.Interrupted(reason)


class Sharer:
    """`claims` is a folder that all processes share. It gets an entry for each series that one has taken.

    A hidden process leaves the first series to the one whose output is shown live.
    """

    def __init__(self, claims: Path, is_hidden: bool) -> None:
        self.claims, self.is_hidden = claims, is_hidden

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtestloop(self, session: pytest.Session) -> bool | None:
        if session.testsfailed or session.config.option.collectonly:
            return None  # pytest's own loop reports that
        found = defaultdict(list, {name: [] for name in SERIES})
        for item in session.items:
            file = item.nodeid.partition("::")[0]
            found[series(file, DEMO in getattr(item, "fixturenames", ()))].append(item)
        queue = [name for name in found if found[name]]
        for name in queue[self.is_hidden :]:
            if self._take(name):
                run_series(session, found[name])
        return True

    def _take(self, name: str) -> bool:
        try:
            (self.claims / name.replace("/", " ")).touch(exist_ok=False)
        except FileExistsError:
            return False
        return True
