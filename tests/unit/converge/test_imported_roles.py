"""primetime's deploy.py imports a role only for a host that has it."""

import ast
import subprocess
import sys
from pathlib import Path

import pytest

from primetime.core.paths import REPO, child_environment
from primetime.project.project_checks import declarations
from primetime.rolespec.built_in import BUILT_IN

pytestmark = pytest.mark.merge

# Loads deploy.py for a host with Redis alone, and prints the modules.
PROGRAM = """
import sys
from pathlib import Path
import primetime.converge.engine.runner
from tests.support.hosts.every_role import prepared

groups = {"redis": {"roles": ["redis"], "count": 1, "memory_mb": 512}}
declared = {"name": "lone", "provider": "nspawn", "image": "bookworm", "partial": True, "groups": groups}
with prepared(declared, Path(sys.argv[1])):
    print(*sys.modules)
"""


def test_only_the_roles_of_the_hosts_are_imported(tmp_path: Path) -> None:
    command = [sys.executable, "-c", PROGRAM, str(tmp_path)]
    done = subprocess.run(command, cwd=REPO, env=child_environment(), capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    imported = {role for role in BUILT_IN if f"roles.{role}.deploy" in done.stdout.split()}
    assert imported == {"base", "redis"}


def test_each_step_imports_the_function_that_it_calls() -> None:
    """A name from an earlier step would be missing on a host without that step."""
    module = ast.parse((REPO / "deploy.py").read_text())
    steps = [node.body for node in module.body if isinstance(node, ast.If)]
    assert steps
    for imported, called in steps:
        assert ast.unparse(called) == f"{imported.names[0].name}()"


def test_check_runs_the_import_of_a_role_that_no_host_has() -> None:
    module = ast.parse('if "nagios" in host.groups:\n    from roles.nagios.deploy import nagois')
    with pytest.raises(ImportError, match="nagois"):
        declarations._run_imports_of_roles(module, REPO / "deploy.py")
