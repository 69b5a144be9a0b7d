"""Decodes text files in UTF-8, or UTF-16 with a byte order mark."""

from __future__ import annotations

from pathlib import Path

import webencodings

from primetime.core.errors import UsageError
from primetime.core.parsing.inputs import MAX_BYTES, read_bytes


def read_text(path: Path, kind: str, most_bytes: int = MAX_BYTES) -> str:
    """The text of a file that should be `kind`, for example "a saved plan". Raises UsageError."""
    return decoded(read_content(path, kind, most_bytes), str(path))


def read_content(path: Path, kind: str, most_bytes: int = MAX_BYTES) -> bytes:
    """The bytes of such a file. Raises UsageError."""
    try:
        return read_bytes(path, kind, most_bytes)
    except OSError as error:
        step = "check its owner and mode" if isinstance(error, PermissionError) else f"choose {kind}"
        raise UsageError(f"{path} cannot be read ({error.strerror})", hint=step) from error


def decoded(content: bytes, where: str, errors: str = "strict") -> str:
    """The text without a byte order mark. UsageError names the line with invalid bytes.

    `errors="replace"` is for a search in a file that another program reads, which may know more encodings.
    """
    try:
        text: str = webencodings.decode(content, "utf-8", errors)[0]
    except UnicodeDecodeError as error:
        line = error.object.count(b"\n", 0, error.start) + 1
        problem = f"byte 0x{error.object[error.start]:02x} is not {error.encoding.upper()}"
        raise UsageError(f"{where}:{line}: {problem}", hint="save the file as UTF-8") from None
    return text
