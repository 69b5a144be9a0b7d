"""The tables are created although the master starts slowly."""

import pytest

from primetime.storage.hbase import HbaseUnavailable, admin
from roles.hbase.tables import create_after_start
from tests.support.aws.answers import Answers, pauses  # noqa: F401

STARTING = HbaseUnavailable("createTable: Failed after attempts=23, exceptions:")
pytestmark = pytest.mark.usefixtures("pauses")


def test_a_table_is_asked_for_again_after_the_gateway_gave_up(monkeypatch):
    monkeypatch.setattr(admin, "create_table", create := Answers(STARTING, STARTING, None))
    create_after_start("store-1", 9090, "events", [])
    assert len(create.calls) == 3


def test_a_master_that_never_starts_is_named(monkeypatch):
    monkeypatch.setattr(admin, "create_table", Answers(STARTING))
    with pytest.raises(HbaseUnavailable, match="attempts=23: see `logs --unit hbase-master`"):
        create_after_start("store-1", 9090, "events", [])
