"""The last release's events, results, warehouse, archives, backups and project stay whole after the upgrade."""

import json

import pytest

from primetime.core.paths import REPO
from primetime.data.storage.receipts import unwrap
from tests.conftest import Cli
from tests.fault.ha import released
from tests.fault.ha.released import MASTERS, OLD_SHOW, Upgrade, archive_folder, project_folder, stored_events
from tests.support.checkouts import requirement_of_checkout
from tests.support.first_show.steps import POLL
from tests.support.hosts.lost_tables import empty_tables_command
from tests.support.projects import Project

pytestmark = pytest.mark.release

BACKUP_CONFIG = "/etc/primetime/backup/config.json"


def project_of(cli: Cli) -> Project:
    return Project(project_folder(cli), REPO / "bin")


def archived_events(cli: Cli) -> list[str]:
    """Each event once, from bare lines or from receipts."""
    lines = cli.run("archive", "read", OLD_SHOW, "--from", str(archive_folder(cli))).stdout.encode().splitlines()
    return [event.decode() for event in dict.fromkeys(map(unwrap, lines))]


def require_proof(cli: Cli) -> None:
    assert cli.json("ledger", "--every-id")["problems"] == []
    assert cli.json("ledger", "reconcile")["different"] == 0
    cli.run("warehouse", "check", OLD_SHOW)


def require_old_result(upgrade: Upgrade) -> None:
    result = upgrade.now.json("poll", "result", OLD_SHOW, POLL)
    for key in ("final", "votes", "ballots_sha256"):
        assert result[key] == upgrade.before.result[key], key


def test_every_event_and_row_is_kept(upgrade: Upgrade) -> None:
    now, before, events = upgrade
    assert set(before.events) < set(events)
    rows = released.warehouse_rows(now)
    assert {id_: rows.get(id_) for id_ in before.rows} == before.rows
    require_proof(now)


def test_its_result_stays_final(upgrade: Upgrade) -> None:
    require_old_result(upgrade)


def test_its_history_is_continued(upgrade: Upgrade) -> None:
    history = upgrade.before.history
    assert history and released.past_commands(upgrade.now)[: len(history)] == history


def test_its_archive_is_read_and_continued(upgrade: Upgrade) -> None:
    now, before, events = upgrade
    assert archived_events(now) == before.events
    now.run("archive", OLD_SHOW, "--to", str(archive_folder(now)))
    assert archived_events(now) == events


def test_the_warehouse_continues_the_file_of_its_show(upgrade: Upgrade) -> None:
    assert upgrade.now.json("audience", "settle", OLD_SHOW)["shows"] == {OLD_SHOW: len(upgrade.events)}


def test_its_log_archive_is_continued_with_each_line_once(upgrade: Upgrade) -> None:
    now = upgrade.now
    released.write_log(now, "sent-afterwards")
    released.run_job(now, "watch-1", "logs-archive")
    records = map(json.loads, now.run("archive", "read", "logs", "--from", released.LOG_ARCHIVE).stdout.splitlines())
    lines = [record["MESSAGE"] for record in records if "PRIMETIME_FILE" in record]
    assert lines == ["archived-before", "only-in-the-log-store", "sent-afterwards"]


def test_its_backup_restores_and_so_does_the_next_scheduled_one(upgrade: Upgrade) -> None:
    now, before, events = upgrade
    make_due = f"""sed -i.before 's/"every_s": .*/"every_s": 1,/' {BACKUP_CONFIG}"""
    for node in MASTERS:
        now.ssh(node, make_due)
        try:
            released.run_job(now, node, "backup")
        finally:
            now.ssh(node, f"mv {BACKUP_CONFIG}.before {BACKUP_CONFIG}")
    collectors = ("collector-1", "collector-2")
    try:
        for node in collectors:
            now.ssh(node, "systemctl stop primetime-shipper")  # so that only a backup can bring events back
        project_of(now).shell(empty_tables_command(released.TOPOLOGY))
        assert now.run("events", OLD_SHOW, check=False).stdout == ""
        now.run("restore", "--at", before.backup)
        assert stored_events(now) == before.events
        require_old_result(upgrade)
        now.run("restore")
        assert stored_events(now) == events
    finally:
        for node in collectors:
            now.ssh(node, "systemctl start primetime-shipper")
    require_proof(now)


def test_its_role_drills_and_pipeline_work_with_only_a_new_commit_in_its_requirements(upgrade: Upgrade) -> None:
    """The pipeline installs this revision from a git URL, and finds nothing to change."""
    now, project = upgrade.now, project_of(upgrade.now)
    edited = project.git("diff", "--name-only", "HEAD").split()
    assert set(edited) <= {"app/version", released.TOPOLOGY}  # by the other tests
    project.write("ci/requirements.txt", f"{requirement_of_checkout()}\n")
    project.commit()
    project.shell("ci/run install; ci/run check; ci/run list; ci/run plan; ci/run apply; ci/run drift")
    plan = json.loads((project.folder / "ci/out/plan/converge.json").read_text())
    assert {operation["outcome"] for operation in plan["operations"]} == {"same"}
    assert now.ssh("warehouse-1", "systemctl is-active primetime-counter") == "active\n"
    project.shell("primetime drill drills/burst.feature drills/collector-dies.feature")
