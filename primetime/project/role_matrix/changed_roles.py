"""Finds the roles that are affected by a change, in a project or in primetime's own repository.

A role depends on roles/ROLE and templates/ROLE, on other roles that it imports or renders or that share its host, and
on files that all roles share.
"""

from __future__ import annotations

import ast
import difflib
import re
from collections.abc import Iterable
from fnmatch import fnmatchcase
from pathlib import Path

from primetime.artifacts import KINDS
from primetime.core.paths import PROJECT_FILE, REPO, project, search_path
from primetime.project.git_history import Base, merge_base
from primetime.project.role_matrix.hosts import all_roles, host_of, own_roles
from primetime.rolespec.dependencies import role as role_of

# Folders that no host uses.
ELSEWHERE = ("bench", "docs", "inventories", "tests", "vagrant")
OF_A_KIND = {"jars": "jars"}  # folder → the only artifact built from it
PINS = ("requirements*", "pyproject.toml", "*.lock", "primetime-*.whl")  # files that can choose primetime's version
EVERY = "base"  # every role depends on it
_NAMED = re.compile(r"\b(?:roles|templates)[./]([a-z][a-z0-9]*)\b")
_OF_ONE_ROLE = re.compile(r"from roles\.(\w+)|if '(\w+)' in host\.groups:(?!.*\n(?:else|elif))", re.DOTALL)


def changed_since(revision: str) -> list[str]:
    """Roles affected by changes since the merge base with a revision. Raises PrimetimeError if git cannot tell."""
    is_project = project() != REPO
    base = merge_base(project(), revision, "--changed-since", PROJECT_FILE if is_project else "deploy.py")
    if not is_project:
        return reached(base.changed_files())
    return _depending_on({name for file in base.changed_files() for name in _changed_by(file, base)})


def reached(files: Iterable[str]) -> list[str]:
    """Roles affected by changed files of primetime itself."""
    parts = [Path(file).parts for file in files]
    changed = {part[1] for part in parts if part[0] in ("roles", "templates") and len(part) > 2}
    changed |= {role for part in parts if part[0] in OF_A_KIND for role in KINDS[OF_A_KIND[part[0]]][0]}
    return _depending_on({EVERY} if any(map(_shared, parts)) else changed)


def _depending_on(changed: set[str]) -> list[str]:
    return [role for role in all_roles() if changed & depends_on(role)]


def _shared(part: tuple[str, ...]) -> bool:
    """Whether a file concerns all roles: the package, deploy.py, group_data, and anything unknown at the top level."""
    of_one_role = part[0] in ("roles", "templates") and len(part) > 2
    page = len(part) == 1 and (part[0].endswith(".md") or part[0] in ("LICENSE", "Jenkinsfile"))
    hidden = part[0].startswith(".")  # .ci, .github
    return not (of_one_role or page or hidden or part[0] in (*ELSEWHERE, *OF_A_KIND))


def _changed_by(file: str, base: Base) -> set[str]:
    """The roles that a file of a project belongs to."""
    top, *below = Path(file).parts
    if top in ("roles", "templates"):
        return {below[0] if below[1:] else EVERY}
    if top == "group_data" and below:  # no test host has the settings of a topology
        return {EVERY if below == ["all.py"] else role_of(Path(below[0]).stem)}
    if file == "deploy.py":
        return _changed_in_deploy(*base.texts(file))
    if file == PROJECT_FILE:
        before, now = (re.findall(r"^\s*version\s*=\s*([^\s#]+)", text, re.MULTILINE) for text in base.texts(file))
        return {EVERY} if before != now else set()
    is_pin = top in (file, "ci") and any(fnmatchcase(Path(file).name, pattern) for pattern in PINS)
    if is_pin and "primetime" in "".join([file, *base.texts(file)]):
        return {EVERY}
    used = re.compile(rf"""["']{re.escape(top)}["'/]|\b(?:from|import) {re.escape(Path(top).stem)}\b""")
    return {role for role in own_roles() if used.search(_source(role))}


def _changed_in_deploy(before: str, now: str) -> set[str]:
    """The roles whose import or `if` has changed or moved. Any other statement runs on all hosts."""
    try:
        old, new = (
            [ast.unparse(node) for node in ast.parse(text).body if not _is_docstring(node)] for text in (before, now)
        )
    except SyntaxError:
        return {EVERY}
    changed = set()
    for kind, start, end, new_start, new_end in difflib.SequenceMatcher(None, old, new).get_opcodes():
        for statement in () if kind == "equal" else {*old[start:end], *new[new_start:new_end]}:
            if match := _OF_ONE_ROLE.match(statement):
                changed.add(role_of(match[1] or match[2]))
            elif statement != "from pyinfra import host":
                changed.add(EVERY)
    return changed


def _is_docstring(node: ast.stmt) -> bool:
    return isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)


def depends_on(role: str) -> set[str]:
    """A role and its transitive dependencies: roles named in its files, and roles on the same host."""
    reached: set[str] = set()
    waiting = {EVERY, role, *(role_of(name.replace("/", "_")) for name in host_of(role).roles)}
    while waiting:
        name = waiting.pop()
        reached.add(name)
        waiting |= set(_NAMED.findall(_source(name))) - reached
    return reached


def _source(role: str) -> str:
    folders = [place / top / role for place in search_path() for top in ("roles", "templates")]
    files = [path for folder in folders for path in folder.rglob("*") if path.suffix in (".py", ".j2")]
    return "\n".join(path.read_text(errors="replace") for path in files if path.is_file())
