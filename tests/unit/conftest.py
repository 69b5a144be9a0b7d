"""Keeps unit tests away from this machine's real state."""

from tests.support.hosts.no_local_hosts import no_local_hosts
from tests.support.suite.empty_home import module_home, pytest_make_collect_report

__all__ = ["module_home", "no_local_hosts", "pytest_make_collect_report"]
