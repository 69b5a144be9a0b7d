"""Real HBase with the product's jars and configuration: regions change under traffic, and the store is replaced."""

import urllib.error
from collections.abc import Iterator
from contextlib import closing, suppress
from pathlib import Path

import pytest

from primetime.agents.shipper.hbase_sink import HbaseSink
from primetime.core import http_client
from primetime.core.waiting import wait_for
from primetime.data.archive.places import Folder
from primetime.data.backup import backup_set
from primetime.data.backup.vault import Vault
from primetime.data.storage.hbase import Hbase, HbaseUnavailable, admin
from primetime.data.storage.hbase.encoding import ConditionalPut
from primetime.data.storage.hbase.reading_client import ReadingHbase
from primetime.data.storage.hbase.regions import Regions, read_meta_rows
from primetime.data.storage.hbase.regionserver_client import DirectHbase
from primetime.data.storage.hbase.thrift_gateway import Gateway
from primetime.data.storage.protobuf import fields
from primetime.data.storage.spool.directory import Spool
from primetime.data.storage.tables.ledger import everything
from tests.support import backups
from tests.support.hbase import recorder, recording
from tests.support.hbase.loopback import HOST, TIMEOUT_S, LoopbackHbase
from tests.support.hbase.traffic import RECORD_EVENTS, Traffic, stored_events
from tests.support.shipping import Writer, event

pytestmark = pytest.mark.release


@pytest.fixture
def client(real_hbase: LoopbackHbase) -> Iterator[DirectHbase]:
    with closing(DirectHbase(*real_hbase.gateway)) as hbase:
        yield hbase


def test_shipping_continues_after_a_split_a_move_and_a_merge(
    real_hbase: LoopbackHbase, client: DirectHbase, tmp_path: Path
) -> None:
    """The only test here that uses the tables as the fixture created them."""
    identity, reader = client.identity(), ReadingHbase(*real_hbase.gateway, 60, [], {})
    with (
        closing(Gateway(*real_hbase.gateway, 60)) as gateway,
        Traffic(real_hbase.gateway, tmp_path).running() as traffic,
    ):
        parent = Regions.read(gateway, "events").of_row(b"\x18")
        real_hbase.operate("split", "events", b"\x18")
        assert parent.name in [row.row for row in read_meta_rows(gateway, "events")]
        assert Regions.read(gateway, "events").are_all_open
        traffic.wait_for_progress()
        assert stored_events(reader)  # caches regions that are gone at the end
        for table in ("events", "ledger"):
            real_hbase.operate("move", table, b"\x18")
            traffic.wait_for_progress()
        real_hbase.merge("events", b"\x10")
        traffic.wait_for_progress()
    written = sorted(event(number, pos_ms=number - number % RECORD_EVENTS) for number in range(traffic.written))
    with closing(reader):
        assert stored_events(reader) == written
    assert sum(row.stored for row in everything(client).values()) == traffic.written
    assert client.identity() == identity


def test_other_regions_take_writes_while_one_is_closed(real_hbase: LoopbackHbase, client: DirectHbase) -> None:
    admin.create_table(*real_hbase.gateway, "closing", [b"m"])
    real_hbase.operate("close", "closing", b"z")
    client.put("closing", {b"a": [(b"q", b"alone", 1)]})
    with pytest.raises(HbaseUnavailable, match="not being served"):
        client.put("closing", {row: [(b"q", b"together", 1)] for row in (b"z", b"b")})
    assert [client.get("closing", row) for row in (b"a", b"b")] == [{b"q": b"alone"}, {b"q": b"together"}]


@pytest.mark.parametrize("kind", [Hbase, DirectHbase])
def test_a_conditional_put_changes_only_rows_with_the_expected_value(
    real_hbase: LoopbackHbase, kind: type[Hbase]
) -> None:
    expected = {f"{kind.__name__} {row}".encode(): value for row, value in enumerate((b"1", b"10", b"1", b"1"))}
    rows = list(expected)
    with closing(kind(*real_hbase.gateway)) as hbase:
        hbase.put("deadletters", {row: [(b"q", b"1", 1)] for row in rows[:3]})
        puts = [ConditionalPut(row, [(b"q", b"2", 2), (b"r", row, 2)], b"q", value) for row, value in expected.items()]
        assert hbase.put_if("deadletters", puts) == {rows[1], rows[3]}
        changed = [{b"q": b"2", b"r": row} for row in rows]
        assert [hbase.get("deadletters", row) for row in rows] == [changed[0], {b"q": b"1"}, changed[2], {}]


