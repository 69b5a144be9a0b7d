"""Names the downloads that the cache lacks, and tries whether this machine can get them."""

from __future__ import annotations

import shutil
from collections.abc import Iterable

from primetime.core import distributions
from primetime.core.downloads import pip
from primetime.core.paths import page
from primetime.drivers.nspawn import apt_sources
from primetime.providers import downloads
from primetime.providers.doctor.checks import WARNING, Finding
from primetime.providers.downloads import Download
from primetime.topology import Topology


def check(topology: Topology, needed: Iterable[Download]) -> Finding:
    """Only a warning, because the first command that needs a download says more exactly why it fails."""
    lacking = [each for each in (*needed, *downloads.for_restore_test(topology)) if not each.is_cached()]
    if not lacking:
        return Finding("cache", "has the declared downloads")
    titles = ", ".join(dict.fromkeys(each.title for each in lacking))
    sources = sorted({each.source for each in lacking})
    silent = [source for source in sources if _is_silent(source)]
    if not silent:
        return Finding("cache", f"will get {titles}")
    prepare = topology.command("up", "--prepare")
    fix = f"connect this machine, or run {prepare} on a connected one and copy its cache ({page('start/install.md')})"
    return Finding("cache", f"lacks {titles}, and there is no answer from {' or '.join(silent)}", WARNING, fix)


def _is_silent(source: str) -> bool:
    """Maven is not tried, because it takes too long to start."""
    if source == downloads.PYTHON_INDEX:
        return not pip.is_index_reachable()
    if source == downloads.DEBIAN and shutil.which("apt-get"):
        mirrors = apt_sources.machine_sources(distributions.DEFAULT)
        return bool(mirrors) and not any(apt_sources.is_mirror_reachable([mirror]) for mirror in mirrors)
    return False
