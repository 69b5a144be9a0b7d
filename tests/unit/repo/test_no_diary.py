"""The manual states the present. Only the changelog, the upgrade steps and the formats speak of earlier releases."""

import re

import pytest

from primetime.core.paths import REPO
from primetime.core.version import VERSION
from tests.support.checkouts import RELEASES

DOCS = REPO / "docs"
VERSIONS = list(dict.fromkeys([*RELEASES, VERSION]))
RELEASE = re.compile(rf"\b({'|'.join(map(re.escape, VERSIONS))})\b")
COMMIT = re.compile(r"\| [0-9a-f]{7,8} \|$|(?:revision|commit|--beside|since) [0-9a-f]{7,8}\b", re.MULTILINE)


def section(page, heading):
    return page.read_text().partition(f"\n## {heading}\n")[2].partition("\n## ")[0]


def rows(text):
    """The cells of each row of the text's tables, without their heads."""
    bodies = re.findall(r"^\|---.*\n((?:\|.*\n)+)", text, re.MULTILINE)
    lines = [line for body in bodies for line in body.splitlines()]
    return [[cell.strip() for cell in re.split(r"(?<!\\)\|", line)[1:-1]] for line in lines]


def test_no_page_names_a_commit():
    assert [page.name for page in DOCS.rglob("*.md") if COMMIT.search(page.read_text())] == []


@pytest.mark.parametrize("page", ["performance.md", "supported.md"])
def test_figures_and_platforms_name_no_release(page):
    assert RELEASE.findall((DOCS / page).read_text()) == []


def test_each_format_and_version_has_one_row_with_its_first_release():
    listed = rows((DOCS / "formats/README.md").read_text())
    names = [(name, version) for name, version, *_ in listed]
    assert len(set(names)) == len(names)
    assert {release for _, _, release, *_ in listed} <= set(VERSIONS)


def test_each_description_of_a_format_is_listed():
    folder = DOCS / "formats"
    targets = [re.search(r"\]\(([^)#]+)", name)[1] for name, *_ in rows((folder / "README.md").read_text())]
    public = set(folder.glob("*.md"))
    private = {page for top in ("clients", "primetime") for page in (REPO / top).rglob("FORMAT.md")}
    assert {(folder / target).resolve() for target in targets} == (public | private) - {folder / "README.md"}


def test_this_version_s_changes_begin_with_its_breaks_each_with_a_gain_and_a_step():
    before_the_changes = section(REPO / "CHANGELOG.md", VERSION).partition("\n- ")[0]
    assert "| break | you gain | upgrade step |" in before_the_changes
    assert [row for row in rows(before_the_changes) if len(row) != 3 or not all(row)] == []


@pytest.mark.parametrize("version", RELEASES)
def test_the_changelog_names_a_release_s_revision(version):
    assert re.match(r"\nReleased as revision [0-9a-f]{7,8}\.", section(REPO / "CHANGELOG.md", version))


@pytest.mark.parametrize("version", VERSIONS)
def test_the_changelog_has_about_ten_changes_for_each_version(version):
    changes = section(REPO / "CHANGELOG.md", version).partition("Corrected losses of data or access:")[0]
    assert 1 <= changes.count("\n- ") <= 12
