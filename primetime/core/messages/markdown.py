"""Quotes output in Markdown."""

from __future__ import annotations

import re
from collections.abc import Sequence

MAX_CHARACTERS = 24_000  # of the output; two reports fit into a comment on GitHub, which has at most 65,536


def code_block(lines: Sequence[str]) -> str:
    """Any text as it is, shortened in the middle."""
    text = "\n".join(lines)
    if len(text) > MAX_CHARACTERS:  # errors and totals are at the end
        half = MAX_CHARACTERS // 2
        text = f"{text[:half]}\n\n[{len(text) - 2 * half} characters left out: see the job's log]\n\n{text[-half:]}"
    fence = "`" * max([3, *(len(marks) + 1 for marks in re.findall("`+", text))])
    return f"{fence}text\n{text}\n{fence}"
