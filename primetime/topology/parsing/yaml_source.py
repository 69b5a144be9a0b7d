"""Reads a topology file, or another YAML file that people write, and records the position of each value."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from itertools import chain
from pathlib import Path
from typing import Any

import yaml

from primetime.core import notices
from primetime.core.errors import Problem, UsageError, joined, prefixed
from primetime.core.parsing import yaml_text
from primetime.core.parsing.text_files import read_text
from primetime.topology.parsing import yaml_traps

_MERGE = "tag:yaml.org,2002:merge"
_TEXT = "tag:yaml.org,2002:str"
MAX_REPEATED = 1_000_000  # values; 5,000 shows that merge ten keys each repeat 100,000
_FREE_TEXT = ("polls", "title", "tags", "env", "reason", "owner")  # keys of topologies and of exceptions


@dataclass(frozen=True)
class Source:
    """The content of a file, with the positions of its values."""

    where: str  # the file, as the user wrote it
    data: Any
    root: yaml.Node | None
    bases: tuple[Source, ...] = ()  # the files that it extends, the nearest first

    def at(self, *path: str | int) -> str:
        """`file:line:column` of the value at `path`, or else of the last existing key on the way."""
        node, mark = self.root, None
        for step in path:
            key, value = self._step(node, step)
            if value is None:
                break
            node, mark = value, (value if step == path[-1] else key or value).start_mark
        return self._place(mark)

    def text_at(self, *path: str | int) -> str:
        """The value at `path` exactly as written: `500.000`, where `data` has 500.0; empty for a list."""
        node = self.root
        for step in path:
            _, node = self._step(node, step)
        return str(node.value) if isinstance(node, yaml.ScalarNode) else ""

    def key(self, *path: str | int) -> str:
        """`file:line:column` of the last key of `path`."""
        node, mark = self.root, None
        for step in path:
            key, node = self._step(node, step)
            mark = key.start_mark if key else mark
        return self._place(mark)

    def _place(self, mark: yaml.Mark | None) -> str:
        """An inherited value's mark has the name of its file."""
        if mark is None:
            return f"{self.where}:1:1"
        return f"{self.where if mark.name == yaml_text.UNNAMED else mark.name}{_position(mark)}"

    def _step(self, node: yaml.Node | None, step: str | int) -> tuple[yaml.Node | None, yaml.Node | None]:
        """(key, value) one step down. The last match counts, because merged keys (`<<`) come first."""
        if isinstance(node, yaml.MappingNode):
            if node not in self._pairs:
                self._pairs[node] = {key.value: (key, value) for key, value in node.value}
            return self._pairs[node].get(step, (None, None))
        if isinstance(node, yaml.SequenceNode) and isinstance(step, int) and step < len(node.value):
            return None, node.value[step]
        return None, None

    @cached_property
    def _pairs(self) -> dict[yaml.Node, dict[str | int, tuple[yaml.Node, yaml.Node]]]:
        """The index of each mapping that was searched, so that reading all of its keys takes linear time."""
        return {}


def read(path: Path) -> str:
    """The text of a topology file. Raises UsageError."""
    if path.is_dir():
        raise UsageError(
            f"{path} is a directory", hint=f"choose a topology file in it, for example {path / 'demo.yml'}"
        )
    return read_text(path, "a topology file")


def source(text: str, where: str, *, named: bool = False) -> Source:
    """Parse YAML text with unique text keys. With `named`, each node knows its file. Raises UsageError."""
    root = None
    try:
        root = yaml_text.compose(text, where if named else yaml_text.UNNAMED)
        problems = list(_problems(root, where, text)) if root else []
        if problems:
            raise UsageError(joined(problems))
        if root and "*" in text:
            _limit_aliases(root, where)
        _warn_of_cut_texts(root, where, text)
        return Source(where, yaml_text.construct(root), root)
    except RecursionError as error:
        raise UsageError(f"{where}: lists or mappings are nested too deeply: a topology has four levels") from error
    except yaml.YAMLError as error:
        raise UsageError(prefixed(f"{where}", _not_yaml(error, text))) from error
    except ValueError as error:  # for example an impossible date
        reason, hint = str(error), "write it in quotes"
        if reason.startswith(("day ", "month ")):
            reason, hint = "no calendar has this date", "write year-month-day, or put it in quotes if it is a name"
        raise UsageError(f"{where}{_culprit(root)}: not YAML: {reason}", hint=hint) from error


def serialized(root: yaml.Node) -> str:
    """The text of nodes that were read. A key that overrides a merged one (`<<`) would otherwise appear twice."""
    for node in _nodes(root):
        if isinstance(node, yaml.MappingNode):
            node.value = list({key.value: (key, value) for key, value in node.value}.values())
    return str(yaml.serialize(root))


