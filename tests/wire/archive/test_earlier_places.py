"""After a move to another server, the old place still takes erasures, restores and the retention."""

import os
import time
from types import SimpleNamespace

import msgspec
import pytest

from primetime.core import notices
from primetime.core.errors import PrimetimeError, UsageError
from primetime.data.backup import scheduled
from primetime.data.storage.tables import erasures
from primetime.inventory import backup_keys, backup_places
from primetime.inventory.model import Inventory
from primetime.shows.erasure import erasure_records
from primetime.topology import parse
from primetime.topology.secrets import earlier
from primetime.workflows.data import backup, backup_key
from tests.support.aws.bucket_server import HOME, NAME, bucket_server
from tests.support.backups import KEY, SHOWS, STORE_TOPOLOGY, TOPOLOGY, Store, restored

pytestmark = pytest.mark.release

OLD, NEW = f"s3://{NAME}/old", f"s3://{NAME}/new"


class Team:
    def __init__(self, old, new):
        self.old, self.new, self.store, self.now_s, self.notices = old, new, Store(), time.time(), []
        old.key_id, new.key_id = "old-id", "new-id"
        self.store.ship(SHOWS[0], "anna", "ben")

    def declare(self, to, server, **more):
        declared = {"to": to, "every": "1d", "endpoint": server.url, "keep": 2, "keep_days": 0, **more}
        self.to, self.topology = to, parse(f"{STORE_TOPOLOGY}backup: {declared}\n", "t.yml")
        earlier.replace(self.topology, {"backup_aws_keys": f"{server.key_id}:password"})

    def move(self, to=NEW, **more):
        self.declare(to, self.new, earlier=[{"to": OLD, "endpoint": self.old.url}], **more)

    def back_up(self):
        self.now_s += 86_400
        return backup.back_up(self.topology, self.to).taken.warnings

    def forget(self):
        self.store.forget("anna")
        places = erasure_records.known_places(self.topology, self.store)
        return erasure_records.publish(self.topology, places, erasures.read(self.store))

    def old_files(self, folder):
        return [name for name in self.old.objects if name.startswith(f"old/{folder}/")]


@pytest.fixture
def team(tmp_path, monkeypatch, no_local_hosts):
    for name in [name for name in os.environ if name.startswith("AWS_")]:
        monkeypatch.delenv(name)
    for name in ("PRIMETIME_HOME", "AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE"):
        monkeypatch.setenv(name, str(tmp_path / name))
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    with bucket_server() as old, bucket_server() as new, bucket_server() as of_the_shell:
        monkeypatch.setenv("AWS_ENDPOINT_URL", of_the_shell.url)
        team = Team(old, new)
        for module in (backup, backup_places):
            monkeypatch.setattr(module, "live", lambda topology: Inventory(topology, {}, "", ()))
            monkeypatch.setattr(module, "hbase_of", lambda *_: team.store)
        monkeypatch.setattr(erasure_records, "create_table", lambda _: None)
        monkeypatch.setattr(backup, "export_drill", lambda *_: None)
        monkeypatch.setattr(notices, "send", team.notices.append)
        team.now_s -= 100 * 86_400
        monkeypatch.setattr(backup, "time", SimpleNamespace(time=lambda: team.now_s))
        team.declare(OLD, old)
        earlier.replace(team.topology, {"backup_key": KEY})
        team.back_up()
        backup_key.replace_key(team.topology)
        backup_keys.local_key(team.topology).file.unlink()  # a colleague has only the secrets
        yield team


@pytest.mark.parametrize("to", [NEW, OLD], ids=["another address", "the same address"])
def test_an_unlisted_place_gets_erasures_and_is_never_pruned(team, to):
    team.declare(to, team.new, keep=1)
    [remains], failures = team.forget()
    assert (failures, team.back_up(), team.notices) == ([], [], [])
    name = OLD if to == NEW else f"{OLD}@{team.old.url}"
    assert remains.startswith(f"backups in {name}:")
    assert restored(backup_places.vault_of(team.topology, name, "")).events() == team.store.events()
    backup.retire(team.topology, name)
    assert list(erasure_records.known_places(team.topology, team.store)) == [to]


