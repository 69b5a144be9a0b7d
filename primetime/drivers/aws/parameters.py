"""Parameters and tags of calls to AWS. They have the names and types that boto3's reference shows."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime
from typing import Any


def given(value: Any) -> Any:
    """The parameters without None and without empty lists, and with ids in place of listed objects."""
    if isinstance(value, str | bytes | int | float | datetime):
        return value
    if isinstance(value, Mapping):
        return {key: given(inner) for key, inner in value.items() if inner not in (None, [], ())}
    if isinstance(value, Sequence):
        return [given(inner) for inner in value]
    return text_of(value)


def text_of(value: object) -> str:
    """A plain value as text. For an object that a driver has listed, its id or else its name. Raises TypeError."""
    if isinstance(value, int | float) or type(value).__str__ is not object.__str__:
        return str(value)
    if isinstance(identifier := getattr(value, "id", None) or getattr(value, "name", None), str):
        return identifier
    raise TypeError(f"a {type(value).__name__} cannot be sent to AWS: pass a text, a number, a list or a mapping")


def texts_of(values: Iterable[object]) -> list[str]:
    """`text_of` each value. TypeError for a single text, which AWS would not read as a list."""
    if isinstance(values, str):
        raise TypeError(f"expected a list: pass [{values!r}]")
    return [text_of(value) for value in values]


def tags(values: Mapping[str, str]) -> list[dict[str, str]]:
    """Tags in the format of most actions."""
    return [{"Key": key, "Value": value} for key, value in values.items()]


def tagged(resource: str, values: Mapping[str, str]) -> dict[str, Any]:
    """EC2's parameter for tags in a create call. EC2 refuses a specification without tags."""
    return {"TagSpecifications": [{"ResourceType": resource, "Tags": tags(values)}] if values else []}


def untagged(listed: Iterable[Mapping[str, str]] | None) -> dict[str, str]:
    """Tags of an answer, as a mapping."""
    return {tag["Key"]: tag.get("Value") or "" for tag in listed or []}
