"""The last release's project and cluster are upgraded under traffic by this revision, installed from a git URL.

Its events, warehouse, archive and backup stay whole and readable. The tests depend on their order.
"""

import json
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from primetime.certificates import own_authority
from primetime.certificates.trust import Trust
from primetime.core.files import source_files
from primetime.core.paths import REPO
from primetime.data.storage.receipts import unwrap
from primetime.drivers.nspawn.state import Network
from primetime.shows.rehearsal.probe import Entrance
from primetime.shows.rehearsal.steady_phones import SteadyPhones
from roles.collector.settings import Collector
from tests.support.checkouts import LAST_RELEASE, RELEASES, checkout, git
from tests.support.hosts.lost_tables import empty_tables_command
from tests.support.installed import install
from tests.support.projects import Project
from tests.support.waiting import CLUSTER_S, LostEvent, wait_for

pytestmark = [pytest.mark.release, pytest.mark.needs("history"), pytest.mark.random_order(disabled=True)]

NAME, SHOW, EVENTS = "test-old", "quiz-20261121", 5000
TOPOLOGY = f"inventories/{NAME}.yml"


@dataclass
class Upgrade:
    """One project folder, with the last release's primetime and with this revision's."""

    then: Project
    now: Project
    files: dict[Path, bytes]  # as the release has written them
    old_events: list[str] = field(default_factory=list)  # before the upgrade
    events: list[str] = field(default_factory=list)  # after it


@pytest.fixture(scope="module")
def upgrade(tmp_path_factory):
    folder = tmp_path_factory.mktemp("t")
    installation = install(folder / "installed", f"git+{REPO.as_uri()}@{git('rev-parse', 'HEAD')}")
    then = Project(folder / NAME, checkout(folder / "release", RELEASES[LAST_RELEASE]) / "bin")
    now = Project(then.folder, installation / "bin")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PRIMETIME_HOME", str(folder / "home"))
        create_project(then)
        yield Upgrade(then, now, {path: path.read_bytes() for path in source_files(then.folder)})
        assert result(now, "down --yes --purge")["left"] == []


def create_project(then):
    run(Project(then.folder.parent, then.programs), f"init {NAME}")
    run(then, "init --role counter")
    then.edit(TOPOLOGY, "roles: [redis]", "roles: [redis, counter]")
    then.git("init", "-qb", "main")
    run(then, "init --ci github")
    then.commit()


def run(project, line, code=0):
    return project.shell(f"primetime {line}", code).stdout


def result(project, line, code=0):
    return json.loads(run(project, f"{line} --json", code).splitlines()[-1])


@contextmanager
def phones_sending(acknowledged):
    """Phones send over HTTPS before, during and after the block. Their ids are added to `acknowledged`."""
    [address] = [record.address for record in Network(NAME).records() if record.name == "collector-1"]
    entrance = Entrance(address, Collector.https_port, Trust(own_authority.authority().pem))
    with SteadyPhones(SHOW, lambda: [entrance]) as phones:
        assert phones.wait_until_accepted(CLUSTER_S), phones.problem
        yield
        assert phones.wait_until_accepted(CLUSTER_S), phones.problem
    acknowledged.update(sent.id for sent in phones.acknowledged)


def stored_events(project):
    return run(project, f"events {SHOW}").splitlines()


def warehouse_rows(project, table="events"):
    """Id → the other columns."""
    rows = result(project, f"warehouse sql 'SELECT id, show_id, pos_ms, viewer, type, data, received_ms FROM {table}'")
    return {id_: columns for id_, *columns in rows["rows"]}


def archived_events(project):
    """Each event once, from bare lines or from receipts."""
    lines = run(project, f"archive read {SHOW} --from ../archive").encode().splitlines()
    return [event.decode() for event in dict.fromkeys(map(unwrap, lines))]


