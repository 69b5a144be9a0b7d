"""Without any protective key, no only copy goes without `--purge` or an answered question, and the rest goes freely."""

import random
import re
from collections import Counter
from datetime import UTC, datetime

import pytest

from primetime.core.terminal.console import Console
from primetime.workflows.demo import local
from primetime.workflows.guards import cluster_data
from primetime.workflows.guards.changing import changing
from tests.support.guarded_cluster import ADMITTED, admit
from tests.support.hosts.folder_cluster import SHOW, FolderCluster

PROVIDERS = ("nspawn", "vagrant:lxc", "processes", "ssh", "ec2")
COMMANDS = 25


@pytest.fixture
def cluster(request, tmp_path, monkeypatch, capsys, no_local_hosts):
    return FolderCluster(getattr(request, "param", "nspawn"), tmp_path, monkeypatch, capsys)


def live_a_little(cluster, chance):
    running = [name for name, host in cluster.hosts.items() if host.is_running]
    edge = chance.choice([name for name in running if name.startswith("edge")])
    webs = [name for name in running if name.startswith("web")]
    last = f"{chance.choice(['edge', 'web' if webs else 'edge'])}-3"
    match chance.choice(["vote", "rehearse", "ship", "back up", "save all", "upload", "stop", "log", "start"]):
        case "vote":
            cluster.vote(edge)
        case "rehearse":
            cluster.rehearse(edge)
        case "ship":
            cluster.ship(edge)
        case "back up":
            cluster.back_up()
        case "save all":
            for name in running:
                cluster.ship(name)
            cluster.back_up()
        case "upload" if webs:
            cluster.upload(chance.choice(webs))
        case "log" if webs and last in running:
            cluster.hosts[last].has_unsent_lines = True
        case "stop" if webs and last in running and cluster.provider != "ssh":
            cluster.hosts[last].is_running = False
        case "start":
            for host in cluster.hosts.values():
                host.is_running = True


@pytest.mark.merge
@pytest.mark.parametrize("cluster", PROVIDERS, indirect=True)
@pytest.mark.parametrize("has_terminal", [False, True])
def test_drawn_commands_delete_an_only_copy_only_when_asked_to(cluster, has_terminal):
    chance, seen = random.Random(f"{cluster.provider} {has_terminal}"), Counter()
    for _ in range(COMMANDS):
        for _ in range(chance.randrange(5)):
            live_a_little(cluster, chance)
        group = chance.choice(["", "", "edge", "web"]) if "web" in cluster.counts else ""
        leaving = {name: host for name, host in cluster.hosts.items() if not group or name == f"{group}-3"}
        if group:
            cluster.counts[group] = 2
            cluster.declare()
        purge, answer = chance.random() < 0.2, chance.choice(["y", "n", ""]) if has_terminal else None
        before = cluster.list_data()
        is_unknown = not all(host.is_running for host in leaving.values())
        has_lines = bool(group) and any(host.has_unsent_lines for host in leaving.values())
        uploads = {upload for host in leaving.values() for upload in host.uploads()}
        is_at_risk = bool(uploads or has_lines or is_unknown or (not group and before - cluster.backed_up))

        words = ["down", "--yes", *["--node", f"{group}-3"] * bool(group), *["--purge"] * purge]
        outcome = cluster.run(*words, answer=answer)

        story = (words, answer, outcome, cluster.guarded.stderr)
        is_gone = not leaving.keys() & cluster.hosts.keys()
        is_allowed = purge or (answer == "y" and bool(cluster.questions))
        if not is_allowed:
            assert cluster.list_data() == before, story
            assert not (is_gone and is_at_risk), story
        keeps_disks = cluster.provider == "ssh" and not purge
        cannot_start = is_unknown and group and cluster.provider != "ec2"
        if not (keeps_disks or cannot_start):
            assert is_gone == (is_allowed or not is_at_risk), story
            assert is_gone or outcome == ("not_confirmed" if has_terminal else "only_copy"), story
            assert is_gone or not any(host.is_closed for host in cluster.hosts.values()), story
        assert is_at_risk or not cluster.questions, story
        seen[is_at_risk, is_allowed] += 1
        if is_gone or cluster.counts.get(group) == 2:
            cluster.create()
    assert {(False, False), (True, False), (True, True)} <= seen.keys()


def test_a_script_learns_what_it_would_lose_and_a_dry_run_says_the_same(cluster):
    cluster.vote("edge-1")
    cluster.ship("edge-1")
    cluster.vote("edge-2")
    cluster.upload("web-1")
    cluster.hosts["edge-3"].is_running = False
    expected = [
        "whatever is on edge-3, which cannot be asked",
        "1 event in the spool of edge-2",
        f"stored events of {SHOW}",
        f"the data of site on web-1 ({cluster.hosts['web-1'].site})",
    ]
    assert cluster.run("down", "--yes") == "only_copy" and cluster.guarded.exit_code == 2
    assert f"down would delete the only copy of {', and of '.join(expected)}: add --purge" in cluster.guarded.stderr
    assert cluster.run("down", "--dry-run")["only_copies"] == expected
    assert "without --dry-run, this is refused" in cluster.guarded.stderr


def test_a_refusal_on_air_names_the_only_copies_too(cluster):
    cluster.upload("web-1")
    start = f"{datetime.now(UTC):%Y-%m-%d %H:%M}"
    cluster.declare(shows=[dict(name="gala", start=start, time_zone="UTC", lasts="1h", updates=10, within="5s")])
    assert cluster.run("down", "--yes") == "on_air"
    assert "also: down would delete the only copy of the data of site on web-1" in cluster.guarded.stderr


