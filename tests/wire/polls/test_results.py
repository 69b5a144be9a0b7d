"""Opening, closing and the result of a poll, with a real Redis."""

import subprocess
from dataclasses import replace
from types import SimpleNamespace

import pytest
import redis

from primetime.core.errors import NotAsDeclared, UsageError
from primetime.core.paths import REPO
from primetime.core.shows.brand import Brand
from primetime.data.archive.places import Folder
from primetime.data.backup import backup_set
from primetime.data.backup.taking import Shrunk
from primetime.data.backup.vault import Vault
from primetime.data.storage.polls import in_hbase
from primetime.data.storage.polls.records import parse_tokens
from primetime.data.storage.tables import spool_records
from primetime.data.storage.tables.spool_records import SpoolRecord, SpoolState
from primetime.shows.ledger import shipped
from primetime.shows.ledger.spool_survey import SurveyedSpool
from primetime.shows.polls import read_tokens
from primetime.shows.polls.exports import notary
from primetime.shows.polls.stores import NoStore
from primetime.shows.polls.vote_results import results
from primetime.shows.report.polls import settle
from primetime.shows.stage.room import Room
from primetime.topology import load
from tests.support import backups
from tests.support.ledger_checks import surveying
from tests.support.polls import CLOSED_MS, OPENED_MS, SPEC, Operator, Shipper, ballot, clock_at, nonzero, recount
from tests.support.shipping import SHOW, Writer
from tests.support.waiting import wait_for

pytestmark = pytest.mark.quick


@pytest.fixture
def shipper(server, operator, tmp_path):
    operator.survey = surveying(tmp_path)
    return Shipper(tmp_path, operator.hbase, server)


@pytest.fixture
def spool(tmp_path):
    writer = Writer(tmp_path)
    yield writer
    writer.die()


@pytest.fixture
def closed(operator, shipper, spool):
    """A closed poll with a=2 and b=1, and one vote of each kind that does not count."""
    spool.write(ballot("ann", "b", 9000), received_ms=OPENED_MS - 1)
    shipper.ship()
    operator.open()
    repeated = ballot("ann", "a")
    spool.write(repeated, ballot("bob", "b"), ballot("bob", "a", 2000), received_ms=OPENED_MS)
    spool.write(
        ballot("cyd", "b"), ballot("cyd", "?", 2000), unverified=[ballot("dee", "b")], received_ms=CLOSED_MS - 1
    )
    operator.close(**{"collector-2": -4000})
    spool.write(repeated, ballot("bob", "b", 9000), ballot("eve", "b", poll="other"), received_ms=CLOSED_MS)
    shipper.ship()
    return operator


def export(operator, output):
    standing = operator.result()
    pieces = in_hbase.read_ballots(operator.hbase, SHOW, standing.poll.result.ballots_sha256)
    return notary.write(standing, pieces, Brand(), output)


def test_only_the_last_valid_vote_that_came_in_time_counts(closed):
    result = closed.result().to_json()
    assert result["final"] and nonzero(result["votes"]) == closed.live() == {"a": 2, "b": 1}
    assert [result[name] for name in ("early", "late", "replaced", "unverified", "invalid")] == [1] * 5
    assert (result["leaders"], result["ties"]) == (["a"], [["1989", "1.50", 'x,"y"']])
    assert result["clocks_off_ms"] == {"collector-2": -4000}


@pytest.mark.parametrize("neighbour", [ballot("eve", True), ballot("eve", {"slow": "path"}), ballot("\ud83d", None)])
def test_numbers_count_as_their_text(operator, shipper, spool, neighbour):
    spool.write(ballot("ann", 1989), ballot("bob", "1989"), ballot("cyd", 1.5).replace(b"1.5", b"1.50"), neighbour)
    shipper.ship()
    result = operator.result()
    assert nonzero(result.tally.votes) == operator.live() == {"1989": 2, "1.50": 1}
    assert (result.is_final, result.state, result.tally.invalid) == (False, "unopened", 1)


def test_a_final_result_and_its_ballots_never_change(closed, shipper, spool, server, tmp_path):
    before, page = closed.result().to_json(), export(closed, tmp_path / "first")
    spool.write(ballot("zoe", "b"), ballot("yan", "b"), received_ms=CLOSED_MS - 1)  # a clock was set back
    shipper.ship()
    closed.close(CLOSED_MS + 9000)
    server.client().flushall()
    assert closed.result().to_json() == before
    closed.hbase.tables["events"].clear()
    assert export(closed, tmp_path / "second").read_text() == page.read_text()
    with pytest.raises(UsageError, match="cannot open again"):
        closed.open()


