"""The next step when a project's code uses a name that primetime lacks."""

from __future__ import annotations

from primetime.core.paths import page


def hint_for_missing_name(error: BaseException) -> str:
    """Returns an empty string for any other error."""
    owner = ""
    if isinstance(error, ImportError):
        owner = error.name or ""
    elif isinstance(error, AttributeError):
        owner = type(error.obj).__module__
    if not owner.startswith("primetime."):
        return ""
    return f"{page('api.md')} has the names for projects, and {page('upgrade.md')} those that have changed"
