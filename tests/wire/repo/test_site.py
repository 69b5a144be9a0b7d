"""The manual as a site: MkDocs builds it without a warning, and its search finds the reference."""

from __future__ import annotations

import json
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from primetime.core.paths import REPO
from tests.support.docs.documented import OUTSIDE_DOCS


def build(repository: Path, site: Path) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-m", "mkdocs", "build", "--strict", "--site-dir", site]
    return subprocess.run(command, cwd=repository, capture_output=True, text=True)


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("site")
    done = build(REPO, folder)
    assert done.returncode == 0, done.stderr
    return folder


@pytest.mark.parametrize(
    ("word", "location"),
    [
        ("hdfs_min_replication", "settings.html#hdfs"),
        ("--leave-spools", "options.html#down"),
        ("restart_due", "api.html#primetimeconvergerestart"),
    ],
)
def test_the_search_index_has_the_reference(site: Path, word: str, location: str) -> None:
    sections = json.loads((site / "search" / "search_index.json").read_text())["docs"]
    assert location in [section["location"] for section in sections if word in section["text"]]


def test_blocks_and_tables_are_rendered(site: Path) -> None:
    unrendered = re.compile(r"```|\|---\||<code>(sh|console) example\n")
    assert [page.name for page in site.rglob("*.html") if unrendered.search(page.read_text())] == []
    assert "<code>bash|zsh|fish</code>" in (site / "options.html").read_text()


def test_commands_and_their_output_have_styles_of_their_own(site: Path) -> None:
    kinds = set(re.findall(r'<code class="(language-\w+)">', (site / "start" / "first-cluster.html").read_text()))
    assert kinds == {"language-sh", "language-output"}
    assert all(f".{kind}" in (site / "site.css").read_text() for kind in kinds)


def test_the_site_has_the_readme_the_runbooks_and_the_clients(site: Path) -> None:
    assert 'href="develop/clients.html"' in (site / "start.html").read_text()
    assert '<a href="SpoolOld.html">SpoolOld</a>' in (site / "runbooks" / "index.html").read_text()
    client = REPO / "clients" / "javascript" / "primetime-client.js"
    assert (site / "clients" / client.name).read_text() == client.read_text()


def test_a_broken_link_and_a_page_outside_the_index_fail_the_build(tmp_path: Path) -> None:
    shutil.copytree(REPO / "docs", tmp_path / "docs", ignore=shutil.ignore_patterns("__pycache__"))
    for name in (*OUTSIDE_DOCS, "mkdocs.yml", "mkdocs_hooks.py"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        shutil.copy(REPO / name, tmp_path / name)
    (tmp_path / "docs" / "unlisted.md").write_text("# Page\n\n[a](absent.md) [b](commands.md#no-heading)\n")
    done = build(tmp_path, tmp_path / "site")
    assert done.returncode == 1
    assert [text for text in ("- unlisted.md", "'absent.md'", "#no-heading") if text not in done.stderr] == []