def test_the_notary_recounts_ballots_that_name_nobody(closed, tmp_path):
    page = export(closed, tmp_path / "notary" / "final.html")
    assert recount(page.parent) == {"a": 2, "b": 1}
    assert notary.RECOUNT in (REPO / "docs/run/polls.md").read_text()
    subprocess.run(["sha256sum", "--quiet", "-c", "SHA256SUMS"], cwd=page.parent, check=True)
    assert set((page.parent / "ballots.csv").read_text().partition("\n")[2]) <= set("0123456789,ab\n")
    assert "Anna &lt;b&gt;" in page.read_text() and "collector-2" in page.read_text()


def test_an_export_refuses_other_files_and_damaged_ballots(closed, tmp_path):
    (tmp_path / "ballots.csv").write_text("of another poll")
    with pytest.raises(UsageError, match="belongs to another result"):
        export(closed, tmp_path)
    assert export(closed, tmp_path / "twice") == export(closed, tmp_path / "twice")
    closed.hbase.delete("polls", min(closed.hbase.tables["polls"]))
    with pytest.raises(NotAsDeclared, match="recorded digest"):
        export(closed, tmp_path / "notary")
    assert list((tmp_path / "notary").iterdir()) == []


def test_a_result_is_provisional_without_proof_or_hbase(closed):
    survey, closed.survey = closed.survey, lambda _: [SurveyedSpool("collector-2", trouble="collector-2 is down")]
    assert "collector-2 is down" in closed.result().verdict.reasons[0]

    def replace_table(positions):
        closed.hbase.created = "1"
        return survey(positions)

    closed.survey = replace_table
    assert "replaced during the count" in closed.result().verdict.reasons[0]
    assert "must be shipped again" in closed.result().verdict.reasons[0]
    closed.hbase.down = True
    result = closed.result()
    assert (result.is_final, result.source, nonzero(result.tally.votes)) == (False, "Redis", {"a": 2, "b": 1})


def test_the_grace_period_delays_the_result(operator):
    operator.open()
    operator.close(CLOSED_MS + 10_000)
    assert operator.result(clocks=lambda: clock_at(CLOSED_MS + 9999)).state == "closing"
    assert operator.result(clocks=lambda: clock_at(CLOSED_MS + 10_000)).is_final


def test_one_store_is_enough_to_open_and_to_close(operator, server):
    operator.hbase.down = True
    operator.open()
    server.kill()
    with pytest.raises(NoStore):
        operator.close()
    operator.hbase.down = False
    operator.close()
    assert "Redis may have the time of the closing" in operator.result().verdict.reasons[0]
    operator.close(is_stated=True)
    assert "Redis may have the time of the opening" in operator.result().verdict.reasons[0]
    server.start()
    result = operator.result()
    assert result.is_final and result.poll.window[:2] == (OPENED_MS, CLOSED_MS)


def test_a_redis_that_missed_the_closing_counts_no_late_vote(operator, shipper, spool, server):
    server.kill()
    operator.close()
    spool.write(ballot("ann", "a"), received_ms=OPENED_MS).write(ballot("ann", "b", 9000), received_ms=CLOSED_MS)
    with pytest.raises(redis.ConnectionError):
        shipper.ship()
    shipper.publisher.read_hbase()
    shipper.publisher.publish()
    server.start()
    shipper.ship()
    assert operator.live() == {"a": 1}


def test_a_shipper_counts_with_the_permissions_of_the_last_release(operator, shipper, spool, server):
    keys = [f"~{kind}:*" for kind in ("position", "count", "total", "vote", "tally", "seen", "gap")]
    server.client().execute_command("ACL", "SETUSER", "shipper", "resetkeys", *keys, "%R~fence", "-hgetall")
    operator.open()
    spool.write(ballot("ann", "a"), received_ms=OPENED_MS)
    shipper.ship()
    assert operator.live() == {"a": 1}


