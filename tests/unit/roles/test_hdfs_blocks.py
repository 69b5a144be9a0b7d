"""Which missing blocks fail `verify`. The lines have the form in which a NameNode lists them."""

import json

import pytest

from roles.hdfs import verify

OLD_LOG = "blk_1073741834\t1\t/hbase/oldWALs/store-1%2C16020%2C1798521316601.meta.1798521328080.meta"
LOG = "blk_1073741835\t1\t/hbase/WALs/store-1/log"


def check(monkeypatch, missing, blocks):
    info = {"NumberOfMissingBlocks": missing, "CorruptFiles": json.dumps(blocks)}
    monkeypatch.setattr(verify, "namenode_web", lambda node: None)
    monkeypatch.setattr(verify.java, "bean", lambda *_: info)
    verify.test_no_blocks_are_missing(None)


def test_only_a_log_that_hbase_still_needs_counts(monkeypatch):
    check(monkeypatch, 1, [OLD_LOG])
    with pytest.raises(AssertionError, match="1 missing, the first in /hbase/WALs/store-1/log"):
        check(monkeypatch, 2, [OLD_LOG, LOG])


@pytest.mark.parametrize("listed", [0, 100])
def test_a_block_beyond_the_list_counts(monkeypatch, listed):
    with pytest.raises(AssertionError, match="1 missing"):
        check(monkeypatch, listed + 1, [OLD_LOG] * listed)
