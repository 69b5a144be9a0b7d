"""The manual as a site: Zensical builds it without a warning, and its search answers readers' questions."""

import json
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from build_site import DOCS, OUTSIDE
from primetime.core.paths import REPO
from tests.support.docs import page_structure
from tests.support.docs.documented import OUTSIDE_DOCS
from tests.support.docs.site_search import PLAIN_QUESTIONS, QUESTIONS, search
from tests.support.servers.static_files import served
from tests.support.waiting import wait_for

pytestmark = pytest.mark.needs("node", "npm")


def build(repository: Path, site: Path) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "build_site.py", site]
    return subprocess.run(command, cwd=repository, capture_output=True, text=True)


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("site")
    done = build(REPO, folder)
    assert done.returncode == 0, done.stderr
    return folder


@pytest.fixture
def small_repository(tmp_path: Path) -> Path:
    """The site's configuration, with a few empty pages."""
    for name in ("zensical.toml", "build_site.py"):
        shutil.copy(REPO / name, tmp_path / name)
    shutil.copytree(REPO / "website", tmp_path / "website")
    for name in (*OUTSIDE_DOCS, "docs/guide.md", "docs/formats/README.md", "docs/runbooks/Alert.md"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text("# Page\n")
    targets = ("guide.md", "formats/", "runbooks/", *(f"../{name}" for name in OUTSIDE_DOCS))
    links = "".join(f"- [Page]({target})\n" for target in targets)
    (tmp_path / "docs" / "README.md").write_text(f"# Index\n\n## Pages\n\n{links}")
    return tmp_path


@pytest.mark.parametrize(
    ("word", "location"),
    [
        ("hdfs_min_replication", "settings.html#hdfs"),
        ("--leave-spools", "options.html#down"),
        ("restart_due", "api.html#primetimeconvergerestart"),
    ],
)
def test_the_search_index_has_the_reference(site: Path, word: str, location: str) -> None:
    sections = json.loads((site / "search.json").read_text())["items"]
    assert location in [section["location"] for section in sections if word in section["text"]]


def test_blocks_and_tables_are_rendered(site: Path) -> None:
    unrendered = re.compile(r"```|\|---\||<code>(sh|console) example\n")
    assert [page.name for page in site.rglob("*.html") if unrendered.search(page.read_text())] == []
    assert "<code>bash|zsh|fish</code>" in (site / "options.html").read_text()


def test_commands_are_highlighted_and_only_they_can_be_copied(site: Path) -> None:
    page = (site / "start" / "first-cluster.html").read_text()
    kinds = {frozenset(classes.split()) for classes in re.findall(r'<div class="([^"]*\bhighlight)">', page)}
    assert frozenset({"language-sh", "highlight"}) in kinds
    assert {kind for kind in kinds if "no-copy" in kind} == {
        frozenset({"language-text", "output", "no-copy", "highlight"})
    }
    assert '<span class="nb">cd</span>' in page
    assert "content.code.copy" in page


def test_nothing_loads_from_another_site(site: Path) -> None:
    elsewhere = r"""["']?(?:https?:)?//[^\s>)]+"""
    loaded = re.compile(rf"<(?:script|link|img|iframe)\b[^>]*\b(?:src|href)={elsewhere}|(?:url\(|@import ){elsewhere}")
    files = [*site.rglob("*.html"), *site.rglob("*.css")]
    assert loaded.search('<link rel="stylesheet" href="https://fonts.example.org/css">')
    assert {found for file in files for found in loaded.findall(file.read_text())} == set()


def test_a_reader_s_question_finds_its_page_among_the_first_three_results(site: Path) -> None:
    results = search(site, list(QUESTIONS))
    missed = {words: pages[:3] for words, pages in results.items() if QUESTIONS[words] not in pages[:3]}
    assert missed == {}


def test_17_of_20_plain_questions_find_their_page_among_the_first_four_results(site: Path) -> None:
    results = search(site, list(PLAIN_QUESTIONS))
    missed = {words: pages[:4] for words, pages in results.items() if PLAIN_QUESTIONS[words] not in pages[:4]}
    assert len(results) == 20 and len(missed) <= 3, missed


@pytest.mark.release
@pytest.mark.parametrize("engine", ["chromium"], indirect=True)
def test_a_question_in_the_header_leads_to_its_page(site: Path, browser) -> None:
    with served(site) as url:
        browser.get(f"{url}/run/polls.html")
        browser.find_element("css selector", ".site-search input").send_keys("how do I restore a backup\n")
        links = wait_for(lambda: browser.find_elements("css selector", "#results a"), "the results")
        assert f"{url}/data/backup.html" in [link.get_attribute("href").partition("#")[0] for link in links[:4]]


def test_each_page_has_the_structure_that_github_shows(site: Path) -> None:
    """If a list differs, indent the blocks and paragraphs of its items by four spaces."""
    sources = {str(page.relative_to(DOCS)): page for page in DOCS.rglob("*.md")}
    sources |= {name: DOCS / path for path, name in OUTSIDE.items()}
    for name, source in sources.items():
        html = (site / name.replace("README.md", "index.md")).with_suffix(".html").read_text()
        assert page_structure.on_site(html) == page_structure.on_github(source.read_text()), name


def test_the_site_has_the_readme_the_runbooks_and_the_clients(site: Path) -> None:
    assert 'href="develop/clients.html"' in (site / "start.html").read_text()
    assert '<a href="SpoolOld.html">SpoolOld</a>' in (site / "runbooks" / "index.html").read_text()
    client = REPO / "clients" / "javascript" / "primetime-client.js"
    assert (site / "clients" / client.name).read_text() == client.read_text()


@pytest.mark.parametrize(
    ("page", "text", "message"),
    [
        ("unlisted.md", "", "does not list unlisted.md"),
        ("guide.md", "[a](absent.md)", "absent.md"),
        ("guide.md", "[a](README.md#no-heading)", "#no-heading"),
    ],
)
def test_a_broken_link_or_a_page_outside_the_index_fails_the_build(
    small_repository: Path, page: str, text: str, message: str
) -> None:
    (small_repository / "docs" / page).write_text(f"# Page\n\n{text}\n")
    done = build(small_repository, small_repository / "site")
    assert done.returncode == 1
    assert message in re.sub(r"\x1b\[[\d;]*m", "", done.stderr)
