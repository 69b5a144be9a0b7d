"""Compares the parameters with which a resource is created with AWS's description of it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any


def find_differences(wanted: Any, actual: Any, path: str = "") -> Iterator[str]:
    """A phrase for each wanted value that AWS reports otherwise.

    AWS may add keys to a mapping, and items to a frozenset. Lists must agree in length, and in order unless their items
    have an `Id`.
    """
    if isinstance(wanted, Mapping):
        for key, value in wanted.items():
            yield from find_differences(value, (actual or {}).get(key), f"{path}.{key}".removeprefix("."))
    elif isinstance(wanted, frozenset):
        if lacking := sorted(wanted - set(actual or ())):
            yield f"{path} without {' and '.join(lacking)}"
    elif isinstance(wanted, list):
        if len(wanted) != len(actual or ()):
            yield f"{path} of length {len(actual or ())}, not {len(wanted)}"
        else:
            yield from find_differences(_by_id(wanted), _by_id(actual or []), path)
    elif not _is_equal(wanted, actual):
        yield f"{path} {_text(actual)}, not {_text(wanted)}"


def _by_id(items: list[Any]) -> dict[Any, Any]:
    return {
        item.get("Id", number) if isinstance(item, Mapping) else number: item for number, item in enumerate(items, 1)
    }


def _is_equal(wanted: Any, actual: Any) -> bool:
    """AWS has some numbers as texts, and some whole numbers with a decimal point."""
    return _text(wanted).removesuffix(".0") == _text(actual).removesuffix(".0")


def _text(value: Any) -> str:
    return str(value).lower() if isinstance(value, bool | None) else str(value)
