"""The history is read from the files of all servers, which may be incomplete, damaged and out of order."""

import subprocess
from pathlib import Path
from types import SimpleNamespace

import pytest

from primetime.core.errors import PrimetimeError
from primetime.core.records.history import Entry, encode
from primetime.drivers.ssh import history
from primetime.drivers.ssh.login import Server
from primetime.drivers.ssh.site import OURS, ReachedServer

ENTRIES = [Entry(f"20261121T{n:06}", "", 1.0, "Zoë", "converge", "", False, 0, ("a {b}",) * (n % 2)) for n in range(50)]


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> SimpleNamespace:
    """Two servers, whose commands run in a folder each. `sent` has their outputs."""

    def run(reached: ReachedServer, line: str) -> str:
        done = subprocess.run(["bash", "-c", line], cwd=tmp_path / reached.server.name, capture_output=True, text=True)
        if done.returncode:
            raise PrimetimeError(done.stderr)
        sent.append(done.stdout)
        return done.stdout

    sent: list[str] = []
    for name in "ab":
        (tmp_path / name).mkdir()
    monkeypatch.setattr(history, "FILE", "history")
    monkeypatch.setattr(ReachedServer, "run", run)
    return SimpleNamespace(survey=lambda: [ReachedServer(Server(name, ""), "", OURS) for name in "ab"], sent=sent)


def test_each_server_sends_only_its_newest_complete_entries(site: SimpleNamespace, tmp_path: Path) -> None:
    cut_short = '{"id": "20991231T000000", "changes": ["a {b}\n'
    (tmp_path / "a/history").write_text(encode(ENTRIES[40:-1] * 2) + cut_short + encode(ENTRIES[:40]))
    (tmp_path / "b/history").write_text(encode([*ENTRIES[:10], ENTRIES[-1]]))
    assert history.read(site, 5)[-5:] == ENTRIES[-5:]
    assert [len(text.splitlines()) for text in site.sent] == [5, 5]
    assert history.read(site) == ENTRIES


def test_a_server_without_a_file_has_no_entries(site: SimpleNamespace) -> None:
    assert history.read(site, 5) == []


def test_a_file_that_cannot_be_read_is_no_empty_history(site: SimpleNamespace, tmp_path: Path) -> None:
    (tmp_path / "a/history").mkdir()
    with pytest.raises(PrimetimeError):
        history.read(site, 5)
