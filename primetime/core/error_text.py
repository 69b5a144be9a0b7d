"""Turns a library's exception into words. The text of some has Python objects with their addresses in memory."""

from __future__ import annotations

import subprocess
from pathlib import Path

from primetime.core.errors import PrimetimeError


def describe(error: BaseException) -> str:
    """The cause of an error, for a message."""
    libraries = {kind.__module__.partition(".")[0] for kind in type(error).__mro__}  # none is imported for this
    if isinstance(error, PrimetimeError):
        return str(error)
    if isinstance(error, subprocess.TimeoutExpired | subprocess.CalledProcessError):
        name = Path(error.cmd.split()[0] if isinstance(error.cmd, str) else error.cmd[0]).name
        if isinstance(error, subprocess.TimeoutExpired):
            return f"{name} did not end within {error.timeout:.0f} s"
        return f"{name} exited with code {error.returncode}"
    if "libcloud" in libraries and hasattr(error, "value"):
        return str(error.value or type(error).__name__)
    if libraries & {"requests", "urllib", "urllib3"} and not hasattr(error, "code"):  # an HTTP status reads well
        reason = getattr(error, "reason", None)
        for inner in (reason, *error.args, error.__cause__):
            if isinstance(inner, BaseException):
                return describe(inner)
        return str(reason or error)
    return str(error) or type(error).__name__
