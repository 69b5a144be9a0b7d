"""Decides which files of a checkout a converge reads. The guards compare only those."""

from __future__ import annotations

import os
import re
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path

from primetime.core.errors import UsageError
from primetime.core.paths import REPO, project
from primetime.inventory.records.contents import FILE
from primetime.rolespec import project_packages
from primetime.rolespec.dependencies import role
from primetime.topology import Topology

_UNLIKELY = re.compile(r"(app|docs|drills|tests)/|ci/run$|\.git|\.pre-commit|Jenkinsfile$|[^/]*\.md$")
_NOTES = re.compile(r"roles/[^/]+/README[^/]*$")
_CHECKS = re.compile(r"roles/[^/]+/(tests?/|(test_\w+|verify)\.py$)")


def may_be_input(name: str) -> bool:
    """Whether a value of a checkout may reach a host, judged by its name alone."""
    return not (name.startswith(FILE) and is_unlikely(name.removeprefix(FILE)))


def is_unlikely(path: str) -> bool:
    """Whether a project's file is read only by a role that names it."""
    return bool(_UNLIKELY.match(path))


def list_inputs(topology: Topology, folder: Path, tracked: Collection[str]) -> set[str]:
    """Paths from `folder`. Where the source does not show what is read, each tracked file counts that may be."""
    # Imported late: every guard loads this module, but few of them compare files.
    from primetime.inventory.records.project_files import ALWAYS, ProjectFiles
    from primetime.inventory.records.project_files.listing import Listing, is_inside

    likely = {path for path in tracked if not is_unlikely(path)}
    named: set[str] = set()
    with suppress(UsageError, OSError):  # the converge reports an unreadable file, if it needs it
        if folder == REPO:
            named = {path for top in ALWAYS for path in Listing(folder, ()).add(top)}
        elif folder == project().resolve():
            roles = {role(group) for node in topology.nodes for group in node.groups}
            files = ProjectFiles(topology, roles, with_excluded=True)
            packages = (os.path.relpath(file.resolve(), folder) for file in project_packages.list_sources())
            named = {*files.list_inputs(), *filter(is_inside, packages)}
            if not files.has_computed_path:
                likely = {path for path in likely if Path(path).name in topology.text}
    has_checks = bool(topology.instance_groups)  # on EC2 they are in the bundle, and decide whether a member serves
    return {path for path in named | likely if not _NOTES.match(path) and (has_checks or not _CHECKS.match(path))}
