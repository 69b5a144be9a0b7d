"""Compares the calls of pyinfra's operations in a project's code with their signatures, without running them."""

import ast
import importlib
import inspect
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from types import ModuleType

from primetime.core.errors import Problem
from primetime.core.files import source_files
from primetime.core.messages.suggestions import key_suggestion
from primetime.core.paths import REPO, project
from primetime.rolespec.built_in import BUILT_IN

_PACKAGE = "pyinfra.operations"


def problems() -> Iterator[str]:
    files = [file for file in source_files(project(), "roles/*/*.py") if file.parent.name not in BUILT_IN]
    if project() != REPO:
        files += [*source_files(project(), "deploy.py"), *source_files(project(), "tasks/**/*.py")]
    for file in files:
        with suppress(SyntaxError, ValueError):  # importing the file reports it
            yield from map(str, _in_file(file))


def _in_file(file: Path) -> Iterator[Problem]:
    nodes = list(ast.walk(ast.parse(file.read_bytes())))
    modules = _imported_modules(nodes)
    for node in nodes:
        match node:
            case ast.Call(func=ast.Attribute(value=ast.Name(id=name), attr=operation)) if name in modules:
                if problem := _in_call(node, modules[name], operation):
                    yield Problem(f"{file}:{node.lineno}: {name}.{operation} {problem.message}", problem.hint)


def _imported_modules(nodes: list[ast.AST]) -> dict[str, ModuleType]:
    """The modules of operations, by the names that stand for nothing else in the file."""
    others = {node.id for node in nodes if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store)}
    others |= {node.arg for node in nodes if isinstance(node, ast.arg)}
    modules = {}
    for node in nodes:
        if not isinstance(node, ast.ImportFrom):
            continue
        for alias in node.names:
            if node.module != _PACKAGE:
                others.add(alias.asname or alias.name)
                continue
            with suppress(ImportError):  # importing the file reports it
                modules[alias.asname or alias.name] = importlib.import_module(f"{_PACKAGE}.{alias.name}")
    return {name: module for name, module in modules.items() if name not in others}


def _in_call(call: ast.Call, module: ModuleType, name: str) -> Problem | None:
    if not hasattr(module, name):
        operations = [each for each, value in vars(module).items() if hasattr(value, "_inner")]
        return Problem("does not exist", key_suggestion(name, operations) or f"choose from {', '.join(operations)}")
    function = getattr(getattr(module, name), "_inner", None)
    if function is None:
        return None
    parameters = inspect.signature(function).parameters.values()
    named = [each for each in parameters if each.kind not in (each.VAR_KEYWORD, each.VAR_POSITIONAL)]
    names = [each.name for each in named]
    given = [keyword.arg for keyword in call.keywords]
    takes_any = any(each.kind is each.VAR_KEYWORD for each in parameters)
    unknown = [word for word in given if word and word not in (*names, "name") and not word.startswith("_")]
    if unknown and not takes_any:
        return Problem(f"has no argument {unknown[0]}", _hint_for_argument(unknown[0], names))
    is_unpacked = None in given or any(isinstance(argument, ast.Starred) for argument in call.args)
    lacking = [each.name for each in named[len(call.args) :] if each.default is each.empty and each.name not in given]
    if lacking and not is_unpacked:
        return Problem(f"needs the argument {lacking[0]}")
    return None


def _hint_for_argument(word: str, names: list[str]) -> str:
    from pyinfra.api.arguments import all_global_arguments  # imported late: slow

    if f"_{word}" in dict(all_global_arguments()):
        return f"write _{word}"
    return f"its arguments are {', '.join(names)}"
