"""Ships a spool and checks the ledger in this process."""

import json
from pathlib import Path
from types import SimpleNamespace

from primetime.agents.shipper.hbase_sink import HbaseSink
from primetime.agents.shipper.spool_survey import survey
from primetime.data.backup import backup_set
from primetime.data.storage.spool.directory import Spool
from primetime.shows.ledger import after_restore, check
from primetime.shows.ledger.spool_survey import SurveyedSpool
from tests.support.backups import TOPOLOGY


def ship(spool, hbase):
    sink = HbaseSink(Spool(spool), hbase, settle_s=0)
    for _ in range(8):
        sink.step()


def surveying(*spools):
    return lambda positions: [SurveyedSpool.parse("c-1", json.dumps(survey(Spool(path), positions))) for path in spools]


def redis_with(strings):
    """Answers the ledger's reads in one page, and has no hashes. tests/wire/ledger has a real Redis."""

    def scan(script, keys, cursor, prefix, count):
        return "0", json.dumps({key[len(prefix) :]: text for key, text in strings.items() if key.startswith(prefix)})

    return SimpleNamespace(eval=scan, scan_iter=lambda pattern, count: [], hgetall=lambda key: {})


def checked(hbase, *spools, redis=None, every_id=False):
    """`redis`: its keys and values."""
    client = redis and redis_with(redis)
    return check.report("test", hbase, client, surveying(*spools), Path("/nonexistent"), 0, len, every_id=every_id)


def kinds(report):
    return [problem.what for problem in report.problems]


def drop_events(hbase):
    hbase.tables["events"], hbase.created = {}, str(int(hbase.created) + 1)


def restore(hbase, vault, now_ms=2):
    backup = backup_set.restore(hbase, vault, backup_set.read(vault, TOPOLOGY), len)
    after_restore.correct(hbase, backup_set.cells_of(vault, backup.tables["ledger"]), backup.name, now_ms)
    after_restore.record_digests(hbase, vault, backup)
    assert after_restore.unreadable_events(hbase, backup, len) == []
    return hbase
