"""A secret's value that never appears in output: formatting it gives only its name."""

from __future__ import annotations

import hashlib
import sys
from contextvars import ContextVar

from primetime.core.messages.masking import conceal

formatted_names: set[str] = set()  # of the secrets that this process has turned into `<secret NAME>`
formatting_lines: set[tuple[str, int, str]] = set()  # (file, line, secret) of the code that has done so
# The names for the template that is being rendered.
rendered_names: ContextVar[list[str]] = ContextVar("rendered_names")


class Value:
    """`text` is the value. In other text, such as logs and tracebacks, the object appears as `<secret NAME>`."""

    __slots__ = ("name", "text")

    def __init__(self, name: str, text: str) -> None:
        self.name, self.text = name, text
        conceal(name, text)

    @property
    def sha256(self) -> str:
        """SHA-256 of the text in hex, which Redis stores instead of the password."""
        return hashlib.sha256(self.text.encode()).hexdigest()

    def __repr__(self) -> str:
        formatted_names.add(self.name)
        caller = sys._getframe(1)
        formatting_lines.add((caller.f_code.co_filename, caller.f_lineno, self.name))
        rendered_names.get([]).append(self.name)
        return f"<secret {self.name}>"
