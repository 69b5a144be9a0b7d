"""pyinfra has the version for whose private functions primetime/converge/pyinfra_patches.py was written."""

import ast
import hashlib
import importlib
import inspect
from pathlib import Path

import pyinfra
import pytest
from pyinfra.facts.files import File
from pyinfra.facts.systemd import SystemdStatus

from primetime.converge import shared_work
from primetime.core.paths import REPO

# What the patches replace, or count on: function → the start of its source's SHA-256.
KNOWN = {
    "api.facts:_get_fact": "be580e948b88",
    "api.facts:_handle_fact_kwargs": "b4b78457792b",
    "api.host:HostData": "9c2c79297f1d",
    "api.util:get_path_permissions_mode": "5ec0a0f88bab",
    "api.util:get_template": "0584eb32ed42",
    "api.util:get_caller_frameinfo": "cc4ab439fbe1",
    "api.util:get_operation_order_from_stack": "af13fe995eb5",
    "api.arguments:all_global_arguments": "e2f365132720",
    "api.arguments:pop_global_arguments": "acc87f2f3d50",
    "api.operation:solve_operation_consistency": "3c54b98d907a",
    "api.util:get_file_path": "fb213d0e70c9",
    "api.operations:_run_single_op": "a72dd0911a86",
    "api.operations:run_ops": "75f64cfecd91",
    "api.operation:_wrap_operation": "ab90364ac758",
    "api.operation:OperationMeta": "c4a8b13f529a",
    "operations.files:_raise_or_remove_invalid_path": "93755a1223be",
    "operations.crontab:crontab": "6a281f9ed222",
    "operations.util.service:handle_service_control": "cf057f2ddc13",
}


def test_pyinfra_s_exact_version_is_pinned() -> None:
    lines = (REPO / "requirements/run.in").read_text().splitlines()
    [pinned] = [line.split()[0] for line in lines if line.startswith("pyinfra")]
    assert pinned == f"pyinfra=={pyinfra.__version__}"


@pytest.mark.parametrize("name", KNOWN)
def test_the_patched_functions_are_unchanged(name: str) -> None:
    module, _, function = name.partition(":")
    path = importlib.import_module(f"pyinfra.{module}").__file__
    assert path is not None
    source = Path(path).read_text()
    found = [node for node in ast.parse(source).body if getattr(node, "name", "") == function]
    assert found, f"pyinfra {pyinfra.__version__} has no {name} any more: see primetime/converge/pyinfra_patches.py"
    digest = hashlib.sha256(str(ast.get_source_segment(source, found[0])).encode()).hexdigest()[:12]
    assert digest == KNOWN[name], (
        f"pyinfra {pyinfra.__version__} has changed {name}: read it, adapt primetime/converge/pyinfra_patches.py, run "
        f"the tests that DESIGN.md names, then write {digest} here"
    )


@pytest.mark.parametrize(
    ("command", "args", "kwargs"),
    [
        (File().command, ("/a",), {}),
        (SystemdStatus().command, (), {"services": "a"}),
        (lambda method, *rest, flag=True, **more: "", (), {"method": 1, "other": 2}),
    ],
)
def test_a_fact_gets_the_same_arguments_as_from_pyinfra(command, args, kwargs) -> None:
    given = shared_work.arguments_by_name(command, *args, **kwargs)
    assert given == inspect.getcallargs(command, *args, **kwargs)
