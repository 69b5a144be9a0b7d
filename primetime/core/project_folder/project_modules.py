"""The Python code of a project outside of roles/: config.py, and the modules that its deploys import."""

from __future__ import annotations

import ast
import sys
from collections.abc import Callable, Iterator
from contextlib import suppress
from importlib.machinery import ModuleSpec, PathFinder
from pathlib import Path

from primetime.core.files import source_files
from primetime.core.parsing.text_files import decoded
from primetime.core.paths import REPO, project

_ENTRIES = ("deploy.py", "group_data", "roles")


class _ProjectFirst:
    """Makes `import deploy` and `import tests` find the project's files instead of primetime's."""

    @staticmethod
    def find_spec(name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        if path is not None or name in ("primetime", "roles") or not (name == "deploy" or (REPO / name).is_dir()):
            return None
        own = PathFinder.find_spec(name, [str(project())])
        if own and not own.loader:  # a folder without __init__.py, whose path would follow sys.path
            own.submodule_search_locations = [str(project() / name), str(REPO / name)]
        other = PathFinder.find_spec(name, [entry for entry in sys.path if entry not in (str(REPO), "")])
        return other if other and other.loader else own


def is_bundled() -> bool:
    """Whether this is the copy of a project on an instance of EC2."""
    return project() == REPO / "project"


def make_importable() -> None:
    """Let this process import from the project's folder, after all installed packages, as pyinfra does."""
    if project() != REPO and str(project()) not in sys.path:
        sys.path.append(str(project()))
    if project() != REPO and _ProjectFirst not in sys.meta_path:
        sys.meta_path.insert(0, _ProjectFirst)


def has_config() -> bool:
    """Whether the project has a config.py for pyinfra. Another program's must not be run, or sent to hosts."""
    file = project() / "config.py"
    return file.is_file() and "pyinfra" in decoded(file.read_bytes(), str(file), errors="replace")


def imported_names(skips: Callable[[Path], bool] = lambda _: False) -> list[str]:
    """Names of the files and folders at the project's top level that are such code. Computed imports are not found.

    `skips` says whether to ignore the imports of a file.
    """
    if project() == REPO:
        return []
    waiting = list(_ENTRIES)
    if has_config():
        waiting.append("config.py")
    reached = set[str]()
    while waiting:
        name = waiting.pop()
        if name in reached:
            continue
        files = source_files(project() / name, "**/*.py")
        if not files:
            continue
        reached.add(name)
        searched = [file for file in files if not skips(file)]
        imported = {module for file in searched for module in _imports(file)}
        own_modules = imported - {"primetime", "pyinfra", *sys.stdlib_module_names}
        waiting += own_modules
        waiting += [f"{module}.py" for module in own_modules]
    return sorted(reached - {*_ENTRIES})


def _imports(file: Path) -> Iterator[str]:
    with suppress(SyntaxError, ValueError):  # reported when the file is run
        for node in ast.walk(ast.parse(file.read_bytes())):
            if isinstance(node, ast.Import):
                yield from (alias.name.partition(".")[0] for alias in node.names)
            elif isinstance(node, ast.ImportFrom) and node.module and not node.level:
                yield node.module.partition(".")[0]
