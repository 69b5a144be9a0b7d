"""A command's sentence of success claims no more than the command has done or looked at."""

import subprocess
from argparse import ArgumentParser, Namespace
from collections import Counter
from contextlib import nullcontext
from dataclasses import replace
from functools import partial
from types import SimpleNamespace
from unittest.mock import MagicMock, Mock

import pytest

from primetime.cli import app, audience, down, forget, restore, scale, warehouse
from primetime.cli import ledger as ledger_command
from primetime.converge.removal import record
from primetime.converge.removal.record import Record, Resources
from primetime.converge.removal.refusals import refusals
from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.core.records.verdict import Verdict
from primetime.core.terminal.console import Console
from primetime.inventory.model import HostAccess, Inventory
from primetime.maintenance.drain import drain
from primetime.maintenance.updates import Pending
from primetime.providers import downloads
from primetime.providers.base import DeletionPlan, UpOptions
from primetime.providers.local import provider as local
from primetime.shows.ledger import dead_letters
from primetime.shows.ledger.report import Report, text_lines
from primetime.shows.ledger.segment_status import POSSIBLY_LOST, Discrepancy
from primetime.shows.ledger.warehouse import status as warehouse_status
from primetime.topology import parse
from primetime.workflows.app import releases
from primetime.workflows.credentials import secrets
from primetime.workflows.data import archive, backup, ledger
from primetime.workflows.data.forget import ViewerData
from primetime.workflows.data.restore import DrillResult
from primetime.workflows.hosts import patch

pytestmark = pytest.mark.usefixtures("no_local_hosts")

LONE = parse(
    """\
name: lone
provider: nspawn
image: bookworm
shows: [quiz]
groups:
  edge: {roles: [collector], count: 1, memory_mb: 384}
""",
    "lone.yml",
)


def parsed(command, *words):
    parser = ArgumentParser()
    command.add(parser)
    return parser.parse_args(words)


def inventory_of(topology):
    located = {node.name: HostAccess("127.0.0.1", "", "", "") for node in topology.nodes}
    return Inventory(topology, located, "127.0.0.0/24", ())


@pytest.fixture
def warnings():
    notices.listen((sent := []).append)
    yield sent
    notices.listen(lambda _: None)


@pytest.mark.parametrize("is_by_every_id", [False, True])
def test_a_plain_ledger_says_that_it_has_not_compared_each_event(is_by_every_id):
    *lines, last = text_lines(Report("lone", [], is_by_every_id=is_by_every_id))
    assert last == "no events are missing"
    assert lines[-1].startswith("compared: " if is_by_every_id else "not compared: each stored event")


def test_no_losses_to_accept_names_the_witness_that_was_not_read(monkeypatch, warnings):
    report = Report("lone", [], unknowns=["Redis does not answer"])
    monkeypatch.setattr(ledger, "changing", lambda *_, **__: nullcontext())
    monkeypatch.setattr(ledger, "_probe_hosts", lambda *_: inventory_of(LONE))
    monkeypatch.setattr(ledger, "hbase_of", Mock())
    monkeypatch.setattr(ledger.check, "of_cluster", lambda *_, **__: report)
    assert ledger.accept_losses(LONE, dry=True) == []
    assert warnings == ["warning: there may be losses that were not found: Redis does not answer"]


@pytest.mark.parametrize(
    ("action", "outcome"),
    [
        (ledger.check_ledger, "counts as possibly lost: before you accept"),
        (partial(ledger.accept_losses, dry=True), "counts as possibly lost: before you accept"),
        (ledger.accept_losses, "was given up unread: before you delete that host"),
    ],
)
def test_a_spool_that_seems_lost_may_be_on_a_host_that_is_not_declared(action, outcome, monkeypatch, warnings):
    problems = [Discrepancy(POSSIBLY_LOST, "01SPOOL", "the spool of edge-2 disappeared without a drain")]
    monkeypatch.setattr(ledger, "changing", lambda *_, **__: nullcontext())
    monkeypatch.setattr(ledger, "_probe_hosts", lambda *_: inventory_of(LONE))
    monkeypatch.setattr(ledger, "_check", lambda *_: Mock(problems=problems))
    monkeypatch.setattr(ledger, "_accept", lambda *_: problems)
    monkeypatch.setattr(local.LocalProvider, "list_undeclared", lambda _: ["edge-2"])
    action(LONE)
    [warning] = warnings
    assert warning.startswith(f"warning: edge-2 is not declared, so a spool on it {outcome}")