def test_down_says_how_long_it_waits_for_a_spool_and_what_follows(cluster, monkeypatch):
    steps = []
    monkeypatch.setattr(Console, "progress", lambda _, text: steps.append(text))
    monkeypatch.setattr(cluster_data, "wait_while", lambda look, _limit, _pause, report: report(look()))
    cluster.vote("edge-2")
    assert cluster.run("down", "--yes") == "only_copy"
    assert re.search(r"spool of edge-2 \(for up to \d+ s, and then it needs --purge", "\n".join(steps))


@pytest.mark.parametrize("shipper", ["active", "inactive"])
def test_down_does_not_wait_for_a_stopped_shipper_and_says_how_to_start_it(cluster, shipper, monkeypatch):
    awaited = []
    monkeypatch.setattr(cluster_data, "wait_while", lambda look, *_: awaited.append(look()))
    cluster.vote("edge-2")
    cluster.hosts["edge-2"].shipper = shipper
    assert cluster.run("down", "--yes") == "only_copy" and "edge-2" in cluster.hosts
    assert "the only copy of 1 event in the spool of edge-2" in cluster.guarded.stderr
    assert awaited == ["1 event in the spool of edge-2" if shipper == "active" else ""]
    assert ("-- systemctl start primetime-shipper" in cluster.guarded.stderr) == (shipper == "inactive")


def test_collectors_refuse_events_before_their_spools_are_read(cluster, monkeypatch):
    count, closed = cluster_data.unsaved_events.count_waiting, []

    def count_and_note(inventory, name, spool):
        closed.append(cluster.hosts[name].is_closed)
        return count(inventory, name, spool)

    monkeypatch.setattr(cluster_data.unsaved_events, "count_waiting", count_and_note)
    cluster.run("down")
    assert closed == [True] * 3 and not cluster.hosts


def test_seeded_events_and_a_deleted_show_are_no_data_but_dead_letters_and_other_tables_are(cluster):
    cluster.declare(shows=[SHOW, "last-week", "gala"], seeded=["last-week"])
    cluster.store.ship("last-week", "ann")
    cluster.store.ship("gala", "ann")
    cluster.store.delete_show("gala")
    assert cluster.run("down", "--dry-run")["only_copies"] == []
    cluster.store.add_letter(SHOW, "ann")
    cluster.store.table_names = lambda: ["ledger", "scores"]
    assert cluster.run("down", "--dry-run")["only_copies"] == ["the table scores of HBase", "dead letters"]


def test_files_in_hdfs_and_a_role_s_file_that_people_have_filled_are_only_copies(cluster):
    cluster.hdfs_folders.append("/archive")
    site = cluster.hosts["web-2"].site
    (site / "index.html").write_text("edited on the host")
    expected = ["/archive in HDFS", f"the data of site on web-2 ({site})"]
    assert cluster.run("down", "--dry-run")["only_copies"] == expected


def test_a_demo_goes_with_whatever_it_has(cluster):
    cluster.guarded.apply("demo")
    cluster.vote("edge-1")
    cluster.run("down")
    assert not cluster.hosts


@pytest.mark.parametrize("purge", [[], ["--purge"]])
def test_down_takes_the_scheduled_backup_and_archives_the_logs_first(cluster, monkeypatch, purge):
    steps = []
    monkeypatch.setattr(cluster_data, "_outside_backups", lambda _: {"s3://kept": ""})
    monkeypatch.setattr("primetime.workflows.data.backup.back_up", lambda *_, **__: cluster.back_up())
    monkeypatch.setattr(cluster_data.last_lines, "has_outside_archive", lambda _: True)
    for step in ("send", "archive"):
        monkeypatch.setattr(cluster_data.last_lines, step, lambda *_, step=step: steps.append(step) or [])
    cluster.vote("edge-1")
    cluster.ship("edge-1")
    before = cluster.list_data()
    cluster.run("down", *purge)
    assert (cluster.hosts, cluster.list_data(), steps) == ({}, before, ["send", "archive"])


def test_collected_log_files_without_an_archive_are_an_only_copy(cluster):
    cluster.declare(settings={"logs_sender_files": {"shop": {"path": "/var/log/shop/*.log"}}})
    assert cluster.run("down") == "only_copy" and "the log files that watch-1 has collected" in cluster.guarded.stderr


def test_a_reset_of_a_cluster_that_is_no_demo_keeps_real_events_unless_it_purges(cluster, monkeypatch):
    monkeypatch.setattr(local, "changing", changing)
    monkeypatch.setattr(local.demo_seed, "start_computing", admit)
    cluster.rehearse("edge-1")
    cluster.upload("web-1")  # a reset leaves it alone
    assert cluster.run("demo", "reset", "--accept", "no-demo") == ADMITTED
    cluster.vote("edge-1")
    assert cluster.run("demo", "reset", "--accept", "no-demo") == "only_copy"
    assert cluster.run("demo", "reset", "--accept", "no-demo", "--purge") == ADMITTED


def test_the_recorded_protect_data_takes_purge_away(cluster):
    cluster.declare(protect_data=True)
    cluster.guarded.apply()
    cluster.upload("web-3")
    cluster.counts["web"] = 2
    cluster.declare()
    assert cluster.run("down", "--node", "web-3", "--purge") == "data_protected" and "web-3" in cluster.hosts
