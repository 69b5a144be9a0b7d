"""Builds the manual as a site with search: `python build_site.py [FOLDER]`, by default into site/.

The pages are written for GitHub, so Zensical gets an adapted copy. A broken link fails the build.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import tomllib
from pathlib import Path

REPO = Path(__file__).resolve().parent
DOCS = REPO / "docs"
WEBSITE = REPO / "website"
# Pages outside docs/, with their names in the site.
OUTSIDE = {
    "../README.md": "start.md",
    "../CHANGELOG.md": "changes.md",
    "../CONTRIBUTING.md": "contributing.md",
    "../DESIGN.md": "design.md",
    "../tests/README.md": "slow-tests.md",
}
LINK = re.compile(r"\[([^\]]*)\]\((?!https?:)([^)#\s]+)(#[^)\s]*)?\)")
FENCED = re.compile(r"(^ *```.*?^ *```$)", re.MULTILINE | re.DOTALL)
# The search's libraries, with their names in the site.
LIBRARIES = {
    "minisearch/dist/es/index.js": "minisearch.js",
    "minisearch/LICENSE.txt": "minisearch-license.txt",
    "stemmer/index.js": "stemmer.js",
    "stemmer/license": "stemmer-license.txt",
}


def build(site: Path) -> None:
    pages = _pages()
    navigation = _navigation()
    unlisted = [name for name in pages if json.dumps(name) not in json.dumps(navigation)]
    if unlisted:
        print(f"docs/README.md does not list {', '.join(unlisted)}", file=sys.stderr)
    with tempfile.TemporaryDirectory() as temporary:
        folder = Path(temporary)
        shutil.copytree(DOCS, folder / "docs", ignore=shutil.ignore_patterns("__pycache__"))
        _add_search(folder)
        for name, text in pages.items():
            (folder / "docs" / name).write_text(text, encoding="utf-8")
        settings = tomllib.loads((REPO / "zensical.toml").read_text())["project"]
        (folder / "site.yml").write_text(json.dumps(settings | {"nav": navigation}))
        done = subprocess.run([sys.executable, "-m", "zensical", "build", "--strict", "-f", folder / "site.yml"])
        if done.returncode or unlisted:
            sys.exit(1)
        shutil.copytree(folder / "site", site, dirs_exist_ok=True)


def _add_search(folder: Path) -> None:
    """Copy the theme's additions and the search page to the folder, and fetch the libraries with npm."""
    shutil.copytree(WEBSITE, folder, dirs_exist_ok=True)
    subprocess.run(
        ["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", "--prefer-offline"], cwd=folder, check=True
    )
    for source, name in LIBRARIES.items():
        shutil.copy(folder / "node_modules" / source, folder / "docs" / "assets" / name)


def _pages() -> dict[str, str]:
    """The text of each page by its name in the site, with an index of the runbooks, whose folder has no other page."""
    sources = {str(page.relative_to(DOCS)): page for page in DOCS.rglob("*.md")}
    sources |= {name: DOCS / path for path, name in OUTSIDE.items()}
    pages = {name: _adapted(source, name) for name, source in sources.items()}
    pages["README.md"] = "---\nhide: [navigation]\n---\n" + pages["README.md"]
    links = "".join(f"- [{page.stem}]({page.name})\n" for page in sorted((DOCS / "runbooks").glob("*.md")))
    return pages | {"runbooks/README.md": f"# Runbooks\n\n{links}"}


def _navigation() -> list[dict[str, object]]:
    _, *sections = re.split(r"^## ", (DOCS / "README.md").read_text(), flags=re.MULTILINE)
    navigation: list[dict[str, object]] = [{"Home": "README.md"}]
    for section in sections:
        whole_pages = [link[2] for link in LINK.finditer(section) if not link[3]]
        if whole_pages:
            navigation.append({section.partition("\n")[0]: [_nav_entry(target) for target in whole_pages]})
    return navigation


def _adapted(source: Path, name: str) -> str:
    in_site = (DOCS / name).parent
    parts = FENCED.split(source.read_text(encoding="utf-8"))
    parts[::2] = [_tables(LINK.sub(lambda link: _link(link, source.parent, in_site), text)) for text in parts[::2]]
    parts[1::2] = [_block(block) for block in parts[1::2]]
    return "".join(parts)


def _block(block: str) -> str:
    """Give output its own look."""
    block = block.replace("```text output", "``` {.text .output .no-copy}", 1)
    if not re.search(
        r"^ *\$ ", block, re.MULTILINE
    ):  # without a prompt, a console's lines would be highlighted as output
        block = block.replace("```console", "```sh", 1)
    return block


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


if __name__ == "__main__":
    build(Path(sys.argv[1]) if sys.argv[1:] else REPO / "site")
