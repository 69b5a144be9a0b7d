"""The version is defined in one place, and the same everywhere."""

import re
from types import SimpleNamespace

import pytest

from primetime.converge import operations
from primetime.core import project_file, version
from primetime.core.errors import PrimetimeError
from primetime.core.paths import REPO
from tests.support.checkouts import LAST_RELEASE, RELEASES


def test_the_version_is_shown_with_its_revision() -> None:
    assert re.fullmatch(rf"primetime {re.escape(version.VERSION)} \(revision .+\)", version.text())


def test_changes_begin_with_this_version() -> None:
    headings = re.findall(r"^## (\S+)", (REPO / "CHANGELOG.md").read_text(), re.MULTILINE)
    assert headings[0] == version.VERSION


def test_the_changelog_has_every_release_in_order() -> None:
    headings = re.findall(r"^## (\d\S+)", (REPO / "CHANGELOG.md").read_text(), re.MULTILINE)
    assert headings[::-1] == list(dict.fromkeys([*RELEASES, version.VERSION]))


@pytest.mark.parametrize(
    ("own", "other", "is_newer"),
    [
        ("0.10.0", "0.9.0", False),
        ("0.10.0", "0.2.0", False),
        ("0.10.0", "0.10", False),
        ("0.10.0", "0.10.0", False),
        ("0.10.0", "", False),
        ("0.10.0", "0.10.1", True),
        ("0.10.0", "0.100.0", True),
        ("0.10.0", "1.0.0", True),
        ("0.9.0", "0.10.0", True),
    ],
)
def test_versions_are_ordered_by_their_numbers(own, other, is_newer, monkeypatch):
    monkeypatch.setattr(version, "VERSION", own)
    assert version.is_newer(other) == is_newer


def note_version_on_host_of(noted, monkeypatch):
    host = SimpleNamespace(name="redis-1", get_fact=lambda *_, **__: noted, noop=lambda _: None)
    monkeypatch.setattr(operations, "host", host)
    return [str(command) for command in operations.note_version._inner("/etc/primetime/version")]


def test_a_host_of_the_last_release_gets_this_version(monkeypatch):
    [command] = note_version_on_host_of(LAST_RELEASE, monkeypatch)
    assert f"echo {version.VERSION} >" in command


def test_version_9_refuses_a_host_of_version_10(monkeypatch):
    monkeypatch.setattr(version, "VERSION", "0.9.0")
    with pytest.raises(PrimetimeError, match=r"converged by primetime 0\.10\.0, which is newer"):
        note_version_on_host_of("0.10.0", monkeypatch)


@pytest.mark.parametrize("release", RELEASES)
def test_a_project_of_each_release_opens(release, tmp_path, monkeypatch):
    monkeypatch.setenv("PRIMETIME_PROJECT", str(tmp_path))
    monkeypatch.delenv("PRIMETIME_TOPOLOGY", raising=False)
    (tmp_path / "primetime.toml").write_text(f'topology = "mine"\nversion = "{release}"\n')
    assert project_file.default_topology() == "mine"
