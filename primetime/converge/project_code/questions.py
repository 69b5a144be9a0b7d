"""Finds the questions to a host on whose answers an operation depends.

A role may declare something only while it is missing, as in `if not host.get_fact(File, key): files.put(...)`. Its
absence in the next converge then withdraws nothing. The calls that ask are observed. Only the way of their answers
through variables and branches is read from the source, and in doubt an operation depends on an answer.
"""

from __future__ import annotations

import ast
import functools
import hashlib
import linecache
import sys
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from itertools import islice
from types import CodeType, FrameType
from typing import NamedTuple

_LIBRARIES = ("pyinfra", "pyinfra_cli", "gevent", *sys.stdlib_module_names)
_MUTATORS = ("add", "append", "clear", "discard", "extend", "insert", "pop", "remove", "setdefault", "update")
_FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef)

Point = tuple[int, int]  # line and column


class Call(NamedTuple):
    """A frame of a project's code, with the offset of its running instruction."""

    code: CodeType
    offset: int

    @property
    def file(self) -> str:
        return self.code.co_filename

    @property
    def end(self) -> Point:
        """The end of the running expression, which identifies it."""
        _, line, _, column = next(islice(self.code.co_positions(), self.offset // 2, None))
        return line or 0, column or 0


class Question(NamedTuple):
    """A fact, or the `will_change` of an operation, that a role has read while it was loaded."""

    subject: str
    answer: str
    stack: tuple[Call, ...]
    is_fact: bool = True


def calling_stack() -> tuple[Call, ...]:
    """The running calls of a project's code and of its packages, the innermost first."""
    calls: list[Call] = []
    frame: FrameType | None = sys._getframe(1)
    while frame:
        package = str(frame.f_globals.get("__name__")).partition(".")[0]
        if package == "primetime" and calls:
            break
        if package != "primetime" and package not in _LIBRARIES:
            calls.append(Call(frame.f_code, frame.f_lasti))
        frame = frame.f_back
    return tuple(calls)


def digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:16]


class _Statement(NamedTuple):
    """The parts of a statement outside of its blocks, and the questions that decide whether it runs."""

    parts: Sequence[ast.AST]
    scopes: tuple[ast.AST, ...]
    decided_by: frozenset[str]


class Dependence:
    """The flow of one role's answers through its source. Each method returns the subjects of questions."""

    def __init__(self, questions: Sequence[Question], stacks: Iterable[Sequence[Call]]) -> None:
        self._subjects = {question.subject for question in questions}
        self._asked = defaultdict[str, set[tuple[Point, str]]](set)
        for question in questions:
            for call in question.stack:
                self._asked[call.file].add((call.end, question.subject))
        self._variables = defaultdict[tuple[ast.AST | None, str], set[str]](set)
        self._statements: dict[str, list[_Statement]] = {}
        if questions:
            self._follow({*self._asked, *(call.file for stack in stacks for call in stack)})

    def of_stack(self, stack: Sequence[Call]) -> set[str]:
        """The questions that may decide whether these calls are made, or with which arguments."""
        return set[str]().union(*(self._of_call(call.file, call.end) for call in stack if self._subjects))

    def of_source(self, names: Iterable[str]) -> set[str]:
        """The same for the calls with these names from `name_calls`, whether they have run or not."""
        wanted = set(names)
        subjects = set[str]()
        for file in self._statements:
            for end, name in _names_of_calls(_read(file)).items():
                if name in wanted:
                    subjects |= self._of_call(file, end)
        return subjects

    def _of_call(self, file: str, end: Point) -> set[str]:
        for statement in self._statements.get(file, ()):
            if any(_contains(part, end) for part in statement.parts):
                return self._read_by(file, statement, end) | statement.decided_by
        return self._subjects  # its source is unknown

    def _follow(self, files: Iterable[str]) -> None:
        trees = {file: _parse(_read(file)) for file in files}
        while True:  # a function may read a variable that a later line assigns
            known = self._count_flows()
            for file, tree in trees.items():
                self._statements[file] = []
                self._visit(file, tree.body, (tree,), frozenset())
            if self._count_flows() == known:
                return

    def _count_flows(self) -> int:
        return sum(map(len, self._variables.values()))

    def _visit(
        self, file: str, block: Sequence[ast.stmt], scopes: tuple[ast.AST, ...], decided_by: frozenset[str]
    ) -> frozenset[str]:
        """Returns the questions that decide whether the block is left early."""
        leaving = frozenset[str]()
        for node in block:
            statement = _Statement(list(_parts_of(node)), scopes, decided_by | leaving)
            self._statements[file].append(statement)
            subjects = statement.decided_by | self._read_by(file, statement)
            for variable in _assigned_by(statement):
                self._variables[variable] |= subjects
            if isinstance(node, ast.Return | ast.Break | ast.Continue):
                leaving |= statement.decided_by
            elif isinstance(node, _FUNCTIONS):
                self._visit(file, node.body, (*scopes, node), frozenset())
                continue
            elif isinstance(node, ast.Try):
                subjects |= self._read_by(file, statement._replace(parts=node.body))
            exits = [self._visit(file, inner, scopes, subjects) for inner in _blocks_of(node)]
            if not _is_loop_without_return(node):
                leaving = leaving.union(*exits)
        return leaving

    def _read_by(self, file: str, statement: _Statement, own: Point | None = None) -> set[str]:
        """The answers that a statement reads, apart from those that only the call at `own` gets or causes."""
        subjects = set[str]()
        nodes = [node for part in statement.parts for node in ast.walk(part)]
        around_own = {own, *(_end_of(node) for node in nodes if own and _is_call_around(node, own))}
        for end, subject in self._asked[file]:
            if end not in around_own and any(_contains(part, end) for part in statement.parts):
                subjects.add(subject)
        for node in nodes:
            if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Load):
                for scope in (None, *statement.scopes):
                    subjects |= self._variables[scope, node.id]
            elif isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Load):
                subjects |= self._variables[None, node.attr]
        return subjects


