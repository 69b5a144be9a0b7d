"""The history and the backups' key on EC2, with only the policies that primetime writes."""

import re
import threading
from pathlib import Path

import pytest

from primetime.cli import _parser, _run, history_entry
from primetime.core.errors import PrimetimeError
from primetime.core.records import identity
from primetime.core.records.history import Entry
from primetime.core.terminal.console import Console
from primetime.data.archive.places import Folder
from primetime.data.backup import history as in_backups
from primetime.data.backup.vault import Vault
from primetime.inventory import backup_keys
from primetime.inventory.records import history
from primetime.providers.ec2 import lock
from primetime.topology import Topology
from tests.support.aws.account import OPERATOR, TEXT, StrictAccount
from tests.support.backups import KEY

STORE = "  store: {roles: [hbase/master, hbase/thrift], size: m6i.large, cores: 2, memory_mb: 8192, count: 1}\n"
WITH_BACKUP = f"{TEXT.partition('  collector:')[0]}{STORE}backup: {{to: 's3://safe/evening', every: 1d}}\n"


@pytest.fixture(autouse=True)
def own_home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    monkeypatch.setattr("primetime.workflows.guards.history_entry.SEND_TIMEOUT_S", 600)


def record(topology: Topology, exit_code: int) -> None:
    words = ["scale", "store", "3", "-t", topology.file]
    history_entry.Recorder(_parser(words).parse_args(words), words).end(exit_code, Console())


def codes(entries: list[Entry]) -> list[int]:
    return [entry.exit_code for entry in entries]


def test_the_history_and_the_key_of_the_backups_outlive_the_cluster(account: StrictAccount, tmp_path: Path) -> None:
    topology, vault = account.up(WITH_BACKUP), Vault(Folder(tmp_path / "place"), KEY)
    account.proxy.seen.clear()
    record(topology, 0)
    assert [action for action, _ in account.proxy.seen] == ["GetCallerIdentity", "PUT"]
    record(topology, 3)
    assert codes(history.read(topology)) == [0, 3] and codes(history.read(topology, last=1)) == [3]

    job = history.for_scheduled_backup(topology)
    account.as_instance(topology, "store")
    assert in_backups.add(vault, "evening", in_backups.on_host(tmp_path, job["history"], job["history_region"])) == []

    account.as_user(OPERATOR)
    assert _run(["down", "-t", topology.file, "--yes"], Console(quiet=True)) == 0
    record(topology, 0)
    assert history.read(topology) == [] == history.queued("evening")
    assert codes(in_backups.read(vault, "evening")) == [0, 3]
    assert backup_keys.local_key(topology).read() == ["given"]
    assert account.authority.refused == []


def test_a_command_ends_although_aws_does_not_answer(account: StrictAccount, monkeypatch: pytest.MonkeyPatch) -> None:
    topology, may_answer = account.declare(), threading.Event()
    monkeypatch.setattr("primetime.workflows.guards.history_entry.SEND_TIMEOUT_S", 0.0)
    account.proxy.faults = lambda action: may_answer.wait() and None
    threads = set(threading.enumerate())
    try:
        record(topology, 1)
        assert codes(history.queued("evening")) == [1]
    finally:
        may_answer.set()
        for thread in set(threading.enumerate()) - threads:
            if "(_send)" in thread.name:
                thread.join()


def test_a_held_lock_names_who_what_and_since_when(account: StrictAccount, monkeypatch: pytest.MonkeyPatch) -> None:
    account.declare()
    ec2, holder = account.as_user(OPERATOR).ec2, identity.operator()
    with lock.locked(ec2, "evening", "roll", clock=lambda: 86_400):
        monkeypatch.setattr("socket.gethostname", lambda: "another-laptop")
        named = rf"`roll` \(pid \d+, since 1970-01-02 00:00:00 UTC, by {re.escape(holder)}\)"
        with pytest.raises(PrimetimeError, match=named), lock.locked(ec2, "evening", "up", clock=lambda: 86_460):
            pass
