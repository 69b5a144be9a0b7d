"""Errors that are shown to the operator, with a cause and a next step."""

from __future__ import annotations

__all__ = ["NotAsDeclared", "PrimetimeError", "UsageError"]


class PrimetimeError(Exception):
    """An expected error. The command prints it and exits with `exit_code`.

    `hint` is the next step, if it is separate from the message.
    """

    exit_code = 1

    def __init__(self, message: str = "", hint: str = "") -> None:
        super().__init__(f"{message}: {hint}" if hint else message)
        self.message, self.hint = message, hint


class UsageError(PrimetimeError):
    """Wrong use of a command, or an invalid file."""

    exit_code = 2


class NotAsDeclared(PrimetimeError):
    """The cluster differs from its declaration, or a check has failed."""

    exit_code = 3
