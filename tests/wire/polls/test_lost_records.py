"""A poll that was closed while HBase was down stays closed when Redis loses its data."""

import pytest

from primetime.data.storage.polls import in_hbase, in_redis
from primetime.data.storage.spool.directory import ANSWERS_FILE
from tests.support.polls import CLOSED_MS, Shipper, ballot
from tests.support.shipping import SHOW, Writer


def publish_without_hbase(shipper):
    shipper.publisher.read_redis()
    shipper.publisher.publish()


@pytest.fixture
def shipper(server, operator, tmp_path):
    """A shipper that has restarted since Redis lost the only record of the closing."""
    first = Shipper(tmp_path, operator.hbase, server)
    operator.open()
    first.publish()
    operator.hbase.down = True
    operator.close()
    publish_without_hbase(first)
    server.client().flushall()
    publish_without_hbase(first)
    restarted = Shipper(tmp_path, operator.hbase, server)
    publish_without_hbase(restarted)
    return restarted


def test_phones_and_live_counts_keep_the_closing(shipper, operator, tmp_path):
    spool = Writer(tmp_path)
    spool.write(ballot("ann", "a"), received_ms=CLOSED_MS - 1)
    spool.write(ballot("bob", "b"), received_ms=CLOSED_MS)
    spool.die()
    shipper.ship(shipper.to_redis)
    assert operator.live() == {"a": 1}
    assert '"state":"closed"' in (tmp_path / ANSWERS_FILE).read_text()


def test_hbase_gets_the_closing_when_it_is_back(shipper, operator):
    operator.hbase.down = False
    shipper.publish()
    assert operator.load()[1].closed_ms == CLOSED_MS


def test_the_marks_of_a_deleted_show_do_not_return(shipper, operator):
    operator.hbase.down = False
    shipper.publish()
    operator.load()[0].sync()
    shipper.publish()
    in_hbase.remove_show(operator.hbase, SHOW)
    shipper.publish()
    in_redis.remove_show(operator.client, SHOW)
    shipper.publish()
    assert operator.load()[0].records == {}
