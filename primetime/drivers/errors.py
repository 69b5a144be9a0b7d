"""Errors of the drivers. Handlers for `PrimetimeError` and for `LibcloudError` both catch them."""

from __future__ import annotations

from typing import Any

from libcloud.common.types import LibcloudError

from primetime.core.errors import PrimetimeError, UsageError

__all__ = ["DriverError", "DriverUsageError", "NodeNotFound"]


class _PlainText(Exception):
    """Hides the constructors and formats of libcloud's errors, which differ from class to class."""

    def __init__(self, text: str) -> None:
        Exception.__init__(self, text)
        self.value = text

    __str__ = Exception.__str__
    __repr__ = Exception.__repr__


class DriverError(PrimetimeError, _PlainText, LibcloudError):
    """A call of a driver has failed."""

    driver: Any = None


class DriverUsageError(UsageError, DriverError):
    """A driver cannot use an argument. Also a `UsageError`."""


class NodeNotFound(DriverError):
    """The node was destroyed, or belongs to another topology or provider."""
