"""Applies the roles to the hosts with pyinfra, in a separate process, since gevent patches the whole process."""

from __future__ import annotations

from importlib import import_module
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from primetime.converge.engine.report import ConvergeReport, Failure
    from primetime.converge.engine.run import converge
else:

    def __getattr__(name: str) -> object:
        """Import on first use, because that process is in this package too, and must prepare Python first."""
        if name not in __all__:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        module = "run" if name == "converge" else "report"
        return getattr(import_module(f"{__name__}.engine.{module}"), name)


__all__ = ["ConvergeReport", "Failure", "converge"]
