"""Finds the versions of packages that a host's settings or the project's code ask for, as in `jq=1.6-2.1`."""

from __future__ import annotations

import re

from primetime.core.files import source_files
from primetime.core.paths import project
from primetime.inventory.model import Inventory
from primetime.rolespec import role_folders
from primetime.rolespec.dependencies import role
from primetime.topology import NodeSpec

_PIN = re.compile(r"""["']([a-z0-9][a-z0-9.+-]+=\d[\w.+~:-]*)["']""")


def of_host(inventory: Inventory, node: NodeSpec) -> list[str]:
    """All texts of that form. A host keeps only a package that has this very version, so others do no harm."""
    own_roles = sorted(filter(role_folders.is_own, set(map(role, node.groups))))
    patterns = [f"roles/{name}/*.py" for name in own_roles]
    if role_folders.has_own_deploy():
        patterns += ["deploy.py", "tasks/**/*.py"]
    code = [file.read_text(errors="replace") for pattern in patterns for file in source_files(project(), pattern)]
    uncommented = re.sub(r"(?m)^\s*#.*", "", "\n".join(code))
    return sorted(set(_PIN.findall(f"{inventory.settings(node)!r}\n{uncommented}")))
