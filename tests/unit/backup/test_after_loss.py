"""What an operator keeps before a total loss, and what `restore` then names as not as before."""

import json
import shutil
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from primetime.cli import _parser, secret
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.terminal.console import Console
from primetime.data.storage.polls import in_hbase
from primetime.data.storage.polls.records import CLOSED, OPENED, Mark, record
from primetime.data.storage.tables import erasures
from primetime.inventory.records import restored_secrets
from primetime.providers.local import state as local_state
from primetime.shows.ready.secrets import check_secrets
from primetime.topology import load
from primetime.topology.secrets import topology as secrets
from primetime.workflows.data import restore as restoring
from primetime.workflows.data import restore_differences
from tests.support.archived_show import quiet
from tests.support.backed_up_cluster import Cluster
from tests.support.backups import SHOWS, STORE_TOPOLOGY, Store
from tests.support.polls import SPEC

pytestmark = pytest.mark.usefixtures("no_local_hosts")

KEY, SECOND_KEY = "collector_token_key", "collector_token_key_2"
WITH_TOKENS = f"""{STORE_TOPOLOGY}\
  edge: {{roles: [collector], count: 1, memory_mb: 256}}
partial: true
settings: {{collector_tokens: required}}
"""


class Site(Cluster):
    """A cluster whose collectors check tokens, and which can be lost with its control machine."""

    def __init__(self, folder, monkeypatch, capfd):
        super().__init__(folder, monkeypatch, capfd)
        self.folder, self.safe = folder, folder / "safe"
        monkeypatch.setattr(local_state, "state_folder", lambda _: folder / "home" / "state")
        self.declare(WITH_TOKENS)
        secrets.make_missing(self.topology)
        self.run("backup")
        self.secret("keep", "--to", str(self.safe))
        monkeypatch.setenv("PRIMETIME_BACKUP_KEY", (self.safe / "backup.key").read_text())

    def declare(self, text):
        self.file.write_text(text)
        self.topology = load(str(self.file))
        self.inventory = replace(self.inventory, topology=self.topology)

    def secret(self, *words):
        line = ["secret", *words, "-t", str(self.file)]
        assert secret.run(_parser(line).parse_args(line), Console(as_json=True)) == 0
        return json.loads(self._capfd.readouterr().out.splitlines()[-1])

    def lose_everything(self):
        shutil.rmtree(self.folder / "home")
        self.store = Store()

    def restore(self, *words):
        (self.folder / "home" / "state").mkdir(parents=True, exist_ok=True)
        secrets.make_missing(self.topology)  # as `up` does
        result = self.run("restore", *words)
        assert result["exit"] == 0
        return result["differences"]

    def unsettled(self):
        return [replaced.name for replaced in restored_secrets.list_open(self.topology)]


@pytest.fixture
def site(tmp_path, monkeypatch, capfd):
    return Site(tmp_path, monkeypatch, capfd)


def test_the_kept_secrets_make_a_new_cluster_as_before(site):
    value = secrets.value(site.topology, KEY).text
    files = [path for path in site.safe.rglob("*") if path.is_file()]
    assert sorted(path.name for path in files) == ["backup.key", KEY, SECOND_KEY]
    assert {path.stat().st_mode & 0o777 for path in files} == {0o600}
    site.lose_everything()
    assert site.secret("set", "--from", str(site.safe))["set"] == [KEY, SECOND_KEY]
    assert site.restore() == []
    assert secrets.value(site.topology, KEY).text == value
    assert check_secrets(site.topology)


def test_a_topology_without_secrets_to_keep_can_follow_the_same_steps(site):
    site.declare(STORE_TOPOLOGY)
    plain = site.folder / "plain"
    assert site.secret("keep", "--to", str(plain))["written"] == ["backup.key"]
    assert site.secret("set", "--from", str(plain))["set"] == []
    with pytest.raises(UsageError, match="has no folder secrets"):
        site.secret("set", "--from", site.place)


def test_the_list_names_each_file_and_prints_no_value(site):
    listed = site.secret("keep")
    assert [item["file"] for item in listed["keep"]] == [
        "",
        "",
        "backup.key",
        f"secrets/{KEY}",
        f"secrets/{SECOND_KEY}",
    ]
    assert listed["written"] == []
    assert secrets.value(site.topology, KEY).text not in str(listed)


