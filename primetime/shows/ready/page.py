"""Renders a readiness check as a single HTML file, for the producer."""

from __future__ import annotations

import re
from dataclasses import replace

from primetime.core import html, paths
from primetime.core.shows.brand import Brand
from primetime.shows.ready.result import FAILED, NOT_CHECKED, PASSED, TITLES, Readiness

_SECTIONS = {"Must be fixed": FAILED, "Warnings: not checked": NOT_CHECKED, "Passed": PASSED}
_MANUAL = re.compile(r" \(primetime help [\w/#.-]+\)")
_FOLDERS = re.compile(r"(?<=')/[^']*/|(?<![^\s(])/\S*/")  # of an absolute path, with or without quotes


def page(result: Readiness, brand: Brand) -> str:
    """The verdict, then the failed lines, then the others that apply."""
    lines = tuple(
        replace(line, detail=_without_paths(line.detail), next_step=_without_paths(line.next_step))
        for line in result.lines
        if line.applies
    )
    shown = replace(result, lines=lines)
    return html.render(__package__, "page.html.j2", result=shown, brand=brand, sections=_SECTIONS, titles=TITLES)


def _without_paths(text: str) -> str:
    """Paths of the operator's machine mean nothing to the page's readers."""
    return _FOLDERS.sub("", _MANUAL.sub("", text.replace(paths.page(""), "primetime help ")))
