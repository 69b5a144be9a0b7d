"""A backup names the data that it does not have."""

import io

import pytest

from primetime.core.errors import PrimetimeError
from primetime.data.backup import left_out, scheduled
from primetime.data.storage.hbase.gateway_api import TableName, full_name
from roles.hbase.declared_tables import tables

COUNTED = """\
          68           41             301456 /hbase
           1            0                  0 /empty
           2            3                512 /old shows
"""


def test_only_the_declared_tables_of_the_default_namespace_are_our_own():
    assert tables(1, 1).keys() == left_out.OWN_TABLES
    assert [full_name(TableName(space, b"events")) for space in (b"default", b"team")] == ["events", "team:events"]


def test_folders_with_other_files_are_named():
    assert left_out.files(lambda _: COUNTED) == ["no backup or snapshot has these files in HDFS: /old shows"]


def test_a_failed_listing_is_not_taken_for_an_empty_one():
    def fail(_):
        raise PrimetimeError("no answer")

    assert left_out.files(fail)[0].endswith("could not be listed: no answer")


@pytest.mark.parametrize(
    ("listed", "logged"), [(COUNTED, "HDFS: /old shows"), ("count: refused", "listed: count: refused")]
)
def test_a_scheduled_backup_logs_them(monkeypatch, capsys, listed, logged):
    monkeypatch.setattr("sys.argv", ["", "--left-out"])
    monkeypatch.setattr("sys.stdin", io.StringIO(listed))
    assert scheduled.main() == 0 and capsys.readouterr().out.endswith(f"{logged}\n")