@pytest.mark.parametrize("daemon", ["master", "thrift"])
def test_the_web_ports_refuse_the_pages_for_administration(real_hbase: LoopbackHbase, daemon: str) -> None:
    def status(path: str) -> int:
        try:
            with http_client.urlopen(f"http://{HOST}:{real_hbase.web_ports[daemon]}{path}", timeout=60):
                return 200
        except urllib.error.HTTPError as error:
            return error.code

    expected = {"/prometheus": 200, "/jmx": 200, "/logLevel": 403, "/prof": 403, "/stacks": 403}
    assert {path: status(path) for path in expected} == expected


def test_the_master_serves_its_status_page(real_hbase: LoopbackHbase) -> None:
    with http_client.urlopen(f"http://{HOST}:{real_hbase.web_ports['master']}/master-status", timeout=60) as page:
        assert b"Region Servers" in page.read()


def test_a_table_does_not_get_its_own_coprocessor(real_hbase: LoopbackHbase) -> None:
    admin.create_table(*real_hbase.gateway, "with_code", [])
    real_hbase.operate("add-coprocessor", "with_code", b"org.apache.hadoop.hbase.constraint.ConstraintProcessor")
    assert real_hbase.operate("coprocessors", "with_code", b"a") == "[MultiRowMutationEndpoint]"


def test_a_table_cannot_name_a_jar_even_if_it_turns_coprocessors_on(real_hbase: LoopbackHbase) -> None:
    """A table's own configuration overrides that of the RegionServer."""
    admin.create_table(*real_hbase.gateway, "with_jar", [])
    with pytest.raises(HbaseUnavailable, match="DENIED"):
        real_hbase.operate("add-jar", "with_jar", b"")
    assert real_hbase.operate("coprocessors", "with_jar", b"a") == "[MultiRowMutationEndpoint]"


@pytest.mark.parametrize("lost", ["all tables", "events"])
def test_a_store_that_is_created_again_gets_the_complete_segment(
    real_hbase: LoopbackHbase, client: DirectHbase, tmp_path: Path, lost: str
) -> None:
    writer = Writer(tmp_path)
    for first in range(0, 1000, 100):
        writer.write(*map(event, range(first, first + 100)))
    writer.seal()
    real_hbase.create_tables()
    identity, sink = client.identity(), HbaseSink(Spool(tmp_path), client, batch_events=100)
    assert sum(sink.step() for _ in range(6)) == 600
    if lost == "events":
        admin.truncate_table(*real_hbase.gateway, "events")
    else:
        real_hbase.create_tables()

    def is_shipped() -> bool:
        with suppress(HbaseUnavailable):
            sink.step()
        return not Spool(tmp_path).scan()

    assert wait_for(is_shipped, TIMEOUT_S)
    assert stored_events(client) == sorted(map(event, range(1000)))
    assert client.identity() != identity


def test_the_recording_matches_what_hbase_does(real_hbase: LoopbackHbase) -> None:
    """Names, ports and stack traces differ from run to run."""

    def regions(rows: recording.MetaRows) -> list[tuple[bytes, list[object]]]:
        return [(cells[b"state"], list(fields(cells[b"regioninfo"][4:]))[1:]) for cells in rows.values()]

    now = recorder.record(real_hbase)
    real_hbase.create_tables()
    for situation in ("open", "closed", "split"):  # after the merge, HBase may have removed the split's parent
        assert regions(recording.decode_rows(now["meta"][situation])) == regions(recording.meta_rows(situation))
    for situation in ("stored", "condition holds", "condition fails"):
        assert now["multi"][situation].encode("latin-1") == recording.multi_response(situation)


def test_a_backup_is_restored_directly_at_the_regionservers(
    real_hbase: LoopbackHbase, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    real_hbase.create_tables()
    store, vault = backups.Store(), Vault(Folder(tmp_path), backups.KEY)
    store.ship(backups.SHOWS[0], *(f"viewer-{number}" for number in range(500)))
    backup = backups.back_up(store, vault).backup
    monkeypatch.setattr(backup_set, "PUT_CELLS", 100)
    through_gateway = list[str]()
    with closing(ReadingHbase(*real_hbase.gateway, TIMEOUT_S, [], {})) as hbase:
        monkeypatch.setattr(hbase, "put", lambda *put: through_gateway.append(put[0]) or Hbase.put(hbase, *put))
        assert backup_set.restore(hbase, vault, backup, print).events == 500
        assert backup_set.compare(hbase, backup, print) == []
    assert through_gateway.count("events") < 5  # a region that is still opening may refuse a batch
