"""The bundles of programs for hosts contain every module that the programs import."""

import ast
from pathlib import Path

import pytest

from primetime.artifacts.bundle import GUARD, SHIPPER, STREAM, WAREHOUSE, WORKER, Bundle
from primetime.core.paths import REPO


def imported(file: Path) -> set[Path]:
    """The files of ours that a file needs, late imports included."""
    found = set()
    for node in ast.walk(ast.parse((REPO / file).read_text())):
        if isinstance(node, ast.ImportFrom) and (node.module or "").startswith("primetime"):
            package = Path(*str(node.module).split("."))
            for name in (alias.name for alias in node.names):
                places = (package / f"{name}.py", package / name / "__init__.py", package.with_suffix(".py"))
                places += (package / "__init__.py",)
                found.add(next(place for place in places if (REPO / place).exists()))
    return found


@pytest.mark.parametrize(
    ("bundle", "program"),
    [
        (SHIPPER, "shipper/__main__.py"),
        (SHIPPER, "shipper/spool_survey.py"),
        (GUARD, "guard/__main__.py"),
        (WAREHOUSE, "audience/__main__.py"),
        (WORKER, "worker/__main__.py"),
        (STREAM, "stream_reader/__main__.py"),
    ],
    ids=["shipper", "survey", "guard", "warehouse", "worker", "stream"],
)
def test_a_bundle_has_every_module_that_its_program_imports(bundle: Bundle, program: str) -> None:
    bundled = {path.relative_to(REPO) for path in bundle._sources()}
    waiting, seen = [Path("primetime/agents", program)], set[Path]()
    while waiting:
        file = waiting.pop()
        if file not in seen:
            seen.add(file)
            waiting += imported(file)
    assert sorted(map(str, seen - bundled)) == []


def test_the_description_of_a_format_is_in_no_bundle() -> None:
    """Its edit would otherwise give the bundle a new version, and restart the service."""
    assert (REPO / "primetime/data/storage/spool/FORMAT.md").is_file()
    sources = [path for bundle in (SHIPPER, GUARD, STREAM) for path in bundle._sources()]
    assert [path for path in sources if path.suffix == ".md"] == []
