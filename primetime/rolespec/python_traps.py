"""Finds lines in a file of group_data/ that Python reads differently than people."""

from __future__ import annotations

import ast
import io
import tokenize
from collections.abc import Iterator
from pathlib import Path

from primetime.core.errors import Problem
from primetime.core.parsing.text_files import read_text
from primetime.rolespec.settings import setting_names

_WRITTEN_BY_HAND = 100_000  # characters; a longer file is generated, and would delay each plan


def problems(file: Path) -> Iterator[Problem]:
    """The file must be valid Python."""
    text = read_text(file, "a Python file")
    if len(text) > _WRITTEN_BY_HAND:
        return
    for line in _joined_texts(text):
        hint = "add a comma, or put both in round brackets if they are one entry"
        yield Problem(f"{file}:{line}: Python joins this text to the one before it", hint)
    for name, first, line in _repeated_settings(ast.parse(text)):
        yield Problem(f"{file}:{line}: {name} replaces the value of line {first}", "keep one of them")


def _joined_texts(text: str) -> Iterator[int]:
    """The lines of the texts in a list that follow another one without a comma."""
    brackets = [""]
    previous = tokenize.NL
    for token in tokenize.generate_tokens(io.StringIO(text, newline=None).readline):
        if token.type in (tokenize.NL, tokenize.COMMENT):
            continue
        if token.type == tokenize.OP and token.string in "([{":
            brackets.append(token.string)
        elif token.type == tokenize.OP and token.string in ")]}":
            brackets.pop()
        elif token.type == previous == tokenize.STRING and brackets[-1] == "[":
            yield token.start[0]
        previous = token.type


def _repeated_settings(module: ast.Module) -> Iterator[tuple[str, int, int]]:
    """(name, first line, second line) of each setting that is assigned again before anything has read it."""
    unread: dict[str, int] = {}
    for statement in module.body:
        for node in ast.walk(statement):
            if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Load):
                unread.pop(node.id, None)
        match statement:
            case ast.Assign(targets=[ast.Name(id=name)]) | ast.AnnAssign(target=ast.Name(id=name)):
                if name in unread and name in setting_names():
                    yield name, unread[name], statement.lineno
                unread[name] = statement.lineno
