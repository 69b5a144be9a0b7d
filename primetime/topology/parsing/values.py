"""Kinds of values in a topology. One declaration checks a value, reads it, and describes it in JSON Schema.

A problem is one line: `file:line:column: problem: what to write instead`.
"""

from __future__ import annotations

import math
import re
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from typing import Any

from primetime.core.errors import Problem, UsageError
from primetime.core.messages.suggestions import key_suggestion, meant_keys
from primetime.core.parsing.quantities import kind, seconds
from primetime.core.terminal.visible import is_line_of_text
from primetime.topology.parsing.yaml_source import Source


@dataclass(frozen=True)
class Place:
    """A value in a file. `label` names it in messages."""

    source: Source
    path: tuple[str | int, ...]
    label: str
    value: Any

    def child(self, step: str | int, label: str = "") -> Place:
        """An item of this list, or the value of a key of this mapping."""
        label = label or (f"{step} of {self.label}" if self.path else str(step))
        value = self.value[step] if isinstance(step, int) else self.value.get(step)
        return Place(self.source, (*self.path, step), label, value)

    def problem(self, text: str, hint: str) -> Problem:
        return Problem(f"{self.source.at(*self.path)}: {text}", hint)

    def wrong(self, hint: str) -> Problem:
        return self.problem(f"{self.label} is {kind(self.value)}", hint)


Rule = Callable[[Place], Iterable[Problem]]


@dataclass(frozen=True)
class Value:
    """A kind of value. Its schema may allow more than its checks do, but never less."""

    hint: str
    schema: Mapping[str, Any]
    accepts: Callable[[Any], object] = lambda _: True
    rules: tuple[Rule, ...] = ()  # further checks of an accepted value
    convert: Callable[[Any], Any] = lambda value: value
    field: str = "{key}"  # its name in the result of `read`; empty to leave it out
    is_required: bool = False
    item: Value | None = None  # of a list that is refused as a whole

    def required(self) -> Value:
        return replace(self, is_required=True)

    def where(self, test: Callable[[Any], object]) -> Value:
        """Accept only values that also pass a test."""
        return replace(self, accepts=lambda value: self.accepts(value) and test(value))

    def then(self, *rules: Rule) -> Value:
        return replace(self, rules=(*self.rules, *rules))

    def into(self, field: str) -> Value:
        return replace(self, field=field)

    def problems(self, place: Place) -> list[Problem]:
        if self.accepts(place.value):
            return [problem for rule in self.rules for problem in rule(place)]
        hint = choose(place.value, self.schema["enum"]) if "enum" in self.schema else self.hint
        return [self._culprit(place).wrong(hint)]

    def _culprit(self, place: Place) -> Place:
        """The first wrong entry of a list, or else the whole value."""
        if self.item and isinstance(place.value, list):
            for index, entry in enumerate(place.value):
                if not self.item.accepts(entry):
                    return place.child(index, f"entry {index + 1} of {place.label}")
        return place


FLAG = Value("write true, or leave it out", {"type": "boolean"}, lambda value: isinstance(value, bool))


def text(hint: str, pattern: str | re.Pattern[str] = "") -> Value:
    """Text that matches a pattern; without one, any line of text."""
    regex, schema = re.compile(pattern), {"type": "string"}
    if pattern and (r"\w" not in regex.pattern or regex.flags & re.ASCII):  # in JSON Schema, \w is ASCII
        schema["pattern"] = f"^({regex.pattern.replace('{,', '{0,')})$"
    string = Value(hint, schema, lambda value: isinstance(value, str) and value)
    return string.where(regex.fullmatch if pattern else is_line_of_text)


def endpoint(example: str) -> Value:
    """The URL of a server, without a login or a path."""
    hint = f"write http:// or https://, a host, and a port if it needs one, for example {example}"
    url = text(hint, r"https?://[A-Za-z0-9][A-Za-z0-9._-]*(:[1-9][0-9]{0,4})?/?")
    return url.where(lambda value: all(int(port) < 2**16 for port in re.findall(r":(\d+)", value)))


def one_of(choices: Collection[str]) -> Value:
    return Value(f"write one of {', '.join(choices)}", {"enum": list(choices)}, lambda value: value in list(choices))


def number(least: float, most: float, hint: str) -> Value:
    schema = {"type": "number", "minimum": least, **({"maximum": most} if most < math.inf else {})}
    return Value(hint, schema, lambda value: type(value) in (int, float) and least <= value <= most)


def whole(least: int, most: float = math.inf, hint: str = "") -> Value:
    limits = f"from {least} to {most}" if most < math.inf else f"of at least {least}"
    integer = number(least, most, hint or f"write a whole number {limits}").where(lambda value: type(value) is int)
    return replace(integer, schema={**integer.schema, "type": "integer"})


