"""The only parser of YAML. PyYAML has two, and only libyaml accepts a question mark inside braces."""

from __future__ import annotations

import io
import re
from typing import Any

import yaml

UNNAMED = "<unicode string>"  # the name in the marks of a text without a file
# libyaml is twice as fast, but crashes on deeply nested files, which the slow parser handles
_FAST = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
_BRACKET = re.compile(r"[\[{\]}]")
_DASHES = re.compile(r"^ *((?:[-?] +)+)", re.MULTILINE)
_DEEP = 50
_TOO_DEEP = 500  # for the slow parser's recursion


class TooDeep(yaml.YAMLError, RecursionError):
    """Every reader of YAML handles this error, because it is a YAMLError."""

    def __init__(self) -> None:
        super().__init__("lists or mappings are nested too deeply")


def load(text: str) -> Any:
    """The data of a document; None if it is empty. Raises yaml.YAMLError and ValueError."""
    return construct(compose(text))


def construct(root: yaml.Node | None) -> Any:
    """The data of a node. It also resolves `<<` in the nodes."""
    try:
        return yaml.constructor.SafeConstructor().construct_document(root) if root else None
    except RecursionError:  # a long chain of `<<`
        raise TooDeep from None


def compose(text: str, name: str = UNNAMED) -> yaml.Node | None:
    """The root node, whose marks have `name`. Raises yaml.YAMLError."""
    if _estimate_depth(text) >= _DEEP:
        _limit_depth(text)
        return _compose_with(yaml.SafeLoader, text, name)
    try:
        return _compose_with(_FAST, text, name)
    except yaml.YAMLError as first:
        try:
            return _compose_with(yaml.SafeLoader, text, name)  # its messages are better
        except yaml.MarkedYAMLError as second:
            if str(second.problem).endswith("but got '?'"):  # that is not the mistake
                raise first from None
            raise


def _compose_with(loader: Any, text: str, name: str) -> yaml.Node | None:
    stream = io.StringIO(text)
    stream.name = name
    try:
        root: yaml.Node | None = yaml.compose(stream, loader)
    except RecursionError:
        raise TooDeep from None
    return root


def _estimate_depth(text: str) -> int:
    """An upper limit of the nesting depth, from brackets and dashes."""
    most = level = 0
    for bracket in _BRACKET.finditer(text):
        level += 1 if bracket[0] in "[{" else -1
        most = max(most, level)
    return most + max((len(dashes[1].split()) for dashes in _DASHES.finditer(text)), default=0)


def _limit_depth(text: str) -> None:
    """Raise the error for which the slow parser would need seconds. libyaml's events need no recursion."""
    level = 0
    try:
        for event in yaml.parse(text, _FAST):
            level += isinstance(event, yaml.CollectionStartEvent) - isinstance(event, yaml.CollectionEndEvent)
            if level > _TOO_DEEP:
                raise TooDeep
    except TooDeep:
        raise
    except yaml.YAMLError as error:  # the slow parser words the other errors
        if "nesting depth" in str(error):  # newer versions of libyaml have their own limit
            raise TooDeep from error
