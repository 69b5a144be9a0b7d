"""A secret's value that never appears in output: formatting it gives only its name."""

from __future__ import annotations

import hashlib

from primetime.core.masking import conceal

formatted_names: set[str] = set()  # of the secrets that this process has turned into `<secret NAME>`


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
        return f"<secret {self.name}>"
