"""Decodes text files in UTF-8, or UTF-16 with a byte order mark."""

from __future__ import annotations

from pathlib import Path

from primetime.core.errors import UsageError
from primetime.core.inputs import MAX_BYTES, read_bytes


def read_text(path: Path, kind: str, most_bytes: int = MAX_BYTES) -> str:
    """The text of a file that should be `kind`, for example "a saved plan". Raises UsageError."""
    try:
        content = read_bytes(path, kind, most_bytes)
    except OSError as error:
        step = "check its owner and mode" if isinstance(error, PermissionError) else f"choose {kind}"
        raise UsageError(f"{path} cannot be read ({error.strerror})", hint=step) from error
    return decoded(content, str(path))


def decoded(content: bytes, where: str) -> str:
    """The text without a byte order mark. UsageError names the line with invalid bytes."""
    if content.startswith((b"\xff\xfe", b"\xfe\xff")):
        return content.decode("utf-16", errors="replace")
    try:
        return content.decode("utf-8-sig")
    except UnicodeDecodeError as error:
        line = content.count(b"\n", 0, error.start) + 1
        raise UsageError(
            f"{where}:{line}: byte 0x{content[error.start]:02x} is not UTF-8", hint="save the file as UTF-8"
        ) from None
