"""Optional parts cost nothing when they are not used, because their libraries are imported late."""

from __future__ import annotations

import subprocess
import sys

import pytest

OPTIONAL = {"libcloud", "psycopg"}


MODULES = (
    "primetime.agents.shipper.supervisor",
    "primetime.cli.parser",
    "primetime.cli.events",
    "primetime.cli.verify",
    "primetime.converge.engine.runner",
)


@pytest.mark.parametrize("module", MODULES)
def test_a_start_imports_no_library_of_an_optional_part(module: str) -> None:
    program = f"import sys, {module}; print(*sys.modules)"
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True)
    assert OPTIONAL & set(done.stdout.split()) == set()
