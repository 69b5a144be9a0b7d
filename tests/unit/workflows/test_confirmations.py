"""A deletion does not begin without its confirmation, and its dry run deletes nothing."""

import json
from datetime import UTC, datetime
from types import SimpleNamespace

import pytest

from primetime.core.errors import NotAsDeclared, UsageError
from primetime.data.archive import shows
from primetime.data.archive.places import open_destination
from primetime.data.storage.receipts import Receipt
from primetime.providers.base import DeletionPlan, DownOptions
from primetime.providers.ec2 import provider as ec2
from primetime.providers.ec2.scaling import orphaned_spools
from primetime.providers.local import ownership
from primetime.providers.local.provider import LocalProvider
from primetime.providers.processes.provider import ProcessesProvider
from primetime.providers.servers.provider import ServersProvider
from primetime.workflows.data.snapshot_list import Snapshot
from primetime.workflows.lifecycle.down import down
from tests.support.guarded_cluster import ADMITTED, NAME, GuardedCluster, WorkBegins, admit

REAL_CHECKS = {
    provider: provider.check_down for provider in (ec2.Ec2Provider, ServersProvider, LocalProvider, ProcessesProvider)
}


@pytest.fixture
def cluster_on(tmp_path, monkeypatch, capsys, no_local_hosts):
    def create(name):
        cluster = GuardedCluster(name, tmp_path, monkeypatch, capsys)
        for provider, check in REAL_CHECKS.items():
            monkeypatch.setattr(provider, "check_down", check)
            monkeypatch.setattr(provider, "plan_down", lambda *_: DeletionPlan(would_remove=["cache-2"]))
        monkeypatch.setattr(ec2, "find", lambda *_: {})
        monkeypatch.setattr(ec2.up_down, "require_deletable", lambda *_: None)
        monkeypatch.setattr(ec2.Ec2Provider, "_plan_removal", lambda *_: (DeletionPlan(would_remove=[]), []))
        monkeypatch.setattr("primetime.workflows.guards.cluster_data.preview", lambda *_: [])
        monkeypatch.setattr(ec2, "find_losses", lambda *_: SimpleNamespace(stored=["store-1"], text_lines=list))
        monkeypatch.setattr(
            orphaned_spools, "list_orphans", lambda *_: [SimpleNamespace(id="vol-1", instance="", gb=20)]
        )
        monkeypatch.setattr(orphaned_spools, "volume_driver", admit)
        snapshot = Snapshot("first", datetime(2026, 11, 22, tzinfo=UTC), datetime(2026, 11, 29, tzinfo=UTC))
        monkeypatch.setattr("primetime.workflows.data.snapshot_list.read_on_hosts", lambda _: [snapshot])
        return cluster

    return create


@pytest.mark.parametrize(
    ("provider", "line", "named"),
    [
        *((provider, line, "cache-2") for provider in ("ssh", "ec2") for line in ("down", "down --node cache-2")),
        ("ec2", "spool delete vol-1", "vol-1"),
        ("nspawn", "snapshot restore first", "after 2026-11-22"),
    ],
)
def test_only_yes_without_dry_run_deletes(cluster_on, provider, line, named):
    cluster, words = cluster_on(provider), line.split()
    assert cluster.run(words) != ADMITTED and cluster.exit_code == 2 and "add --yes" in cluster.stderr
    assert named in cluster.run([*words, "--yes", "--dry-run"])["would_remove"][0]
    assert cluster.run([*words, "--yes"]) == ADMITTED


def test_only_the_topology_s_name_confirms_at_the_prompt(cluster_on):
    topology = cluster_on("ec2").topology
    for answer in ("", "yes"):
        with pytest.raises(UsageError, match="nothing was deleted"):
            down(topology, DownOptions(ask=lambda _, answer=answer: answer))
    with pytest.raises(WorkBegins):
        down(topology, DownOptions(ask=lambda _: NAME))


@pytest.mark.parametrize("provider", ["nspawn", "processes"])
def test_hosts_of_another_file_are_not_deleted(cluster_on, tmp_path, monkeypatch, provider):
    cluster, note = cluster_on(provider), tmp_path / "made-from.json"
    note.write_text(json.dumps({"file": __file__}))
    monkeypatch.setattr(ownership, "_note", lambda _: note)
    monkeypatch.setattr("primetime.providers.doctor.prerequisites.require_root", lambda _: None)
    assert cluster.run(["down"]) == "other_cluster" and "which has the same name" in cluster.stderr
    assert cluster.run(["down", "--take-over"]) == ADMITTED


def test_the_dry_run_of_an_archive_names_the_files_that_would_lose_events(tmp_path):
    place, losing = open_destination(str(tmp_path), ""), []
    events = [Receipt(b'{"id":"%d","pos_ms":0}' % hour, hour * 3_600_000, True) for hour in range(2)]
    shows.write(events, "quiz", place, len)
    assert shows.write(events[:1], "quiz", place, len, accept_loss=True, preview=losing.append).removed == 1
    assert losing == ["show=quiz/hour=1970-01-01T01/part-0.jsonl.gz"] and (tmp_path / losing[0]).exists()
    with pytest.raises(NotAsDeclared, match="--accept-loss"):  # like the real run
        shows.write(events[:1], "quiz", place, len, preview=losing.append)
    shows.write(events[:1], "quiz", place, len, accept_loss=True)
    assert not (tmp_path / losing[0]).exists()