def test_replayed_letters_are_not_counted_without_redis(monkeypatch, capsys):
    monkeypatch.setattr(ledger, "replay_dead_letters", lambda *_: dead_letters.Replay(2, 0, []))
    ledger_command._deadletters(LONE, Namespace(what="replay", selection=""), Console(False))
    assert capsys.readouterr().out == "2 stored, 0 already stored, 0 still failing\n"


def test_forget_erases_nothing_from_a_redis_that_the_topology_lacks(monkeypatch, capsys):
    monkeypatch.setattr(forget, "load", lambda _: LONE)
    monkeypatch.setattr(forget, "forget", lambda *_, **__: ViewerData(Counter(quiz=2), 0, 0))
    forget.run(parsed(forget, "ann", "--dry-run"), Console(False))
    assert capsys.readouterr().out.startswith("quiz: 2 events would be erased from HBase\n")


def test_a_drill_speaks_only_of_the_backup_that_it_has_restored(capsys):
    restore._print_drill(DrillResult("old", 5, 1, 86_400, [], Verdict.proved("5 events"), None), Console(False))
    assert capsys.readouterr().out.endswith("this backup would lack what was stored in the last 86400 s\n")


@pytest.mark.parametrize(
    ("options", "staying", "words"),
    [([], 0, "now has 5 hosts"), (["--no-wait"], 0, "is set to 5 hosts"), ([], 2, "is set to 5 hosts")],
)
def test_a_group_has_its_hosts_only_if_scale_has_waited(monkeypatch, capsys, options, staying, words):
    monkeypatch.setattr(scale, "scale", Mock(return_value=staying))
    monkeypatch.setattr(scale, "Ec2Provider", Mock())
    scale.run(parsed(scale, "collector", "5", "-t", "production", *options), Console(False))
    output = capsys.readouterr().out
    assert f"group collector {words}," in output
    assert ("2 further hosts stay while an open poll gains votes" in output) == bool(staying)


@pytest.mark.parametrize(("wait", "words"), [(True, "1 host up, "), (False, "1 host up or booting, ")])
def test_hosts_are_up_only_if_up_has_waited(monkeypatch, wait, words):
    monkeypatch.setattr(local, "hosts", Mock(up=lambda *_, **__: 1, count_resizes=lambda _: 0))
    monkeypatch.setattr(local.hosts, "plan_replacements", lambda _: [])
    monkeypatch.setattr(local.ownership, "claim_hosts", lambda *_: nullcontext())
    [summary] = local.LocalProvider(LONE).up(UpOptions(wait=wait), Mock(), MagicMock()).lines
    assert words in summary


def test_a_replaced_key_is_not_called_useless(monkeypatch):
    monkeypatch.setattr(secrets, "changing", lambda *_: nullcontext())
    monkeypatch.setattr(secrets.secrets, "store", lambda _: Mock(change_key=lambda: "it has a new key"))
    secrets.rotate(LONE, [], key=True, reporter=(reporter := Mock()))
    reporter.print.assert_called_once_with("it has a new key; the old key now opens only copies that were made before")


def test_a_dry_down_speaks_only_of_hosts(monkeypatch, capsys):
    monkeypatch.setattr(down, "find_by_name", lambda _: LONE)
    monkeypatch.setattr(down, "plan_down", lambda *_, **__: DeletionPlan(would_remove=[]))
    down.run(parsed(down, "-t", "lone", "--dry-run"), Console(False))
    assert capsys.readouterr().out == "lone: no hosts to delete\n"


