"""`help PAGE`: prints a page of the manual, or one section of it. Messages link to pages in this form."""

import posixpath
import pydoc
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from primetime.core.errors import UsageError
from primetime.core.messages.suggestions import suggestion
from primetime.core.paths import page, search_path
from primetime.core.terminal.console import Console
from primetime.core.terminal.visible import visible

INDEX = "README.md"
_HEADING = re.compile(r"(#+) (.+)")
_LINK = re.compile(r"(?<=\]\()[\w./-]+\.md(?=[#)])")


class Heading(NamedTuple):
    line: int
    level: int
    anchor: str


def run(words: list[str], console: Console) -> int:
    if len(words) > 1:
        raise UsageError("help prints one page, and has no options", hint=f"run {page(words[0])}")
    text = read(words[0])
    if sys.stdout.isatty():
        pydoc.pager(visible(text, keep="\n\t"))
    else:
        console.print(text.rstrip())
    return 0


def read(link: str) -> str:
    """The text behind `run/https.md` or `run/https.md#a-heading`. Its own links get this form too."""
    name, _, anchor = link.removeprefix("docs/").partition("#")
    name = f"{name.removesuffix('.md')}.md"
    pages = _list_pages()
    if name not in pages:
        namesakes = [other for other in pages if posixpath.basename(other) == posixpath.basename(name)]
        guess = f"did you mean {namesakes[0]}?" if namesakes else suggestion(name, pages, 0.8)
        raise UsageError(f"the manual has no page {name}", hint=guess or f"{page(INDEX)} lists the pages")
    text = pages[name].read_text(encoding="utf-8", errors="replace")
    folder = posixpath.dirname(name)
    return _LINK.sub(lambda found: posixpath.normpath(posixpath.join(folder, found[0])), _section(text, anchor))


def _list_pages() -> dict[str, Path]:
    """primetime's pages, and those that the project adds, such as the runbooks of its own alerts."""
    pages: dict[str, Path] = {}
    for place in search_path():
        for file in sorted((place / "docs").rglob("*.md")):
            pages.setdefault(file.relative_to(place / "docs").as_posix(), file)
    return pages


def _section(text: str, anchor: str) -> str:
    """The lines from a heading up to the next one of its rank. Without such a heading, the whole page."""
    lines = text.splitlines(keepends=True)
    headings = list(_find_headings(lines))
    first = next((heading for heading in headings if heading.anchor == anchor), None)
    if not anchor or first is None:
        return text
    ends = (heading.line for heading in headings if heading.line > first.line and heading.level <= first.level)
    return "".join(lines[first.line : next(ends, None)])


def _find_headings(lines: list[str]) -> Iterator[Heading]:
    is_code = False
    for number, line in enumerate(lines):
        if line.startswith("```"):
            is_code = not is_code
        elif not is_code and (heading := _HEADING.match(line)):
            anchor = re.sub(r"[^\w -]", "", heading[2].strip().lower()).replace(" ", "-")  # as on GitHub
            yield Heading(number, len(heading[1]), anchor)