def _limit_aliases(root: yaml.Node, where: str) -> None:
    """Aliases of aliases multiply, so a few lines can stand for billions of values. Merge keys copy them all."""
    sizes, repeated = dict[yaml.Node, int](), 0

    def size(node: yaml.Node) -> int:
        nonlocal repeated
        if node in sizes:
            repeated += sizes[node]
            if repeated > MAX_REPEATED:
                problem = f"aliases and merge keys repeat more than {MAX_REPEATED:,} values"
                raise UsageError(f"{where}{_position(node.start_mark)}: {problem}", hint="use fewer aliases of aliases")
        else:
            sizes[node] = 1  # also for an alias inside its own value
            if isinstance(node, yaml.CollectionNode):
                children = chain(*node.value) if isinstance(node, yaml.MappingNode) else node.value
                sizes[node] += sum(map(size, children))
        return sizes[node]

    size(root)


def _warn_of_cut_texts(root: yaml.Node | None, where: str, text: str) -> None:
    """No refusal, since such a file is valid YAML. After other values, `#word` is an ordinary comment."""
    for node in _free_text_nodes(root):
        if isinstance(node, yaml.ScalarNode) and (problem := yaml_traps.cut_text(text, node)):
            notices.send(f"warning: {where}{_position(node.start_mark)}: {problem}")


def _free_text_nodes(root: yaml.Node | None) -> Iterator[yaml.Node]:
    mappings = (node for node in _nodes(root) if isinstance(node, yaml.MappingNode))
    for mapping in mappings:
        for key, value in mapping.value:
            if key.value in _FREE_TEXT:
                yield from _nodes(value)


def _culprit(root: yaml.Node | None) -> str:
    """The position of the first value that cannot be converted."""
    for node in _nodes(root):
        try:
            if isinstance(node, yaml.ScalarNode):
                yaml_text.construct(node)
        except ValueError:
            return _position(node.start_mark)
    return ""


def _position(mark: yaml.Mark) -> str:
    return f":{mark.line + 1}:{mark.column + 1}"


def _nodes(root: yaml.Node | None) -> Iterator[yaml.Node]:
    """Every node once, even with several aliases, in the order of lines."""
    waiting, seen = [root] if root else [], set()
    while waiting:
        node = waiting.pop()
        if id(node) in seen:
            continue
        seen.add(id(node))
        yield node
        if isinstance(node, yaml.SequenceNode):
            waiting += reversed(node.value)
        elif isinstance(node, yaml.MappingNode):
            waiting += reversed([value for _, value in node.value])


def _not_yaml(error: yaml.YAMLError, text: str) -> Problem:
    """The position and the reason, with a hint for common mistakes."""
    if isinstance(error, yaml.reader.ReaderError):
        line = text.count("\n", 0, error.position) + 1
        return Problem(f":{line}: not YAML: it contains a control character (#x{error.character:04x})", "remove it")
    mark = getattr(error, "problem_mark", None)
    position = _position(mark) if mark else ""
    if mark and (trap := yaml_traps.odd_space(text, mark.line)):
        return trap
    problem = str(getattr(error, "problem", error))
    if "'`'" in problem:
        return Problem(f"{position}: not YAML: a backtick: if these lines come from a web page, remove its ```")
    if "'\\t'" in problem:
        return Problem(f"{position}: not YAML: a tab: indent with spaces")
    if mark and "expected ','" in problem and text[mark.index : mark.index + 1] in ("[", "{"):
        hint = "if this bracket belongs to a value, put that value in quotes"
        return Problem(f"{position}: not YAML: {problem}", hint)
    if hint := yaml_traps.hint_for_error(problem, error):
        return Problem(f"{position}: not YAML: {problem}", hint)
    return prefixed(f"{position}: not YAML: ", problem)


def _problems(root: yaml.Node, where: str, text: str) -> Iterator[Problem]:
    """Duplicate keys (YAML silently uses the last one), keys that are not text, and numbers that YAML reads differently
    than people."""
    for node in _nodes(root):
        if isinstance(node, yaml.ScalarNode) and (problem := yaml_traps.number(node)):
            yield prefixed(f"{where}{_position(node.start_mark)}: ", problem)
        if not isinstance(node, yaml.MappingNode):
            continue
        first: dict[str, int] = {}
        for key, _ in node.value:
            if key.tag == _TEXT and key.value not in first:
                first[key.value] = key.start_mark.line + 1
            elif key.tag == _TEXT:
                position = f"{where}{_position(key.start_mark)}"
                yield Problem(
                    f"{position}: {key.value} is already defined in line {first[key.value]}", "keep one of them"
                )
            elif key.tag != _MERGE:
                shown = key.value if isinstance(key, yaml.ScalarNode) else "a list or mapping"
                hint = yaml_traps.comma(text, key) or "write a name, or put it in quotes"
                yield Problem(f"{where}{_position(key.start_mark)}: key {shown} is not a string in YAML", hint)
