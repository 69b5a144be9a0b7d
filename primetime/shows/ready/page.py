"""Renders a readiness check as a single HTML file, for the producer."""

from __future__ import annotations

from primetime.core import html
from primetime.core.brand import Brand
from primetime.shows.ready.result import FAILED, NOT_CHECKED, PASSED, TITLES, Readiness


def page(result: Readiness, brand: Brand) -> str:
    """The verdict, then the failed lines, then the others."""
    sections = {"Must be fixed": FAILED, "Not checked": NOT_CHECKED, "Passed": PASSED}
    return html.render(__package__, "page.html.j2", result=result, brand=brand, sections=sections, titles=TITLES)
