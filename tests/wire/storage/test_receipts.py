"""Real HBase keeps every receipt of a repeated vote, also in a table of version 0.3.0 after its migration."""

from __future__ import annotations

from contextlib import closing

from primetime.core.event import qualifier, row_key
from primetime.storage.hbase import Hbase, admin
from primetime.storage.hbase.reading_client import ReadingHbase
from primetime.storage.hbase.thrift_gateway import Gateway
from primetime.storage.polls import in_hbase
from primetime.storage.tables import digests
from tests.support.polls import CLOSED_MS, OPENED_MS, Operator, ballot
from tests.support.shipping import SHOW


def test_a_repeat_after_the_closing_leaves_a_vote_valid(real_hbase, monkeypatch, tmp_path):
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path))
    gateway, vote = real_hbase.gateway, ballot("ann", "a")
    assert admin.keeps_receipts(*gateway)
    admin.drop_table(*gateway, "events")
    with monkeypatch.context() as as_released:
        as_released.setattr(admin, "ALL_VERSIONS", 1)
        admin.create_table(*gateway, "events", [])
    with closing(Hbase(*gateway)) as hbase, closing(ReadingHbase(*gateway, 60, [], {})) as direct:

        def receive(*times_ms):
            cells = [(qualifier(vote[8:34], vote), vote, at_ms) for at_ms in times_ms]
            hbase.put("events", {row_key(vote[8:34], SHOW.encode(), 1000): cells})

        def settings():
            with closing(Gateway(*gateway, 60)) as connection:
                return hbase.identity(), {**admin._family(connection).attributes, b"VERSIONS": None}

        receive(OPENED_MS)
        before = settings()
        assert not admin.keeps_receipts(*gateway)
        admin.keep_receipts(*gateway)
        assert admin.keeps_receipts(*gateway) and settings() == before
        late_ms = range(CLOSED_MS + 4999, CLOSED_MS - 1, -1)  # more than a page of the gateway
        receive(*late_ms)
        admin.flush_table(*gateway, "events")
        for client in (hbase, direct):
            for since_ms, wanted in ((0, [*late_ms, OPENED_MS]), (CLOSED_MS, [*late_ms])):
                pages = client.versions("events", b"", b"", since_ms)
                assert [cell[3] for page in pages for cell in page.cells()] == wanted
            [page] = client.versions("events", b"", b"", OPENED_MS, CLOSED_MS)
            assert [cell[3] for cell in page.cells()] == [OPENED_MS]
            assert [cell[3] for cell in client.scan("events", b"", b"")] == [late_ms[0]]
        operator = Operator(None, direct)
        operator.open()
        operator.close()
        result = operator.result()
        assert (result.is_final, result.tally.votes["a"], result.tally.late) == (True, 1, 0)
        in_hbase.add(hbase, {f"{SHOW}:final:result": "of a second command"})
        assert operator.result() == result
        in_hbase.add_unless(hbase, {f"{SHOW}:final:result": "of a third"}, f"{SHOW}:final:revision-1")
        assert operator.result() == result
        lists = {"a/1": 5, "b/1": 6, "c/1": 7}
        for origin, first_ms in lists.items():
            digests.add(hbase, origin, "", {"other": digests.DigestList(first_ms, b"%8d" % first_ms)}, {})
        assert list(map(int, digests.read_lists(direct, "other", {"a/1": 5, "c/1": 7}))) == [5, 7]
        admin.drop_table(*gateway, "polls")
        assert in_hbase.read(hbase) == {}