def test_without_a_record_the_present_server_or_the_named_one_is_used(team, monkeypatch):
    def not_up(_):
        raise UsageError("no host is up")

    monkeypatch.setattr(backup_places, "live", not_up)
    team.declare("s3://another-bucket", team.old)
    assert len(backup.list_backups(team.topology, OLD)) == 1
    team.declare(NEW, team.new)
    assert len(backup.list_backups(team.topology, f"{OLD}@{team.old.url}")) == 1


def test_an_endpoint_that_moves_from_the_shell_to_the_topology_is_one_place(team, monkeypatch):
    monkeypatch.setenv("AWS_ENDPOINT_URL", team.old.url)
    team.to, team.topology = NEW, parse(f"{STORE_TOPOLOGY}backup: {{to: '{NEW}', every: 1d}}\n", "t.yml")
    team.back_up()
    team.declare(NEW, team.old)
    assert set(erasure_records.known_places(team.topology, team.store)) == {OLD, NEW}


@pytest.mark.parametrize(("to", "keep_days", "left"), [(NEW, 0, [1, 0]), (OLD, 0, [1, 0]), (NEW, 3, [1, 1, 1, 0])])
def test_the_retention_spans_both_places(team, to, keep_days, left):
    team.move(to, keep_days=keep_days)
    assert [team.back_up() or len(team.old_files("backups")) for _ in left] == left
    assert (team.old_files("pieces"), team.forget()[1]) == ([], [])
    assert "remove it from `earlier`" in team.notices[-1]
    team.declare(to, team.new)
    assert list(erasure_records.known_places(team.topology, team.store)) == [to]


def test_another_name_of_the_present_place_costs_no_backup(team):
    team.declare(OLD, team.old, earlier=[{"to": OLD, "endpoint": team.old.url.replace("127.0.0.1", "localhost")}])
    assert team.back_up() == team.back_up() == []
    assert list(backup.check_backups(team.topology, OLD).damaged.values()) == [[], []]


def test_the_last_copy_of_lost_events_is_not_pruned(team):
    team.store.lose(team.store.events()[0])
    team.move(keep=1)
    assert "that the store lacks" in team.back_up()[0]
    assert team.old_files("backups")


def test_a_refusing_old_server_is_named_and_stops_no_backup(team):
    team.move()
    team.old.key_id = "revoked"
    assert "refuses the secret" in team.back_up()[0]
    assert len(backup.list_backups(team.topology, NEW)) == len(team.forget()[1]) == 1


def test_an_earlier_access_key_does_not_hide_a_wrong_present_one(team):
    earlier.replace(team.topology, {"backup_aws_keys": "mistyped:password"})
    with pytest.raises(PrimetimeError, match="refuses the secret"):
        team.back_up()


def test_the_scheduled_job_erases_and_prunes_with_earlier_keys(team, tmp_path, monkeypatch):
    team.move()
    team.store.forget("anna")
    fields = {"endpoint": team.new.url, "aws_keys": "aws", "earlier": team.topology.settings["backup_earlier"]}
    config = scheduled.Config(TOPOLOGY, NEW, HOME, 900, 1, 0, [("store-1", 1)], {}, "", [], **fields)
    (tmp_path / "config.json").write_bytes(msgspec.json.encode(config))
    (tmp_path / scheduled.KEY).write_text("\n".join(backup_keys.read_shared(team.topology)))
    (tmp_path / "aws").write_text("[default]\naws_access_key_id = new-id\naws_secret_access_key = password")
    (tmp_path / scheduled.EARLIER_AWS_KEYS).write_text("new-id:password\nold-id:password\n")
    monkeypatch.setattr(scheduled, "ReadingHbase", lambda *_: team.store)
    assert scheduled.run(tmp_path, tmp_path / "metrics.prom") == 0
    assert [len(team.old_files(folder)) for folder in ("backups", "pieces", "erasures")] == [0, 0, 1]
