"""Decides whether the hosts of HBase's masters run the commands' jobs (primetime/jobs/)."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from primetime.rolespec.file_settings import resolve
from primetime.rolespec.settings import value
from primetime.topology.abilities import Ability
from primetime.topology.providers import row_of

ROLE, GROUP = "hbase/jobs", "hbase_jobs"
MIN_MEMORY_MB = 1024


def memory_mb(declared_mb: int, host_mb: int) -> int:
    """The limit of a job. Comparing every id of a show takes 16 MB for each million events."""
    return declared_mb or max(MIN_MEMORY_MB, host_mb // 3)


def roles(provider: str, settings: Mapping[str, Any]) -> set[str]:
    """The role that follows from `hbase_jobs_run_on`. A cluster on this machine would gain nothing from it."""
    in_files = resolve([("base", "hbase", "hbase_master", GROUP)], settings).cluster
    choice = value(GROUP, "run_on", {**in_files, **settings})
    is_far = Ability.RUN_HERE not in row_of(provider).abilities
    return {ROLE} if choice == "hosts" or (choice == "auto" and is_far) else set()