def wait_until_stored(project, acknowledged, table="events"):
    """Return all events, once HBase and the warehouse have the acknowledged ones, and no segment is open."""

    def ids_in_hbase():
        return {json.loads(line)["id"] for line in stored_events(project)}

    def ids_in_warehouse():
        return warehouse_rows(project, table).keys()

    wait_for(lambda: acknowledged <= ids_in_hbase(), "HBase has every id", CLUSTER_S, LostEvent)
    wait_for(lambda: acknowledged <= ids_in_warehouse(), "the warehouse has every id", CLUSTER_S, LostEvent)
    wait_for(lambda: not result(project, "ledger", code=None)["totals"]["open"], "no segment is open", CLUSTER_S)
    return stored_events(project)


def assert_proved(project):
    assert result(project, "ledger --every-id")["problems"] == []
    assert result(project, "ledger reconcile")["different"] == 0
    run(project, f"warehouse check {SHOW}")


def test_the_release_fills_a_cluster_with_a_warehouse_an_archive_and_a_backup(upgrade):
    then, acknowledged = upgrade.then, set()
    run(then, "up --yes --with warehouse")
    run(then, "converge")
    with phones_sending(acknowledged):
        run(then, f"rehearse --updates {EVENTS} --show {SHOW}")
    upgrade.old_events = wait_until_stored(then, acknowledged, "all_events")  # it may put a first event into `odd`
    assert len(upgrade.old_events) >= EVENTS + len(acknowledged)
    run(then, f"audience settle {SHOW}")
    run(then, f"archive {SHOW} --to ../archive")
    run(then, "backup --to ../backups")


def test_the_upgrade_under_traffic_keeps_every_event_and_row(upgrade):
    now, acknowledged = upgrade.now, set()
    old_rows = warehouse_rows(upgrade.then)
    with phones_sending(acknowledged):
        for line in ("check", "converge --dry-run", "up", "converge"):  # as in docs/upgrade.md
            run(now, line)
    run(now, "verify")
    upgrade.events = wait_until_stored(now, acknowledged)
    assert set(upgrade.old_events) < set(upgrade.events)
    rows = warehouse_rows(now)
    assert {id_: rows.get(id_) for id_ in old_rows} == old_rows
    assert rows.keys() >= {json.loads(line)["id"] for line in upgrade.old_events}
    assert_proved(now)


def test_its_archive_is_read_and_continued(upgrade):
    assert archived_events(upgrade.now) == upgrade.old_events
    run(upgrade.now, f"archive {SHOW} --to ../archive")
    assert archived_events(upgrade.now) == upgrade.events


def test_the_warehouse_continues_the_file_of_its_show(upgrade):
    assert result(upgrade.now, f"audience settle {SHOW}")["shows"] == {SHOW: len(upgrade.events)}


def test_its_backup_restores_and_so_does_the_next_one(upgrade):
    now = upgrade.now
    [old] = result(now, "backup list --to ../backups")["backups"]
    run(now, "backup --to ../backups")
    run(now, "ssh collector-1 -- systemctl stop primetime-shipper")  # so that only a backup can bring events back
    now.shell(empty_tables_command(TOPOLOGY))
    assert run(now, f"events {SHOW}", code=None) == ""
    run(now, f"restore --from ../backups --at {old['name']}")
    assert stored_events(now) == upgrade.old_events
    run(now, "restore --from ../backups")
    assert stored_events(now) == upgrade.events
    run(now, "ssh collector-1 -- systemctl start primetime-shipper")
    assert_proved(now)


def test_its_topology_role_drills_and_pipeline_work_without_an_edit(upgrade):
    now = upgrade.now
    now.shell("ci/run check; ci/run list; ci/run plan; ci/run apply; ci/run drift")
    assert "all 100,000 acknowledged updates are stored" in run(now, "demo")
    assert run(now, "ssh redis-1 -- systemctl is-active primetime-counter") == "active\n"
    assert run(now, "events quiz-20261114 --from 0:10 --to 0:20")
    run(now, "drill drills")
    assert {path: path.read_bytes() for path in upgrade.files} == upgrade.files
