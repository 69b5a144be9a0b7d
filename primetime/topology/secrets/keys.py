"""The key of a topology's secrets: a file in PRIMETIME_HOME, or the variable PRIMETIME_SECRET_KEY (for CI).

Never in the repository. While a key is being replaced, the file has two: the first one encrypts, both decrypt.
"""

from __future__ import annotations

import os
from dataclasses import dataclass
from pathlib import Path

from primetime.core.errors import PrimetimeError
from primetime.core.files import write_text
from primetime.core.parsing.text_files import decoded

VARIABLE = "PRIMETIME_SECRET_KEY"


@dataclass(frozen=True)
class Key:
    """Location of the key for a topology's secrets. The environment's `variable` takes precedence over the file."""

    file: Path
    variable: str = VARIABLE
    protects: str = "secrets"  # for messages

    def read(self) -> list[str]:
        """The keys, the current one first. PrimetimeError if there is none."""
        ring = self.from_variable() or self.from_file()
        if not ring:
            raise PrimetimeError(
                f"The key for these {self.protects} is missing, and they cannot be read without it",
                hint=f"restore {self.file}, or set {self.variable}",
            )
        return ring

    def make(self) -> bool:
        """Create a key if there is none; returns whether it was created."""
        if os.environ.get(self.variable) or self.from_file():
            return False
        self.write([new()])
        return True

    def write(self, lines: list[str]) -> None:
        """Replace the file atomically, readable only by its owner."""
        if os.environ.get(self.variable):
            raise PrimetimeError(f"The key comes from {self.variable}", hint=f"unset it to use the key in {self.file}")
        self.file.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
        write_text(self.file, "".join(f"{line}\n" for line in lines), mode=0o600)

    def with_line_numbers(self) -> list[tuple[int, str]]:
        """(line, key) of each key in the file. Raises UsageError if it is not text."""
        try:
            return parse(decoded(self.file.read_bytes(), str(self.file)))
        except FileNotFoundError:
            return []

    def from_variable(self) -> list[str]:
        content = os.fsencode(os.environ.get(self.variable, ""))  # it may be that of a file, with its byte order mark
        return [key for _, key in parse(decoded(content, self.variable))]

    def from_file(self) -> list[str]:
        return [key for _, key in self.with_line_numbers()]


def parse(text: str) -> list[tuple[int, str]]:
    """(line, key) of each word outside of comments."""
    lines = enumerate(text.splitlines(), 1)
    return [(number, key) for number, line in lines for key in line.partition("#")[0].split()]


def new() -> str:
    """A new key for Fernet: 32 random bytes in URL-safe base64."""
    from cryptography.fernet import Fernet  # imported late: slow, and most commands do not need it

    return Fernet.generate_key().decode()
