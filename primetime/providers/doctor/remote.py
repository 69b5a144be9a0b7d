"""Checks for a topology whose hosts are elsewhere. They need neither root nor Linux."""

from __future__ import annotations

import platform
import shutil
import time

from primetime.artifacts import maven
from primetime.core.filesystem import disk_space
from primetime.core.paths import REPO, cache
from primetime.providers.doctor import checks, host, prerequisites
from primetime.providers.doctor.checks import BROKEN, Finding
from primetime.providers.doctor.facts import cache_need_mb
from primetime.topology import Topology


def findings(topology: Topology) -> list[Finding]:
    """Every check."""
    groups = topology.all_groups()
    return [
        _check_programs(groups),
        _check_disk(topology),
        checks.judge_clock(time.time(), host.built_s(REPO), host.synchronised()),
    ]


def _check_programs(groups: list[str]) -> Finding:
    needed = {
        "ssh": "openssh-client",
        **({"mvn": "maven"} if prerequisites.needs_jars(groups) and not maven.is_available() else {}),
    }
    missing = [program for program in needed if not shutil.which(program)]
    if not missing:
        return Finding("programs", "all installed")
    if platform.system() == "Darwin" and missing == ["mvn"]:
        return Finding("programs", "missing: mvn", BROKEN, "brew install maven")
    fix = prerequisites.install_command(needed[program] for program in missing)
    return Finding("programs", f"missing: {' '.join(missing)}", BROKEN, fix)


def _check_disk(topology: Topology) -> Finding:
    free, needed = disk_space.free_mb(cache()), cache_need_mb(topology)
    found = f"{free:,} MB free at {cache()}, {needed:,} needed"
    if free >= needed:
        return Finding("disk", found)
    return Finding("disk", found, BROKEN, "free some space there, or set PRIMETIME_CACHE to a folder elsewhere")
