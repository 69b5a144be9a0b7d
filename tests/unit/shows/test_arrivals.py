"""`events --follow` prints each event once, also one that has waited in a spool."""

from primetime.core.event import qualifier, row_key
from primetime.shows.events.follow import Arrivals
from tests.support.shipping import RECEIVED_MS, SHOW, MemoryHbase, event


def test_the_watermark_waits_for_a_spool():
    hbase, waiting = MemoryHbase(), []

    def store(number, after_s):
        line = event(number)
        cell = qualifier(line[7:33], line), line, RECEIVED_MS + 1000 * after_s
        hbase.put("events", {row_key(line[7:33], SHOW.encode(), number * 500): [cell]})

    store(1, -3600), store(2, -1)
    arrivals = Arrivals(hbase, SHOW, 0, 2500, lambda _: not waiting, RECEIVED_MS)
    assert (list(arrivals.earlier()), arrivals.look(RECEIVED_MS)) == ([event(1)], [event(2)])
    waiting.append(3)
    store(2, 50), store(4, 59), store(5, 59)  # a repeat, a new one, and one beyond the range
    assert arrivals.look(RECEIVED_MS + 60_000) == [event(4)]
    store(waiting.pop(), 1)
    assert arrivals.look(RECEIVED_MS + 120_000) == [event(3)]
    assert arrivals.look(RECEIVED_MS + 121_000) == []
