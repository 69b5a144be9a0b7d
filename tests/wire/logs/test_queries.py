"""The manual's queries, on an archive that has both a show and logs."""

import json
import os
import subprocess
import sys
from datetime import UTC, datetime

import duckdb
import pytest

from primetime.archive import logs, shows
from primetime.archive.places import Folder
from primetime.artifacts.bundle import SPARK, wheels
from tests.support.archived_show import EVENTS, SHOW, quiet
from tests.support.docs.documented import texts

PAGE, PLACE = "docs/data/export.md", "/srv/shows"
ROWS = [("web-1", "paid"), ("web-1", "[99,233]")]


@pytest.fixture
def archive(tmp_path):
    shows.write(EVENTS, SHOW, Folder(tmp_path), quiet)
    fields = (
        {logs.AT: str(n), "_SYSTEMD_UNIT": "shop.service", "MESSAGE": text}
        for n, text in enumerate(["paid", [99, 233]])
    )
    entries = (logs.entry(json.dumps(each).encode()) for each in fields)
    logs.archive_hour(entries, "web-1", datetime.fromtimestamp(0, UTC), Folder(tmp_path))
    return str(tmp_path)


def test_duckdb_reads_both(archive):
    of_shows, of_logs, _ = texts(PAGE, "sql")[0].replace(PLACE, archive).split(";")
    assert (duckdb.sql(of_shows).fetchall(), duckdb.sql(of_logs).fetchall()) == ([(SHOW, len(EVENTS))], ROWS)


@pytest.mark.long  # its wheel is 500 MB
@pytest.mark.needs("java")
def test_spark_reads_both(archive):
    program = "from pyspark.sql import SparkSession\n"
    program += "spark = SparkSession.builder.master('local[1]').config('spark.ui.enabled', 'false').getOrCreate()\n"
    program += texts(PAGE, "python")[0].replace(PLACE, archive)
    program += "\nprint(events.count(), [(row.host, row.MESSAGE) for row in logs.collect()])"
    variables = {"PYTHONPATH": str(wheels(SPARK.lock, builder=SPARK.builder)), "SPARK_LOCAL_IP": "127.0.0.1"}
    variables["JAVA_TOOL_OPTIONS"] = "-XX:TieredStopAtLevel=1"
    output = subprocess.check_output(
        [sys.executable, "-c", program], env=os.environ | variables, cwd=archive, text=True
    )
    assert output.splitlines()[-1] == f"{len(EVENTS)} {ROWS}"