@pytest.mark.parametrize("is_final", [False, True])
def test_a_backup_keeps_times_receipts_and_ballots(closed, tmp_path, is_final):
    if is_final:
        closed.result()
    vault, restored = Vault(Folder(tmp_path / "backups"), backups.KEY), Operator(None)
    backup = backup_set.create_backup(closed.hbase, vault, backup_set.Backup("demo", CLOSED_MS), None, print)
    assert backup_set.compare(restored.hbase, backup_set.restore(restored.hbase, vault, backup, print), print) == []
    restored.survey = closed.survey
    assert restored.result().tally == closed.result().tally
    assert recount(export(restored, tmp_path / "notary").parent) == {"a": 2, "b": 1}
    del closed.hbase.tables["polls"]
    with pytest.raises(Shrunk, match=f"polls of {SHOW}"):
        backup_set.create_backup(closed.hbase, vault, backup_set.Backup("demo", CLOSED_MS + 5000), backup, print)


def test_a_report_counts_by_its_period_until_the_poll_has_times(operator, shipper, spool):
    def reported(*period):
        live = results(operator.client, SHOW, {"final": tuple(SPEC.choices)})
        [result] = settle(live, operator.load()[0], replace(load("demo"), poll_specs={"final": SPEC}), period)
        return result.basis, nonzero(result.votes)

    spool.write(ballot("ann", "a"), received_ms=OPENED_MS).write(ballot("ann", "b", 9000), received_ms=CLOSED_MS)
    shipper.ship()
    assert [reported(None, None), reported(None, CLOSED_MS)] == [("live", {"b": 1}), ("period", {"a": 1})]
    operator.close()
    assert reported(None, None) == ("provisional", {"a": 1})
    operator.open(is_stated=True)
    operator.result()
    assert reported(CLOSED_MS, None) == ("final", {"a": 1})


def test_a_lost_spool_that_only_redis_knows_prevents_a_final_result(operator, shipper, spool):
    spool.write(ballot("ann", "a"), received_ms=OPENED_MS)
    shipper.ship(shipper.to_redis)
    assert shipped.check_shipped(operator.hbase, surveying(), SHOW, CLOSED_MS, client=operator.client).lost


@pytest.mark.parametrize(("settings", "waits_ms"), [({}, 2000), ({"collector_commit_deadline_ms": 9000}, 9000)])
def test_a_result_waits_as_long_as_a_commit_may_take(operator, monkeypatch, settings, waits_ms):
    inventory = SimpleNamespace(topology=replace(load("demo"), settings=settings))
    monkeypatch.setattr(shipped.spool_survey, "survey", lambda *_: [SurveyedSpool("collector-1", CLOSED_MS + waits_ms)])
    assert shipped.shipped_beyond(inventory, operator.hbase, SHOW, CLOSED_MS).verdict.is_proved
    assert shipped.shipped_beyond(inventory, operator.hbase, SHOW, CLOSED_MS + 1).waiting


def test_a_repeated_revocation_reaches_the_store_that_was_down(operator, server):
    read_tokens.create(operator.load()[0])
    operator.hbase.down = True
    with pytest.raises(NotAsDeclared, match="HBase may still have"):
        read_tokens.revoke_all(operator.load()[0])
    operator.hbase.down = False
    read_tokens.revoke_all(operator.load()[0])
    server.client().flushall()
    assert parse_tokens(operator.load()[0].records) == {}


@pytest.mark.parametrize(("at_ms", "accepted"), [(OPENED_MS - 1, False), (OPENED_MS, True)])
def test_the_notary_is_warned_of_an_accepted_loss(closed, tmp_path, at_ms, accepted):
    spool_records.write(closed.hbase, "other", SpoolRecord("collector-2", SpoolState.GIVEN_UP, at_ms))
    assert ("Votes may be missing" in export(closed, tmp_path / "notary").read_text()) == accepted


def test_the_rooms_screen_has_secret_counts_only_after_the_closing(operator, shipper, spool):
    room = Room(SHOW, {"final": SPEC}, operator.client)
    operator.open()
    spool.write(ballot("ann", "a"), received_ms=OPENED_MS)
    shipper.ship()
    wait_for(lambda: room.on_screen()["total"] == 1, "the vote")
    assert room.on_screen()["votes"] is None
    operator.close()
    assert nonzero(wait_for(lambda: room.on_screen()["votes"], "the counts")) == {"a": 1}
    assert room.answer(has_token=False)["votes"] is None
