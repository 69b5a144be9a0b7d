"""Real HBase splits the table of events for more RegionServers."""

import os
import subprocess
from contextlib import closing

import pytest

from primetime.core.event import SALTS
from primetime.core.paths import REPO
from primetime.storage.hbase import Hbase, admin
from roles.hbase.declared_tables import missing_splits, salt_splits

pytestmark = pytest.mark.long


def test_a_grown_table_gets_the_regions_of_a_new_one_and_keeps_its_rows(real_hbase):
    def split(megabytes):
        salts = [str(key[0]) for key in missing_splits(before, salt_splits(12))]
        command = real_hbase.java(str(REPO / "templates/hbase/Regions.java"), "split", "600", megabytes, *salts)
        subprocess.run(command, check=True)
        return admin.regions(*real_hbase.gateway, "events")

    rows, before = [bytes((salt, 1)) for salt in range(SALTS)], admin.regions(*real_hbase.gateway, "events")
    with closing(Hbase(*real_hbase.gateway)) as client:
        for row in rows:
            client.put("events", {row: [(b"q", os.urandom(150_000), 1)]})
        assert split(megabytes="1") == before
        assert split(megabytes="100") == [b"", *salt_splits(12)]
        assert [cell[0] for cell in client.scan("events", b"", b"")] == rows
