"""Checks a setting's value against the type and the metadata of its field.

| key of the metadata | meaning |
|---|---|
| `least` | the smallest value |
| `pattern` | a regular expression for each text in the value |
| `like` | a right value in words, for the errors of those two |
| `find_problem` | returns the problem with a value of the right type, if it has one |
| `validator` | of a built-in role: gets the value and its key before the type is checked, and raises UsageError |
"""

from __future__ import annotations

import json
import re
import types
import typing
from collections.abc import Iterable
from dataclasses import MISSING, Field
from functools import cache
from typing import Any

from primetime.core.errors import Problem, UsageError, prefixed
from primetime.core.parsing.quantities import kind
from primetime.core.terminal.visible import is_line_of_text
from primetime.rolespec.built_in import is_built_in
from primetime.rolespec.role_settings import RoleSettings


@cache
def _hints(cls: Any) -> dict[str, Any]:
    """The types of a class's fields, cached because evaluating them is slow."""
    return typing.get_type_hints(cls)


def check_value(cls: type[RoleSettings], field: Field[Any], value: Any) -> Any:
    """Return the value as the field holds it. Raises UsageError."""
    wanted = _hints(typing.cast(Any, cls))[field.name]
    if value is False:  # YAML's value for off and no
        value = next((word for word in ("off", "no") if word in typing.get_args(wanted)), value)
    if "least" in field.metadata and not (_fits(wanted, value) and value >= field.metadata["least"]):
        raise UsageError(f"{cls.group}_{field.name}: {value!r}", hint=f"write {field.metadata['like']}")
    if "validator" in field.metadata and is_built_in(cls.group):
        field.metadata["validator"](value, f"{cls.group}_{field.name}")
    if _fits(wanted, value):
        if "find_problem" in field.metadata and (problem := field.metadata["find_problem"](value)):
            raise UsageError(prefixed(f"{cls.group}_{field.name}: ", problem))
        for item in _texts(value) if value != field.default else ():
            if "pattern" in field.metadata and not re.fullmatch(field.metadata["pattern"], item):
                shown = re.sub(r"(?s):(?!//).*@", ":***@", item)  # a URL's password
                raise UsageError(f"{cls.group}_{field.name}: {shown!r}", hint=f"write {field.metadata['like']}")
            if not is_line_of_text(item):
                raise UsageError(
                    f"{cls.group}_{field.name}: {item!r} contains control characters", hint="write one line of text"
                )
        return tuple(value) if typing.get_origin(wanted) is tuple else value
    if _is_list(wanted) and isinstance(value, list | tuple):
        raise UsageError(prefixed(f"{cls.group}_{field.name}: ", _wrong_entry(typing.get_args(wanted)[0], value)))
    raise UsageError(f"{cls.group}_{field.name}: this is {kind(value)}", _hint_for_type(wanted, field, value))


def _hint_for_type(wanted: Any, field: Field[Any], value: Any) -> str:
    if isinstance(value, tuple) and len(value) == 1 and _fits(wanted, value[0]):
        return "remove the comma at the end of its line"
    if _is_list(wanted) and _fits(wanted, [value]):
        return f"write a list, as in {json.dumps([value], ensure_ascii=False)}"
    has_unit = field.name.endswith(("_kb", "_mb", "_ms", "_s", "_h", "_days"))
    if wanted is int and has_unit and isinstance(value, str) and re.fullmatch(r"[\d.]+ ?[A-Za-z]+", value):
        return "write a whole number, in the unit that the name ends with"
    default = (
        ""
        if field.default is MISSING or field.default in (None, "", ())
        else f", for example {_as_written(field.default)}"
    )
    return f"write {name_type(wanted)}{default}"


def _as_written(value: Any) -> str:
    """In a form that both YAML and Python read."""
    return repr(list(value) if isinstance(value, tuple) else value)


def _is_list(wanted: Any) -> bool:
    return typing.get_origin(wanted) in (tuple, list)


def _wrong_entry(wanted: Any, entries: Iterable[Any]) -> Problem:
    number, entry = next(pair for pair in enumerate(entries, 1) if not _fits(wanted, pair[1]))
    return Problem(f"entry {number} is {kind(entry)}", f"write {name_type(wanted)}")


def _texts(value: Any) -> list[str]:
    """The texts in a setting that is text or a list."""
    items = value if isinstance(value, (list, tuple)) else [value]
    return [item for item in items if isinstance(item, str)]


_NAMES = {int: "a whole number", float: "a number", str: "text", bool: "true or false", dict: "a mapping"}


def name_type(wanted: Any) -> str:
    """The name of a type for messages."""
    origin = typing.get_origin(wanted)
    args = typing.get_args(wanted)
    if origin in (typing.Union, types.UnionType):
        return " or ".join(name_type(arg) for arg in args if arg is not type(None))
    if origin is typing.Literal:
        return "one of " + ", ".join(str(arg) or '""' for arg in args)
    if origin in (tuple, list):
        return f"a list, each {name_type(args[0])}"
    return _NAMES.get(origin or wanted, str(wanted))


def _fits(wanted: Any, value: Any) -> bool:
    origin = typing.get_origin(wanted)
    args = typing.get_args(wanted)
    if origin in (typing.Union, types.UnionType):
        return any(_fits(arg, value) for arg in args)
    if origin is typing.Literal:
        return value in args
    if origin in (tuple, list):
        return isinstance(value, (list, tuple)) and all(_fits(args[0], item) for item in value)
    if origin is dict:
        return isinstance(value, dict)
    if wanted is float:
        return isinstance(value, (int, float)) and not isinstance(value, bool)
    if wanted is int:
        return isinstance(value, int) and not isinstance(value, bool)
    if wanted is Any:
        return True
    return isinstance(value, wanted)
