"""`ledger reconcile` waits until HBase has what Redis has counted, and holds its fence for as long as that takes."""

from collections.abc import Callable, Iterator
from typing import Any

import pytest
import redis

from primetime.core.errors import PrimetimeError
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.tables.dead_letters import DeadLetter
from primetime.data.storage.tables.ledger import DONE, LOST, OPEN, Row
from primetime.shows.ledger import dead_letters
from primetime.shows.ledger import reconcile as reconciling
from primetime.shows.ledger.fence import FENCE_KEY
from primetime.shows.ledger.reconcile import Collectors, Reconciled, reconcile
from primetime.shows.ledger.spool_survey import SurveyedSpool
from tests.support.servers.redis_server import RedisServer
from tests.support.shipping import RECEIVED_MS, SHOW, SPOOL, MemoryHbase, event
from tests.support.waiting import wait_for

SOURCE, OTHER = f"{SPOOL}-w00", f"{SPOOL}-w01"
TOTAL = f"total:{SHOW}"
SPOOLS = SurveyedSpool("collector-1", RECEIVED_MS, {SOURCE: 3})


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RedisServer]:
    server = RedisServer(tmp_path_factory.mktemp("redis"))
    yield server
    server.kill()


@pytest.fixture
def client(server: RedisServer) -> Iterator[redis.Redis]:
    """Redis has counted 7 events that HBase lacks."""
    with server.client() as client:
        client.flushall()
        client.set(TOTAL, 7)
        yield client


def note(hbase: MemoryHbase, number: int, row: Row, source: str = SOURCE) -> None:
    cells = [(name.encode(), text.encode(), RECEIVED_MS) for name, text in row.texts().items()]
    hbase.put("ledger", {str(SegmentId(source, number)).encode(): cells})


def corrected(
    hbase: MemoryHbase, client: redis.Redis, progress: Callable[[str], Any] = len, spools: SurveyedSpool = SPOOLS
) -> Reconciled:
    collectors = Collectors(lambda positions: [spools], lambda positions: [])
    return reconcile(hbase, client, collectors, [SHOW], whole=True, apply=True, progress=progress)


# Redis is at byte 100 of segment 3. case: (the ledger's rows of segments 1 to 3, whether HBase is behind)
LEDGERS = {
    "at the same byte": ([Row(DONE), Row(DONE), Row(OPEN, 100)], False),
    "one byte before": ([Row(DONE), Row(DONE), Row(OPEN, 99)], True),
    "past the segment": ([Row(DONE), Row(DONE), Row(DONE)], False),
    "not in the segment yet": ([Row(DONE), Row(DONE)], True),
    "the previous segment is open": ([Row(DONE), Row(OPEN, 500), Row(OPEN, 100)], True),
    "an earlier segment is open": ([Row(OPEN, 500), Row(DONE), Row(DONE)], True),
}
# Redis is at the start of segment 3.
LEDGERS_AT_START = {
    "all earlier segments are done": ([Row(DONE), Row(DONE)], False),
    "the previous segment is not begun": ([Row(DONE)], True),
    "the earlier segments are lost": ([Row(LOST, notes={"last": "2"})], False),
}


@pytest.mark.parametrize("case", [*LEDGERS, *LEDGERS_AT_START])
def test_counts_are_corrected_only_if_hbase_has_reached_redis(
    client: redis.Redis, case: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(reconciling, "CATCH_UP_TIMEOUT_S", -1)
    rows, is_behind = (LEDGERS | LEDGERS_AT_START)[case]
    client.set(f"position:{SOURCE}", "3:100" if case in LEDGERS else "3:0")
    hbase = MemoryHbase()
    note(hbase, 1, Row(OPEN), OTHER)  # no concern of this source
    for number, row in enumerate(rows, 1):
        note(hbase, number, row)
    if is_behind:
        with pytest.raises(PrimetimeError, match=f"not stored all events that Redis has counted, from {SOURCE}"):
            corrected(hbase, client)
    else:
        assert corrected(hbase, client).applied
    assert (client.get(TOTAL), client.exists(FENCE_KEY)) == ("7" if is_behind else None, 0)


def test_an_earlier_open_segment_is_waited_for(client: redis.Redis) -> None:
    hbase, waits = MemoryHbase(), list[str]()
    client.set(f"position:{SOURCE}", "2:100")
    note(hbase, 1, Row(OPEN, 500))
    note(hbase, 2, Row(OPEN, 100))

    def progress(text: str) -> None:
        if text.startswith("waiting for HBase"):
            waits.append(client.get(TOTAL))
            note(hbase, 1, Row(DONE))

    assert corrected(hbase, client, progress).applied
    assert waits == ["7"]


def test_nothing_is_corrected_while_a_spool_cannot_be_read(client: redis.Redis) -> None:
    with pytest.raises(PrimetimeError, match="collector-1: no answer"):
        corrected(MemoryHbase(), client, spools=SurveyedSpool("collector-1", trouble="collector-1: no answer"))
    assert (client.get(TOTAL), client.exists(FENCE_KEY)) == ("7", 0)


def test_the_fence_is_renewed_again_after_a_failed_renewal(
    client: redis.Redis, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The first renewal is after a second, and fails."""
    monkeypatch.setattr("primetime.shows.ledger.fence.FENCE_TTL_S", 6)
    renew, failures = client.expire, [redis.ConnectionError("for a moment")]

    def expire(key: str, seconds: int) -> Any:
        if failures:
            raise failures.pop()
        return renew(key, 100 * seconds)

    def progress(text: str) -> None:
        if text.startswith("counting"):
            renew(FENCE_KEY, 500)
            wait_for(lambda: client.ttl(FENCE_KEY) > 500, "a renewal of the fence")

    monkeypatch.setattr(client, "expire", expire)
    assert corrected(MemoryHbase(), client, progress, SurveyedSpool("collector-1")).applied
    assert (failures, client.get(TOTAL)) == ([], None)


def test_a_renewal_of_the_fence_during_the_correction_only_repeats_it(
    client: redis.Redis, monkeypatch: pytest.MonkeyPatch
) -> None:
    multi, tries = redis.client.Pipeline.multi, list[str]()

    def renewed_once(pipe: Any) -> None:
        tries.append(client.get(TOTAL))
        if len(tries) == 1:
            client.expire(FENCE_KEY, 30)
        multi(pipe)

    monkeypatch.setattr(redis.client.Pipeline, "multi", renewed_once)
    assert corrected(MemoryHbase(), client, spools=SurveyedSpool("collector-1")).applied
    assert (tries, client.get(TOTAL)) == (["7", "7"], None)


def test_a_replay_during_a_reconcile_is_refused_and_counted_by_the_next(client: redis.Redis) -> None:
    hbase, letter = MemoryHbase(), DeadLetter(SegmentId(SOURCE, 1), 0, 0, RECEIVED_MS, event(1), "as it was")
    hbase.put("deadletters", {letter.row(): letter.cells()})
    client.set(FENCE_KEY, "another")
    with pytest.raises(redis.RedisError, match="`ledger reconcile` is running"):
        dead_letters.replay(hbase, client, "", len)
    assert client.get(TOTAL) == "7"
    client.delete(FENCE_KEY)
    assert (dead_letters.replay(hbase, client, "", len).stored, client.get(TOTAL)) == (1, "8")
