"""When a converge sets the number of copies of existing files."""

from types import SimpleNamespace

import pytest

from primetime.inventory import cluster_record
from roles.hdfs import deploy, name_space


@pytest.mark.parametrize(("record", "is_due"), [("CID-1", True), (cluster_record.NEW, False)])
def test_an_empty_first_namenode_goes_by_the_cluster_s_record(monkeypatch, record, is_due):
    calls = []
    monkeypatch.setattr(
        name_space, "host", SimpleNamespace(get_fact=lambda *_, **__: "", data=SimpleNamespace(topology="ha"))
    )
    monkeypatch.setattr(cluster_record, "read", lambda *_: record)
    monkeypatch.setattr(deploy, "is_number_new", lambda: True)
    monkeypatch.setattr(deploy, "set_replication", lambda due, record=False, **_: calls.append((due, record)))
    monkeypatch.setattr(deploy, "is_minimum_rising", lambda: False)
    monkeypatch.setattr(deploy, "record_kept_datanode", lambda **_: None)
    monkeypatch.setattr(deploy.wals, "renew", lambda **_: None)
    deploy.hdfs_copies._inner()
    deploy.hbase_copies._inner()
    assert calls == [(is_due, False), (is_due, True)]  # recorded only after HBase has restarted