def test_a_release_is_not_active_on_hosts_that_were_down(monkeypatch, capsys):
    monkeypatch.setattr(releases, "changing", lambda *_: nullcontext())
    monkeypatch.setattr(releases.releases, "read", lambda _: SimpleNamespace(version="v2", app="page"))
    monkeypatch.setattr(releases.deploy, "deploy", lambda *_: ["web-2"])
    monkeypatch.setattr(releases.deploy, "roll_back", lambda *_: ("v1", ["web-2"]))
    monkeypatch.setattr(releases, "announce", announce := Mock())
    monkeypatch.setattr(app, "_print_result", Mock())
    app._deploy(LONE, Namespace(tar="v2.tar"), Console(False))
    app._roll_back(LONE, Namespace(version=""), Console(False))
    sentences = [*capsys.readouterr().out.splitlines(), *(call.args[2] for call in announce.call_args_list)]
    assert [", except on web-2" in sentence for sentence in sentences] == [True] * 4


@pytest.mark.usefixtures("no_local_hosts")
def test_a_search_for_security_updates_says_nothing_of_others():
    patch._report_work(inventory_of(LONE), {"edge-1": Pending()}, reporter := Mock(), dry=True, security=True)
    reporter.print.assert_called_once_with("edge-1: no security updates")


def test_a_gap_that_is_left_after_a_rebuild_is_named(monkeypatch, capsys):
    monkeypatch.setattr(warehouse.warehouse, "refill", lambda *_: ({}, [], ["quiz"], True))
    warehouse.refill(inventory_of(LONE), None, Console(False))
    [line] = capsys.readouterr().out.splitlines()
    assert line.startswith("quiz still has a gap")


def test_the_warehouse_s_status_lists_a_collector_without_a_shipper():
    postgres = MagicMock()
    postgres.execute().fetchone.return_value = (0, 0)
    assert warehouse_status.status(postgres, inventory_of(LONE)).waiting["edge-1"].events is None


def test_a_show_that_could_not_be_settled_is_not_absent(monkeypatch, capsys):
    done = {
        "shows": {},
        "audiences": {},
        "wrong": {},
        "rows": 0,
        "warnings": [],
        "failed": {"quiz": "quiz: the disk is full"},
    }
    monkeypatch.setattr(audience.audience, "settle", lambda *_: done)
    assert audience.settle(inventory_of(LONE), [], Console(False)) == 3
    assert "no new finished show" not in capsys.readouterr().out


@pytest.mark.parametrize("module", [archive, backup])
def test_a_copy_of_the_store_names_a_collector_whose_events_it_lacks(module, monkeypatch, warnings, tmp_path):
    monkeypatch.setattr(backup, "live", inventory_of)
    monkeypatch.setattr(module, "changing", Mock(side_effect=PrimetimeError("stop here")))
    with pytest.raises(PrimetimeError, match="stop here"):
        if module is archive:
            archive.archive_show(inventory_of(LONE), "quiz", Mock(), False, False, Mock())
        else:
            backup.back_up(LONE, str(tmp_path))
    assert warnings[0].startswith("warning: edge-1 has a collector without a shipper")


def test_the_removal_of_a_lone_collector_with_events_advises_a_shipper(tmp_path):
    (tmp_path / "1.sealed").touch()
    recorded = Record({"collector": Resources()}, spool=str(tmp_path))

    def run(script, *_):
        if record.READ_COMMAND in script:
            return recorded.text()
        return subprocess.check_output(["sh", "-c", f"systemctl() {{ false; }}; {script}"], text=True)

    with pytest.raises(PrimetimeError, match="give it the roles collector and shipper"):
        drain(SimpleNamespace(name="edge-1", run=run), {}, print)
    without_roles = replace(LONE, nodes=(replace(LONE.nodes[0], groups=("base",)),))
    [refusal] = refusals(inventory_of(without_roles), {"edge-1": recorded}, lambda _, script: run(script))
    assert "give it the roles collector and shipper" in refusal.reason


@pytest.mark.parametrize(
    ("source", "needed"), [(downloads.DEBIAN, "base_extra_packages, and "), (downloads.MAVEN, "all Debian packages")]
)
def test_a_prepared_cache_names_what_it_lacks(source, needed):
    fetched = []
    cached, lacking = downloads.fetch_all(LONE, [downloads.Download("it", source, bool, fetched.append)], len)
    assert fetched == [len] and ("packages" in cached) == (source == downloads.DEBIAN)
    assert lacking.startswith(f"they still need a mirror for {needed}")
