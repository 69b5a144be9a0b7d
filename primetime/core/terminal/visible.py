"""Escapes untrusted text for terminals, where control characters could move the cursor or reverse a line."""

from __future__ import annotations

import re

# Control characters (U+009B is ESC [ on some terminals), line and paragraph separators, the overrides and isolates
# that turn all text after them, and surrogates, which cannot be encoded.
_UNSEEN = re.compile("[\x00-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069\ufeff\ud800-\udfff]")
DIRECTION_MARKS = "\u061c\u200e\u200f"  # each acts like one invisible letter
# These, the soft hyphen, Mongolian's vowel separator and the joiners are part of ordinary spelling.
_SPELLING = dict.fromkeys(map(ord, DIRECTION_MARKS + "\u00ad\u180e\u200c\u200d\u2060"))


class Safe(str):
    """Text whose untrusted parts are already escaped; it may contain colours."""


def visible(text: str, keep: str = "") -> str:
    """Replace invisible characters by escapes like `\\x1b`, except those in `keep`."""
    return _UNSEEN.sub(lambda match: match[0] if match[0] in keep else _escape(ord(match[0])), text)


def is_line_of_text(text: str) -> bool:
    """Like `str.isprintable`, for text that people write in any language. Invisible characters alone are no text."""
    letters = text.translate(_SPELLING)
    return letters.isprintable() and bool(letters or not text)


def _escape(code: int) -> str:
    return f"\\x{code:02x}" if code < 0x100 else f"\\u{code:04x}"
