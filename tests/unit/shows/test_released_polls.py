"""Backups and a notary's folder that version 0.4.0 has written, before and after a result."""

import json
from base64 import b64decode

import pytest

from primetime.archive.places import Folder
from primetime.backup.vault import Vault
from primetime.core.brand import Brand
from primetime.core.paths import REPO
from primetime.shows.polls import notary
from primetime.storage.polls import in_hbase
from tests.support import backups
from tests.support.ledger_checks import restore
from tests.support.polls import Operator, nonzero, recount
from tests.support.shipping import SHOW, MemoryHbase


@pytest.mark.parametrize("state", ["closed", "final"])
def test_a_released_poll_has_the_same_result_and_recount(tmp_path, state):
    for name, content in json.loads((REPO / "tests/unit/recorded/poll_of_0.4.0.json").read_text()).items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_bytes(b64decode(content))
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
