"""Three events that each release's shipper has stored in an HBase in memory, and that release's backup of them.

test_released_store.py has 0.3.0, and tests/cluster/test_upgrade_of_data.py upgrades a real HBase.
"""

import json
from base64 import b64decode

import pytest

from primetime.core.paths import REPO
from primetime.data.archive.places import Folder
from primetime.data.backup.vault import Vault
from primetime.data.storage.tables.ledger import DONE, everything
from tests.support.backups import KEY, Store
from tests.support.ledger_checks import checked, restore
from tests.support.recorded_data import put_cells

RECORDED = json.loads((REPO / "tests/unit/recorded/stores_of_0.4.0_to_0.11.0.json").read_text())

pytestmark = pytest.mark.parametrize("recorded", RECORDED.values(), ids=list(RECORDED))


def assert_is_whole(store, recorded):
    assert sorted(event.decode() for event in store.events()) == recorded["events"]
    assert {row.state for row in everything(store).values()} == {DONE}
    report = checked(store, every_id=True)
    assert (report.verdict.is_proved, report.totals()["stored"]) == (True, len(recorded["events"]))


def test_the_ledger_finds_every_event(recorded):
    store = Store()
    put_cells(store, recorded["cells"])
    assert_is_whole(store, recorded)


def test_the_backup_restores_every_event(recorded, tmp_path):
    place = Folder(tmp_path)
    for name, content in recorded["backup"].items():
        place.write(name, b64decode(content))
    assert_is_whole(restore(Store(), Vault(place, KEY)), recorded)
