"""Real HBase returns only the bytes that a question needs, keeps every receipt, and compresses its files."""

import json
import shutil
import subprocess
from contextlib import closing

import pytest

from primetime.core.event import digest, qualifier, row_key, row_prefix
from primetime.core.waiting import wait_for
from primetime.data.storage.hbase import Hbase, admin
from primetime.data.storage.hbase.reading_client import ReadingHbase
from primetime.data.storage.hbase.thrift_gateway import Gateway
from primetime.data.storage.polls import in_hbase
from primetime.data.storage.polls.records import Mark, Poll
from primetime.data.storage.tables import digests
from primetime.data.storage.tables.events import viewer_events
from primetime.data.storage.tables.forgotten import viewer_of
from primetime.shows.erasure.forget_viewer import find_events
from primetime.shows.ledger import check
from primetime.shows.ledger.shipped import check_shipped
from primetime.shows.polls.count.completeness import count_and_compare, count_so_far
from primetime.shows.report.stored import StoredShow
from roles.hbase import snappy
from tests.support.hbase.evening import Evening, phone_events, scanned_bytes
from tests.support.hbase.loopback import TIMEOUT_S
from tests.support.hbase.namenodes import unpacked
from tests.support.hbase.traffic import Traffic
from tests.support.ledger_checks import surveying
from tests.support.polls import CLOSED_MS, OPENED_MS, SPEC, Operator, ballot
from tests.support.servers.programs import program
from tests.support.shipping import SHOW

POLL = Poll(SHOW, "final", SPEC, Mark(OPENED_MS, SPEC), Mark(CLOSED_MS, SPEC))


@pytest.fixture
def hbase(real_hbase, monkeypatch, tmp_path_factory):
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path_factory.mktemp("home")))
    with closing(ReadingHbase(*real_hbase.gateway, 60, [], {})) as client:
        yield client


def with_scanned_bytes(question, *arguments, **options):
    with scanned_bytes() as sizes:
        return question(*arguments, **options), sum(sizes)


@pytest.mark.release
def test_questions_read_no_more_in_a_larger_show_with_a_longer_ledger(hbase, tmp_path):
    def final_count():
        count, verdict = count_and_compare(hbase, POLL, check_shipped(hbase, surveying(), SHOW, CLOSED_MS), is_open)
        assert verdict.is_proved
        return count

    def is_open(*_):
        return False

    def count_both_ways():
        counts, sizes = zip(
            with_scanned_bytes(count_so_far, hbase, POLL, is_open), with_scanned_bytes(final_count), strict=True
        )
        assert [(each.tally.votes["a"], each.tally.early, each.tally.late) for each in counts] == [(200, 2, 1)] * 2
        return sizes

    evening, votes = Evening(hbase, tmp_path), phone_events(203, "final")
    evening.ship((OPENED_MS - 900_000, votes[:2]), (OPENED_MS, votes[2:-1]), (CLOSED_MS + 60_000, votes[-1:]))
    evening.merge()
    small = count_both_ways()
    evening.ship(*((OPENED_MS - 1000 * number, phone_events(100, "semi")) for number in range(1, 51)))
    evening.merge()
    assert all(large < 1.05 * before for large, before in zip(count_both_ways(), small, strict=True))
    evening.ship((OPENED_MS, phone_events(2000)))
    assert count_both_ways()[0] < 1.05 * small[0]

    viewer, (_, whole) = viewer_of(votes[0]), with_scanned_bytes(lambda: list(hbase.scan("events", b"", b"")))
    events, size = with_scanned_bytes(find_events, hbase, [viewer], len)
    assert [event.body for event in events] == votes[:1] and size < whole / 100
    events, size = with_scanned_bytes(viewer_events, hbase, SHOW, viewer, 1000, 1001)
    assert events == votes[:1] and size < whole / 100 and not viewer_events(hbase, SHOW, viewer, 1001, None)
    ledger, size = with_scanned_bytes(
        check.report, "t", hbase, None, surveying(), tmp_path, 0, len, every_id=True, show=SHOW
    )
    show = StoredShow.from_ledger(ledger)
    assert (show.counts.stored, len(show.seconds)) == (7203, 53) and size < whole / 2


