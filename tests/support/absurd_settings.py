"""Absurd values for the settings of the built-in roles, and the most extreme ones that `check` still accepts."""

from collections.abc import Callable, Collection
from dataclasses import fields
from typing import Any, get_type_hints

from primetime.rolespec.built_in import is_built_in
from primetime.rolespec.settings import settings_classes

TINY = -(10**12)
HUGE = 10**12


def list_numbers(groups: Collection[str] = ()) -> dict[str, Any]:
    """Setting → its default, for each one that is a number or a list of numbers."""
    numbers = {}
    for group, cls in settings_classes().items():
        if is_built_in(group) and (not groups or group in groups):
            kinds = get_type_hints(cls)
            numeric = [field for field in fields(cls) if kinds[field.name] in (int, float, tuple[int, ...])]
            numbers |= {f"{group}_{field.name}": field.default for field in numeric}
    return numbers


def find_extreme(default: float, absurd: int, is_accepted: Callable[[float], bool]) -> float:
    """The accepted value that is nearest to an absurd one, by bisection. A fraction is found to a hundredth."""
    scale = 100 if isinstance(default, float) else 1
    accepted = round(default * scale)
    refused = absurd * scale
    if default == 0 and absurd > 0:  # 0 may stand for a derived value, far from the other accepted ones
        accepted = next(number for number in (1, 10, 100, 1000) if is_accepted(number))
    while abs(refused - accepted) > 1:
        middle = (accepted + refused) // 2
        if is_accepted(middle if scale == 1 else middle / scale):
            accepted = middle
        else:
            refused = middle
    return accepted if scale == 1 else accepted / scale
