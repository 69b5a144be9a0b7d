"""Adapts docs/, which is written for GitHub, to MkDocs (mkdocs.yml)."""

from __future__ import annotations

import os
import re
import textwrap
from pathlib import Path
from typing import Any

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files
from mkdocs.structure.pages import Page

REPO = Path(__file__).resolve().parent
DOCS = REPO / "docs"
# Pages outside docs/, with their names in the site.
OUTSIDE = {
    "../README.md": "start.md",
    "../CHANGELOG.md": "changes.md",
    "../CONTRIBUTING.md": "contributing.md",
    "../tests/README.md": "slow-tests.md",
}
LINK = re.compile(r"\[([^\]]*)\]\((?!https?:)([^)#\s]+)(#[^)\s]*)?\)")
FENCED = re.compile(r"(^ *```.*?^ *```$)", re.MULTILINE | re.DOTALL)
# Commands are light on dark, as in a terminal. Their output has a label, and a bar instead of a box.
STYLE = """\
table { display: block; overflow-x: auto; }
pre:has(> .language-sh, > .language-bash, > .language-console) { background: #212529; border-radius: 4px; }
pre > .language-sh, pre > .language-bash, pre > .language-console { background: none; color: #f8f9fa; }
pre:has(> .language-output) { background: none; border: 0; border-left: 3px solid #adb5bd; border-radius: 0; }
pre > .language-output::before { content: "output"; display: block; color: #6c757d; font: italic 1em sans-serif; }
"""


def on_config(config: MkDocsConfig) -> None:
    config.mdx_configs.setdefault("toc", {})["slugify"] = _github_anchor
    _, *sections = re.split(r"^## ", (DOCS / "README.md").read_text(), flags=re.MULTILINE)
    config.nav = [{"Index": "README.md"}]
    for section in sections:
        targets = [link[2] for link in LINK.finditer(section)]
        config.nav.append({section.partition("\n")[0]: [_nav_entry(target) for target in targets]})


def on_files(files: Files, config: MkDocsConfig) -> None:
    """Add the pages outside docs/, an index of the runbooks (their folder may have no other page), and a style."""
    for path, name in OUTSIDE.items():
        files.append(File.generated(config, name, abs_src_path=str(DOCS / path)))
    links = "".join(f"- [{page.stem}]({page.name})\n" for page in sorted((DOCS / "runbooks").glob("*.md")))
    files.append(File.generated(config, "runbooks/README.md", content=f"# Runbooks\n\n{links}"))
    files.append(File.generated(config, "site.css", content=STYLE))


def on_page_markdown(markdown: str, page: Page, **_: Any) -> str:
    in_site = (DOCS / page.file.src_uri).parent
    in_repo = next(((DOCS / path).parent for path, name in OUTSIDE.items() if name == page.file.src_uri), in_site)
    parts = FENCED.split(markdown)
    parts[::2] = [_tables(LINK.sub(lambda link: _link(link, in_repo, in_site), text)) for text in parts[::2]]
    parts[1::2] = [_block(block) for block in parts[1::2]]
    return "".join(parts)


def _block(block: str) -> str:
    """Python-Markdown knows neither indented blocks nor a second word after the language (`sh example`)."""
    block = textwrap.dedent(block).replace("```text output", "```output", 1)
    return re.sub(r"\A(```\w+) .*", r"\1", block)


def _github_anchor(heading: str, separator: str) -> str:
    return re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", separator)


def _nav_entry(target: str) -> str | dict[str, list[str]]:
    if not target.endswith("/"):
        return OUTSIDE.get(target, target)
    pages = sorted({page.name for page in (DOCS / target).glob("*.md")} - {"README.md"})
    return {target.rstrip("/").capitalize(): [target + name for name in ("README.md", *pages)]}


def _link(link: re.Match[str], in_repo: Path, in_site: Path) -> str:
    """The link as the site needs it. A link to a file or folder that is not part of the site becomes text."""
    target = Path(os.path.normpath(in_repo / link[2]))
    if name := OUTSIDE.get(os.path.relpath(target, DOCS)):
        target = DOCS / name
    elif target.is_relative_to(DOCS) and target.is_dir() and any(target.glob("*.md")):
        target /= "README.md"
    elif target.is_dir() or (target.exists() and not target.is_relative_to(DOCS)):
        return link[1]
    return f"[{link[1]}]({os.path.relpath(target, in_site)}{link[3] or ''})"


def _tables(text: str) -> str:
    """GitHub needs a backslash before a `|` in code within a table. Python-Markdown would show it."""

    def row(line: re.Match[str]) -> str:
        return re.sub(r"`[^`]*`", lambda code: code[0].replace(r"\|", "|"), line[0])

    return re.sub(r"^\|.*", row, text, flags=re.MULTILINE)
