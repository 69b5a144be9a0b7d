"""Backups and a notary's folder that releases have written, before and after a result."""

import json
import zlib
from dataclasses import replace

import pytest

from primetime.core.shows.brand import Brand
from primetime.data.archive.places import Folder
from primetime.data.backup.vault import Vault
from primetime.data.storage.polls import in_hbase
from primetime.shows.polls.count import ballots
from primetime.shows.polls.exports import notary
from tests.support import backups
from tests.support.ledger_checks import restore, ship
from tests.support.polls import OPENED_MS, SPEC, Operator, ballot, nonzero, recount, take_nothing
from tests.support.recorded_data import unpack
from tests.support.shipping import SHOW, MemoryHbase, Writer


@pytest.mark.parametrize("state", ["closed", "final"])
def test_a_released_poll_has_the_same_result_and_recount(tmp_path, state):
    unpack("poll_of_0.4.0", tmp_path)
    released, votes = json.loads((tmp_path / "notary/result.json").read_text()), recount(tmp_path / "notary")
    operator = Operator(None, restore(MemoryHbase(), Vault(Folder(tmp_path / state), backups.KEY)))
    result = operator.result()
    differing = {key for key, value in released.items() if result.to_json()[key] != value}
    assert differing <= ({"recorded_ms", "ballots_sha256", "verdict"} if state == "closed" else set())
    assert result.to_json()["erased"] == (0 if state == "closed" else None)
    pieces = in_hbase.read_ballots(operator.hbase, SHOW, result.poll.result.ballots_sha256)
    page = notary.write(result, pieces, Brand(), tmp_path / ("notary" if state == "final" else "new"))
    assert recount(page.parent) == votes == nonzero(result.tally.votes) == {"a": 2, 'x,"y"': 1}
    assert "not known whether voters were authenticated" in page.read_text()


@pytest.mark.parametrize("state", ["closed", "final"])
def test_a_poll_of_0_6_0_has_the_same_result_and_digest(tmp_path, monkeypatch, state):
    """Some of its votes have a `place` of the app's own. It was recorded with this order of voters."""
    monkeypatch.setattr(ballots.UsualVotes, "voter_key", lambda _, user: zlib.crc32(user.encode()) % 2**30)
    monkeypatch.setattr(ballots.UsualVotes, "take", take_nothing)  # it has its own order
    unpack("poll_of_0.6.0", tmp_path)
    released = json.loads((tmp_path / "notary/result.json").read_text())
    hbase = restore(MemoryHbase(), Vault(Folder(tmp_path / state), backups.KEY))
    result = Operator(None, hbase, replace(SPEC, votes_per_viewer=3)).result()
    differing = {key for key, value in released.items() if result.to_json()[key] != value}
    assert differing <= ({"recorded_ms", "verdict"} if state == "closed" else set())
    assert result.to_json()["stray"] == (1 if state == "closed" else None)
    notary.write(result, in_hbase.read_ballots(hbase, SHOW, released["ballots_sha256"]), Brand(), tmp_path / "new")
    for name in ("ballots.csv", "poll.csv", "recount.sql"):
        assert (tmp_path / "new" / name).read_bytes() == (tmp_path / "notary" / name).read_bytes()


def test_a_backup_keeps_the_number_of_votes_of_an_open_poll(tmp_path):
    operator, vault = (
        Operator(None, backups.Store(), replace(SPEC, votes_per_viewer=2)),
        Vault(Folder(tmp_path), backups.KEY),
    )
    (spool := tmp_path / "spool").mkdir()
    Writer(spool).write(*(ballot("ann", "a", place=place) for place in (1, 2, 3)), received_ms=OPENED_MS).seal()
    ship(spool, operator.hbase)
    operator.open()
    backups.back_up(operator.hbase, vault, day=1)
    restored = Operator(None, restore(MemoryHbase(), vault))
    restored.close()
    tally = restored.result().tally
    assert nonzero(tally.votes | tally.uncounted) == {"a": 2, "invalid": 1}
