"""The next step when a project's code uses a name that primetime lacks."""

from __future__ import annotations

import re
import sys
from types import ModuleType

from primetime.core.paths import page

_UNKNOWN_ARGUMENT = re.compile(r"(\w+)[\w.]*\(\) got an unexpected keyword argument")


def hint_for_missing_name(error: BaseException) -> str:
    """Returns an empty string for any other error."""
    owner = ""
    if isinstance(error, ImportError):
        owner = error.name or ""
    elif isinstance(error, AttributeError):
        owner = _module_of(error.obj)
    elif isinstance(error, TypeError) and (called := _UNKNOWN_ARGUMENT.match(str(error))):
        owner = _find_module(called[1])
    if owner.partition(".")[0] != "primetime":
        return ""
    return f"{page('api.md')} has the names for projects, and {page('upgrade.md')} those that have changed"


def _module_of(owner: object) -> str:
    if isinstance(owner, ModuleType):
        return owner.__name__
    return (owner if isinstance(owner, type) else type(owner)).__module__


def _find_module(name: str) -> str:
    """The loaded module of primetime that defines a class or function of this name, or an empty string."""
    for path, module in sys.modules.copy().items():
        if path.startswith("primetime.") and getattr(vars(module).get(name), "__module__", "") == path:
            return path
    return ""
