"""Names the line of a project that has caused an error."""

from __future__ import annotations

import sys
import traceback
from collections.abc import Iterable
from pathlib import Path
from types import FrameType

from primetime.core.errors import PrimetimeError
from primetime.core.messages.missing_names import hint_for_missing_name
from primetime.core.paths import PACKAGE, project


def calling_lines() -> list[str]:
    """The project's part of the call stack as `file:line`, the outermost call first."""
    return _project_lines(traceback.walk_stack(sys._getframe()))[::-1]


def role_of(error: BaseException) -> str:
    """The first of the project's roles in an error's traceback, or an empty string."""
    top = f"{project()}/roles/"
    lines = _project_lines(traceback.walk_tb(error.__traceback__))
    return next((line.removeprefix(top).partition("/")[0] for line in lines if line.startswith(top)), "")


def cause_of(error: BaseException) -> BaseException:
    """The error without the wrapper that pyinfra adds for each included file."""
    while isinstance(inner := getattr(error, "exception", None), BaseException):
        error = inner
    return error


def describe(error: BaseException, otherwise: str = "") -> str:
    """`file:line: KeyError: 'port'`. `otherwise` is the place if the traceback has no line of the project."""
    cause = cause_of(error)
    if isinstance(cause, PrimetimeError):
        return str(cause)
    lines = _project_lines(traceback.walk_tb(cause.__traceback__))
    return ": ".join(
        filter(None, (lines[-1] if lines else otherwise, type(cause).__name__, str(cause), import_hint(cause)))
    )


def import_hint(error: BaseException) -> str:
    """The next step for a name that primetime lacks, or a module beside the importing file. Otherwise it is empty."""
    if hint := hint_for_missing_name(error):
        return hint
    lines = _project_lines(traceback.walk_tb(error.__traceback__))
    if not (isinstance(error, ModuleNotFoundError) and error.name and lines):
        return ""
    module = Path(lines[-1]).with_name(error.name)
    if not (module.is_dir() or Path(f"{module}.py").is_file()):
        return ""
    return f"imports start at the project's folder, so write {'.'.join(module.relative_to(project()).parts)}"


def _project_lines(frames: Iterable[tuple[FrameType, int]]) -> list[str]:
    """The project's frames as `file:line`, without a virtual environment or checkout of primetime inside it."""
    top = f"{project()}/"
    ours = f"{PACKAGE}/"
    lines = (f"{frame.f_code.co_filename}:{number}" for frame, number in frames)
    return [line for line in lines if line.startswith(top) and not line.startswith(ours) and "-packages/" not in line]
