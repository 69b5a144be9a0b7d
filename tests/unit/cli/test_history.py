"""What the history keeps of a command, and the check of a checkout, for local hosts."""

import json
import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest

from primetime.cli import _parser, _run
from primetime.cli.history_entry import Recorder, command_line
from primetime.core import notices
from primetime.core.records import identity
from primetime.core.records.run_log import RunLog
from primetime.core.terminal.console import Console
from primetime.drivers.nspawn import state
from primetime.inventory.records import history
from primetime.topology import Topology, load
from tests.support.team import commit, git

TEXT = """name: shared
provider: nspawn
image: bookworm
shows: [quiz]
partial: true
groups: {cache: {roles: [redis], count: 2, memory_mb: 256}}
"""


@pytest.fixture
def topology(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Topology:
    """A topology in a git repository, with the folder of a cluster."""
    monkeypatch.setattr(state, "STATE", tmp_path / "state")
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    monkeypatch.setattr("primetime.workflows.guards.history_entry.SEND_TIMEOUT_S", 600)
    for folder in ("state/shared", "project"):
        (tmp_path / folder).mkdir(parents=True)
    (tmp_path / "project" / "shared.yml").write_text(TEXT)
    git(tmp_path / "project", "init")
    commit(tmp_path / "project")
    return load(str(tmp_path / "project" / "shared.yml"))


@pytest.fixture
def warnings() -> Iterator[list[str]]:
    sent = list[str]()
    notices.listen(sent.append)
    yield sent
    notices.listen(lambda _: None)


def record(topology: Topology, exit_code: int = 0, has_worked: bool = True) -> None:
    words, console = ["converge", "-t", topology.file], Console(quiet=True)
    recorder, console.log = Recorder(_parser(words).parse_args(words), words), RunLog("converge", "shared", words)
    console.log.write("a line", is_work=has_worked)
    recorder.end(exit_code, console)
    console.log.end(exit_code)


@pytest.mark.parametrize(
    ("typed", "kept"),
    [
        ("converge -t /home/me/x.yml --node cache-1,redis --purge", "converge --node cache-1,redis --purge"),
        ("secret --topology=x set redis_shipper", "secret set redis_shipper"),
        ("maintain cache-2 --for 2h --reason 'password hunter2'", "maintain cache-2 --for 2h --reason ..."),
        ("maintain cache-2 --reason=hunter2", "maintain cache-2 --reason ..."),
        ("maintain cache-2 --reason '--key hunter2'", "maintain cache-2 --reason ..."),
        ("maintain cache-2 --reason 314159", "maintain cache-2 --reason ..."),
        ("restore --from s3://id:key@safe --at 2026-11-21T230000Z", "restore --from ... --at 2026-11-21T230000Z"),
        ("down --node old-3,hunter2", "down --node ..."),
        ("down --node old-3,cache-3", "down --node old-3,cache-3"),
        ("show delete quiz --yes", "show delete quiz --yes"),
        ("app deploy -- --hunter", "app deploy -- ..."),
        ("forget 17 --yes", "forget ... --yes"),
    ],
)
def test_only_harmless_words_of_a_command_are_kept(topology: Topology, typed: str, kept: str) -> None:
    words = shlex.split(typed)
    assert command_line(topology, _parser(words).parse_args(words), words) == kept


def test_a_selection_that_has_matched_is_kept(topology: Topology) -> None:
    words = ["converge", "-l", "cache-*", "--role", "redis/exporter", "--except", "old"]
    assert command_line(topology, _parser(words).parse_args(words), words, has_succeeded=True) == " ".join(words)


def test_history_lists_who_ran_what_from_which_revision(topology: Topology, capsys: pytest.CaptureFixture[str]) -> None:
    folder = Path(topology.file).parent
    record(topology)
    record(topology, exit_code=2, has_worked=False)
    (folder / "deploy.py").touch()
    record(topology, exit_code=3)
    assert _run(["history", "-t", topology.file], Console()) == 0
    revision, by = git(folder, "rev-parse", "HEAD")[:12], identity.operator()
    assert [line.split()[2:] for line in capsys.readouterr().out.splitlines()[1:]] == [
        [by, revision, "ok", "converge"],
        [by, f"{revision}-dirty", "exit", "code", "3", "converge"],
    ]
    _run(["history", "-t", topology.file, "--last", "1"], Console(as_json=True))
    assert [entry["exit_code"] for entry in json.loads(capsys.readouterr().out)["history"]] == [3]


def test_without_a_cluster_nothing_is_left(topology: Topology) -> None:
    state.Network("shared").folder.rmdir()
    record(topology)
    assert list(state.STATE.iterdir()) == [] and history.queued("shared") == []


def test_an_entry_that_cannot_be_stored_waits_for_the_next_command(topology: Topology) -> None:
    file = state.Network("shared").folder / "history"
    file.mkdir()
    record(topology, exit_code=1)
    file.rmdir()
    file.write_text('{"id": "cut sho')
    record(topology)
    assert [entry.exit_code for entry in history.read(topology)] == [1, 0] and history.queued("shared") == []


def test_an_entry_has_the_changes_of_its_converges(topology: Topology, capsys: pytest.CaptureFixture[str]) -> None:
    lines = [f"changed cache-1: Redis | Step {number}" for number in range(history.MAX_CHANGES + 2)]
    history.add_changes(topology.name, lines)
    record(topology)
    record(topology)
    assert [entry.changes for entry in history.read(topology)] == [(*lines[:-2], "and 2 more"), ()]
    assert _run(["history", "-t", topology.file], Console()) == 0
    _, first, *changes, more, second = capsys.readouterr().out.splitlines()
    assert first.endswith("converge") and second.endswith("converge") and "--json" in more
    assert changes == [f"    {line}" for line in lines[:8]]
