"""Reads the folders in a project's roles/, without running any of their code."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterable
from pathlib import Path

from primetime.core.errors import UsageError
from primetime.core.files import source_files
from primetime.core.parsing import inputs
from primetime.core.paths import REPO, project
from primetime.rolespec.built_in import BUILT_IN

RESERVED = ("all", "controller", "public")  # a group of pyinfra, and sources of Endpoint.open_to
# As `init` writes it. After a change of this text, earlier projects would converge more slowly.
PLAIN_DEPLOY = '''\
"""Roles and operations of this project, in start order. `pyinfra inventory.py deploy.py` runs them too."""

from primetime.converge.all_roles import apply_roles

apply_roles()  # plain pyinfra applies the topology's roles too
'''
_READ_WHOLE = ("roles/*/*.py", "roles/requirements.txt", "templates/**/*.j2", "roles/*/templates/**/*.j2")


def require_sizes() -> None:
    """UsageError if a role's code or template is too large to be read."""
    for file in (file for pattern in _READ_WHOLE for file in source_files(project(), pattern)):
        inputs.require_size(file.stat().st_size, str(file), "a smaller file, and upload large data with files.put")


def deploy_file(role: str) -> Path:
    """The deploy.py of a project's role, whether it exists or not."""
    return project() / "roles" / role / "deploy.py"


def is_own(role: str) -> bool:
    """Whether a name is that of a project's role with a deploy.py."""
    return not refusal(role) and deploy_file(role).is_file()


def has_own_deploy() -> bool:
    """Whether the project has a deploy.py besides primetime's. One that only serves plain pyinfra does not count."""
    file = project() / "deploy.py"
    if project() == REPO or not file.is_file():
        return False
    with file.open(errors="replace") as opened:
        return opened.read(len(PLAIN_DEPLOY) + 1) != PLAIN_DEPLOY


def are_built_in(groups: Iterable[str]) -> bool:
    """Whether no code of the project takes part in a converge of these inventory groups."""
    used = {group.partition("_")[0] for group in groups}
    return not has_own_deploy() and not any((project() / "roles" / name).is_dir() for name in used.difference(BUILT_IN))


def without_settings() -> list[str]:
    """The project's roles that have a deploy.py, but no settings.py."""
    folders = [file.parent for file in sorted(project().glob("roles/*/deploy.py"))]
    return [folder.name for folder in folders if not (folder / "settings.py").exists() and not refusal(folder.name)]


def only_alerts() -> list[str]:
    """The project's folders with an alerts.py that are no role. Their alerts apply to every topology."""
    roles = []
    for file in sorted(project().glob("roles/*/alerts.py")):
        is_role = any(file.with_name(name).exists() for name in ("deploy.py", "settings.py"))
        if not is_role and not refusal(file.parent.name):
            roles.append(file.parent.name)
    return roles


def misnamed_folders() -> list[str]:
    """The project's folders that have a deploy.py, but a name that no role can have."""
    names = [file.parent.name for file in sorted(project().glob("roles/*/deploy.py"))]
    return [name for name in names if refusal(name) and not (project() == REPO and name in BUILT_IN)]


def lacks_deploy(name: str) -> bool:
    """Whether the project has a folder for such a role, but without its deploy.py."""
    folder = project() / "roles" / name
    return not refusal(name) and folder.is_dir() and not (folder / "deploy.py").exists()


def refusal(name: str) -> str:
    """Why a project's role cannot have this name; empty if it can."""
    if not re.fullmatch(r"[a-z][a-z0-9]*", name):
        return "the name of a role is one word of lower-case letters and digits"
    is_hidden = project() != REPO and (REPO / "roles" / name).is_dir()  # Python would import that folder
    return "primetime uses this name" if name in (*RESERVED, *BUILT_IN) or is_hidden else ""


def named_in_deploy() -> set[str]:
    """The roles for which the project's deploy.py has a condition. Raises SyntaxError."""
    file = project() / "deploy.py"
    nodes = list(ast.walk(_parse_module(file))) if file.is_file() else []
    arguments = {node.value for node in nodes if isinstance(node, ast.keyword)}  # as in service="nginx"
    within_arguments = {node for argument in arguments for node in ast.walk(argument)}
    return {str(node.value) for node in nodes if isinstance(node, ast.Constant) and node not in within_arguments}


def is_library(role: str) -> bool:
    """Whether a folder without settings.py is imported by others, and has no condition of its own in deploy.py."""
    if role not in without_settings():
        return False
    files = [file for file in source_files(project(), "roles/*/*.py") if file.parent.name != role]
    text = "\n".join(file.read_text(errors="replace") for file in (*files, *project().glob("deploy.py")))
    has_condition = re.search(rf"""["']{role}["'] in host\.groups""", text)
    return bool(re.search(rf"\broles(\.| import ){role}\b|from \.\.{role}\b", text)) and not has_condition


def is_script(file: Path) -> bool:
    """Whether a file may call operations at its top level, so that it cannot be imported. Raises SyntaxError."""
    return any(isinstance(node, ast.Call) for node in _top_level(_parse_module(file)))


def entry_point(role: str) -> str:
    """The function to call after a role's deploy.py has run; empty if the file does the work itself.

    It has the role's name, or is the only @deploy that the file does not use. Raises UsageError and SyntaxError.
    """
    file = deploy_file(role)
    module = _parse_module(file)
    used = {node.id for node in ast.walk(module) if isinstance(node, ast.Name)}
    called = {ast.unparse(node.func) for node in _top_level(module) if isinstance(node, ast.Call)}
    functions = [node for node in module.body if isinstance(node, ast.FunctionDef)]
    if role in {node.name for node in functions}:
        return "" if role in called else role
    deploys = [node.name for node in functions if "deploy(" in "".join(map(ast.unparse, node.decorator_list))]
    unused = [name for name in deploys if name not in used]
    if called & {*deploys} or (called and not unused):
        return ""
    if len(unused) != 1:
        hint = f"call its operations at the top level, or in a function {role}()"
        if file.with_name("alerts.py").exists() and not functions:
            hint += "; for alerts alone, delete this file, and list the role in no topology"
        raise UsageError(f"{file}: the role {role} is never applied", hint)
    return unused[0]


def _top_level(module: ast.Module) -> list[ast.AST]:
    statements = [node for node in module.body if not isinstance(node, ast.FunctionDef | ast.ClassDef)]
    statements = [node for node in statements if not ast.unparse(node).startswith("if __name__ == '__main__'")]
    return [node for statement in statements for node in ast.walk(statement)]


def _parse_module(file: Path) -> ast.Module:
    return ast.parse(file.read_bytes(), str(file))