def test_the_servers_find_a_viewer_in_every_spelling(hbase):
    names = [
        "ann",
        "Zoë 🎉",
        "a.b*(c)[d]{2}|^$+?#&~-",
        'q"\\E',
        "a/b",
        "\x7f\t",
        " ",
        17,
        -0.0,
        10**30,
        True,
        [1],
        {"a": 1},
    ]
    values = {json.dumps(name, ensure_ascii=is_ascii) for name in names for is_ascii in (True, False)}
    values |= {r'"\u0061nn"', r'"a\/b"', "1e2", "-0", "17.50"}
    forms = ('{"user":%s}', '{"data":{"user":"x"}, "user"\t: %s ,"a":1}', r'{"us\u0065r":%s}')
    lines = [(form % value).encode() for form in forms for value in values]
    hbase.put("events", {row_prefix(5, b"names"): [(digest(line), line, 1) for line in lines]})
    for viewers in (["ann", "Zoë 🎉", "17"], set(map(viewer_of, lines))):
        events, _ = with_scanned_bytes(find_events, hbase, viewers, len)
        assert {event.body for event in events} == {line for line in lines if viewer_of(line) in viewers}


def test_a_repeat_after_the_closing_leaves_a_vote_valid(real_hbase, monkeypatch, tmp_path):
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path))
    gateway, vote = real_hbase.gateway, ballot("ann", "a")
    assert admin.keeps_receipts(*gateway)
    with closing(Hbase(*gateway)) as hbase:
        for table in ("ledger", "evidence"):  # of the tests before
            hbase.delete_rows(table, list({row for row, *_ in hbase.scan(table, b"", b"")}))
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


@pytest.mark.release
def test_a_released_table_is_compressed_under_traffic(real_hbase, hbase, tmp_path):
    def new_file_size(count):
        events = phone_events(count, "final")
        admin.flush_table(*gateway, "events")
        before = real_hbase.files("events")
        hbase.put("events", {row_prefix(0, b"quiz-20261128"): [(e[7:33] + digest(e), e, OPENED_MS) for e in events]})
        admin.flush_table(*gateway, "events")
        return sum(size for path, size in real_hbase.files("events").items() if path not in before)

    gateway = real_hbase.gateway
    assert admin.is_compressed(*gateway)
    admin.drop_table(*gateway, "events")
    admin.create_table(*gateway, "events", [], may_compress=False)
    admin.truncate_table(*gateway, "ledger")
    plain, identity = new_file_size(3000), hbase.identity()
    assert not admin.is_compressed(*gateway)
    with Traffic(gateway, tmp_path).running() as traffic:
        admin.compress(*gateway)
        traffic.wait_for_progress()
    assert admin.is_compressed(*gateway) and admin.keeps_receipts(*gateway) and hbase.identity() == identity
    assert new_file_size(3000) < 0.45 * plain
    assert len(list(hbase.scan("events", b"", b""))) == traffic.written + 6000


def test_a_flush_writes_a_file_for_each_region(real_hbase, hbase):
    admin.drop_table(*real_hbase.gateway, "events")
    admin.create_table(*real_hbase.gateway, "events", [b"m"])
    hbase.put("events", {row: [(b"name", b"value", 1)] for row in (b"a", b"z")})
    assert not real_hbase.files("events")
    hbase.flush("events")
    assert len(real_hbase.files("events")) == 2
    assert [cell[0] for cell in hbase.scan("events", b"", b"")] == [b"a", b"z"]


@pytest.mark.release
def test_a_compaction_does_not_join_the_latest_events_with_the_whole_evening(real_hbase, hbase):
    admin.drop_table(*real_hbase.gateway, "events")
    admin.create_table(*real_hbase.gateway, "events", [])
    files = []
    for count in (10_000, *[10] * 10):
        hbase.put("events", {b"row": [(digest(event), event, 1) for event in phone_events(count)]})
        admin.flush_table(*real_hbase.gateway, "events")
        files = files or list(real_hbase.files("events"))
    assert wait_for(lambda: len(real_hbase.files("events")) < 5, TIMEOUT_S, 0.5)
    assert files[0] in real_hbase.files("events")


@pytest.mark.release
def test_the_unpacked_library_of_snappy_needs_no_temporary_folder(tmp_path):
    def can_compress():
        options = "-Dorg.xerial.snappy.tempdir=/dev/null", f"-Dorg.xerial.snappy.lib.path={jars}"
        return not subprocess.run([program("java"), *options, "-cp", jar, source], capture_output=True).returncode

    unpacked(tmp_path / "all")
    (jars := tmp_path / "jars").mkdir()
    jar, source = shutil.copy(next(tmp_path.glob("all/snappy-java-*")), jars), tmp_path / "Use.java"
    main = 'public static void main(String[] args) throws Exception { org.xerial.snappy.Snappy.compress("a"); }'
    source.write_text(f"class Use {{ {main} }}")
    assert not can_compress()
    subprocess.run(["sh", "-c", snappy.unpack_command(str(jars))], check=True)
    assert can_compress()