def name_calls(stack: Sequence[Call]) -> list[str]:
    """A digest of each call's text. It stays the same if the call moves."""
    names = (_names_of_calls(_read(call.file)).get(call.end) for call in stack)
    return sorted(set(filter(None, names)))


def _assigned_by(statement: _Statement) -> Iterator[tuple[ast.AST | None, str]]:
    """(function, name) of each variable. Attributes and the names of modules have no function, since all see them."""
    scope = statement.scopes[-1] if len(statement.scopes) > 1 else None
    for part in statement.parts:
        for node in ast.walk(part):
            is_stored = isinstance(getattr(node, "ctx", None), ast.Store)
            is_mutation = isinstance(node, ast.Attribute) and node.attr in _MUTATORS
            target = node
            if isinstance(node, ast.Attribute | ast.Subscript) and (is_mutation or isinstance(node, ast.Subscript)):
                target = node.value
            if isinstance(target, ast.Name) and (is_stored or is_mutation):
                yield scope, target.id
            elif isinstance(target, ast.Attribute) and (is_stored or is_mutation):
                yield None, target.attr


def _parts_of(node: ast.AST) -> Iterator[ast.AST]:
    if isinstance(node, ast.Import | ast.ImportFrom):
        yield node
        return
    for child in ast.iter_child_nodes(node):
        if isinstance(child, ast.expr):
            yield child
        elif not isinstance(child, ast.stmt):  # such as the item of a `with`
            yield from _parts_of(child)


def _blocks_of(node: ast.AST) -> Iterator[Sequence[ast.stmt]]:
    for name in ("body", "orelse", "finalbody"):
        yield getattr(node, name, ())
    for clause in (*getattr(node, "handlers", ()), *getattr(node, "cases", ())):
        yield clause.body


def _is_loop_without_return(node: ast.AST) -> bool:
    return isinstance(node, ast.For | ast.While) and not any(isinstance(each, ast.Return) for each in ast.walk(node))


def _is_call_around(node: ast.AST, point: Point) -> bool:
    return isinstance(node, ast.Call | ast.Attribute) and _contains(node, point)


def _contains(node: ast.AST, point: Point) -> bool:
    start = (getattr(node, "lineno", 0), getattr(node, "col_offset", 0))
    return start < point <= _end_of(node)


def _end_of(node: ast.AST) -> Point:
    return getattr(node, "end_lineno", 0), getattr(node, "end_col_offset", 0)


def _read(file: str) -> str:
    linecache.checkcache(file)
    return "".join(linecache.getlines(file))


@functools.cache
def _parse(source: str) -> ast.Module:
    return ast.parse(source)


@functools.cache
def _names_of_calls(source: str) -> dict[Point, str]:
    calls = [node for node in ast.walk(_parse(source)) if isinstance(node, ast.Call)]
    return {_end_of(call): digest(ast.unparse(call)) for call in calls}