def test_secrets_are_not_written_where_a_commit_would_include_them(site):
    with pytest.raises(UsageError, match="is in the project folder"):
        site.secret("keep", "--to", str(Path(__file__).parent / "safe"))


def test_a_generated_key_is_named_and_is_no_go_until_it_is_set_or_accepted(site):
    site.lose_everything()
    first, second = site.restore()
    assert f"{KEY} differs from the backup's" in first and f"secret set {KEY} -t" in first
    assert f"secret accept {SECOND_KEY} -t" in second
    with pytest.raises(PrimetimeError, match="the app's backend relies on it"):
        check_secrets(site.topology)
    assert site.secret("accept", SECOND_KEY)["accepted"] == [SECOND_KEY]
    assert site.restore() == [first]
    secrets.store(site.topology).set({KEY: "the backend's new key"})
    assert check_secrets(site.topology)


def test_an_outdated_copy_of_a_secret_is_named(site):
    secrets.store(site.topology).set({KEY: "rotated after the copy"})
    site.run("backup")
    site.lose_everything()
    site.secret("set", "--from", str(site.safe))
    site.restore()
    assert site.unsettled() == [KEY]


def test_an_earlier_backup_does_not_question_a_rotation_that_a_later_one_knows(site):
    [first] = site.run("backup", "list")["backups"]
    secrets.store(site.topology).set({KEY: "rotated on purpose"})
    site.run("backup")
    assert site.restore("--at", first["name"]) == []


@pytest.mark.parametrize(("backup_age", "named"), [(timedelta(hours=1), [KEY]), (timedelta(hours=-1), [])])
def test_a_backup_without_digests_clears_only_secrets_that_are_older(site, backup_age, named):
    replaced = restored_secrets.compare(site.topology, [KEY], datetime.now(UTC) - backup_age)
    assert [each.name for each in replaced] == named
    assert all("is newer than the backup" in each.describe(site.topology).message for each in replaced)


def test_each_poll_without_a_result_is_named_with_its_next_command(site, monkeypatch):
    monkeypatch.setattr(restoring, "upgrade_tables", quiet)
    for poll, kind in (("jury", OPENED), ("semi", OPENED), ("semi", CLOSED)):
        in_hbase.add(site.store, record(SHOWS[1], poll, f"{kind}-1", Mark(1, SPEC)))
    site.run("backup")
    site.store = Store()
    still_open, uncounted = site.restore()
    assert still_open.endswith(site.topology.command("poll", "close", SHOWS[1], "jury", "--at", "TIME"))
    assert uncounted.endswith(site.topology.command("poll", "result", SHOWS[1], "semi"))


def test_the_shows_that_the_warehouse_lacks_are_named_and_its_silence_too(site, monkeypatch):
    site.declare(WITH_TOKENS.replace("partial:", "  db: {roles: [warehouse], count: 1, memory_mb: 512}\npartial:"))

    def refuse(*_):
        raise PrimetimeError("db-1 does not answer")

    monkeypatch.setattr(restore_differences.warehouse, "find_incomplete", lambda *_: ([SHOWS[1]], [SHOWS[0]]))
    [lacking] = restore_differences.find_missing_shows(site.inventory, Console())
    assert lacking.hint.endswith(site.topology.command("warehouse", "rebuild", SHOWS[1]))
    monkeypatch.setattr(restore_differences.warehouse, "find_incomplete", refuse)
    [unknown] = restore_differences.find_missing_shows(site.inventory, Console())
    assert unknown.message == "the warehouse was not compared (db-1 does not answer)"


def test_a_rehearsal_under_another_name_gets_the_events_and_leaves_the_place_alone(site):
    def contents():
        return {path: path.read_bytes() for path in Path(site.place).rglob("*") if path.is_file()}

    before, events = contents(), site.store.events()
    site.lose_everything()
    site.declare(WITH_TOKENS.replace("name: t\n", "name: rehearsal\n"))
    with pytest.raises(UsageError, match=r"which has those of t\b.* --of t\b"):
        site.restore()
    site.restore("--of", "t")
    assert site.store.events() == events
    assert erasures.places(site.store) == {}  # or `forget` would write there
    assert contents() == before