def duration(least: str, most: str, example: str) -> Value:
    """A time, which is read in seconds."""

    def accepts(value: Any) -> bool:
        try:
            return seconds(least) <= seconds(str(value)) <= seconds(most)
        except UsageError:
            return False

    hint = f"write a time from {least} to {most}, for example {example}"
    return Value(hint, {"type": ["string", "number"]}, accepts, (), lambda value: seconds(str(value)), "{key}_s")


def list_of(item: Value, hint: str, label: str = "") -> Value:
    """A list. With a `label` for its items, each wrong item is a problem of its own."""

    def items(place: Place) -> Iterator[Problem]:
        for index in range(len(place.value)):
            yield from item.problems(place.child(index, label))

    listed = Value(hint, {"type": "array", "items": item.schema}, lambda value: isinstance(value, list), convert=tuple)
    if label:
        return listed.then(items)
    return replace(listed, item=item).where(lambda value: all(map(item.accepts, value)))


def mapping(hint: str, **schema: Any) -> Value:
    return Value(hint, {"type": "object", **schema}, lambda value: isinstance(value, dict))


def record(
    keys: Mapping[str, Value], hint: str, label: str = "", misplaced: Callable[[str], str] | None = None
) -> Value:
    """A mapping with fixed keys. `label` names it in messages. `misplaced` says where another key belongs."""

    def fields(place: Place) -> Iterator[Problem]:
        place = replace(place, label=label or place.label)
        yield from unknown_keys(place.source, tuple(keys), place.label, *place.path, misplaced=misplaced)
        for key, value in keys.items():
            child = place.child(key)
            if key in place.value:
                yield from value.problems(child)
            elif value.is_required and not any(meant(other, keys) == key for other in place.value):
                yield child.problem(f"{child.label} is missing", value.hint)

    properties = {key: _property(value) for key, value in keys.items()}
    return mapping(hint, properties=properties, additionalProperties=False).then(fields)


def by_name(noun: str, name: Value, item: Value, hint: str) -> Value:
    """A mapping whose keys the user chooses."""

    def items(place: Place) -> Iterator[Problem]:
        for key in place.value:
            if not name.accepts(key):
                yield Problem(f"{place.source.key(*place.path, key)}: {noun} {kind(key)}", name.hint)
            yield from item.problems(place.child(key, f"{noun} {key}"))

    return mapping(hint, propertyNames=name.schema, additionalProperties=_property(item)).then(items)


def either(*kinds: Value) -> Value:
    """The first kind that accepts a value checks it. The hint is that of the first kind."""

    def accepts(value: Any) -> bool:
        return any(option.accepts(value) for option in kinds)

    def check(place: Place) -> Iterable[Problem]:
        accepting = next(option for option in kinds if option.accepts(place.value))
        return accepting.problems(place)

    schema = {"anyOf": [option.schema for option in kinds]}
    item = next((option.item for option in kinds if option.item), None)
    return Value(kinds[0].hint, schema, accepts, item=item).then(check)


NONE = "none"  # a team's statement that it does without a safeguard


def or_none(value: Value) -> Value:
    return replace(either(value, one_of((NONE,))), hint=f"{value.hint}, or {NONE}")


def custom(validate: Callable[[Source, Any], Iterable[Problem]], hint: str = "", **schema: Any) -> Value:
    """A value that a function checks as a whole."""
    return Value(hint, schema).then(lambda place: validate(place.source, place.value))


def read(keys: Mapping[str, Value], given: Mapping[str, Any]) -> dict[str, Any]:
    """The accepted values of a record, converted, by the names of their fields."""
    return {
        value.field.format(key=key): value.convert(given[key])
        for key, value in keys.items()
        if key in given and value.field and value.accepts(given[key])
    }


def _property(value: Value) -> dict[str, Any]:
    """The schema of a key. It allows null, which removes an inherited key."""
    return {"description": value.hint[:1].upper() + value.hint[1:], "anyOf": [value.schema, {"type": "null"}]}


def unknown_keys(
    source: Source, keys: tuple[str, ...], what: str, *path: str | int, misplaced: Callable[[str], str] | None = None
) -> Iterator[Problem]:
    """Unknown keys of a mapping in the file, with the valid key that each may mean."""
    data = source.data
    for step in path:
        data = data[step]
    for key in data or ():
        if key not in keys:
            hint = key_suggestion(key, keys) or f"the keys of {what} are {', '.join(keys)}"
            yield Problem(f"{source.key(*path, key)}: unknown key {key}", (misplaced(key) if misplaced else "") or hint)


def meant(word: str, choices: Iterable[str]) -> str | None:
    """The choice that a word most probably means, if any."""
    return next(iter(meant_keys(str(word), choices)), None)


def choose(word: Any, choices: Iterable[str]) -> str:
    """The hint for an unknown word."""
    guess = key_suggestion(word, choices) if isinstance(word, str) else ""
    return guess or f"write one of {', '.join(choices)}"
