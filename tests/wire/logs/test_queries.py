"""The manual's queries, on an archive that has both a show and logs."""

import gzip
import json
import os
import subprocess
import sys
from pathlib import Path

import duckdb
import pytest

from primetime.artifacts.bundle import SPARK, wheels
from primetime.data.archive import log_lines, logs, shows
from primetime.data.archive.places import Folder
from tests.support.archived_show import EVENTS, SHOW, quiet
from tests.support.docs.documented import texts
from tests.support.log_store import archive_lines

PAGE, PLACE = "docs/data/archives.md", "/srv/shows"
COLOURED, LATIN_1 = "Traceback \x1b[31mcafé\r", b"Traceback caf\xe9"
MESSAGES = ["paid", "Traceback plain", list(COLOURED.encode()), list(LATIN_1), ["Traceback", "twice"]]


def journal_entries():
    return [
        {log_lines.AT: str(number), "_SYSTEMD_UNIT": "shop.service", "MESSAGE": message}
        for number, message in enumerate(MESSAGES)
    ]


@pytest.fixture
def archive(tmp_path):
    shows.write(EVENTS, SHOW, Folder(tmp_path), quiet)
    archive_lines(map(log_lines.from_fields, journal_entries()), Folder(tmp_path), "web-1")
    return str(tmp_path)


def query(archive):
    """The rows of the manual's two queries."""
    with duckdb.connect() as database:
        of_shows, _, of_logs = texts(PAGE, "sql")[0].replace(PLACE, archive).partition(";")
        return database.execute(of_shows).fetchall(), database.execute(of_logs).fetchall()


def test_duckdb_reads_both(archive):
    found = ["Traceback plain", COLOURED, r"Traceback caf\xe9", "Traceback\ntwice"]
    assert query(archive) == ([(SHOW, len(EVENTS))], [("web-1", text) for text in found])


def test_duckdb_finds_text_also_in_the_files_of_version_0_9_beside_new_ones(archive):
    lines = "".join(json.dumps(entry) + "\n" for entry in journal_entries())
    Folder(Path(archive)).write("logs/host=old-1/hour=1970-01-01T00/part-0.jsonl.gz", gzip.compress(lines.encode()))
    _, rows = query(archive)
    old = [text for host, text in rows if host == "old-1"]
    assert old == ["Traceback plain", COLOURED, r"Traceback caf\xE9", '["Traceback","twice"]']
    assert len(rows) == 2 * len(old)


@pytest.mark.release  # its wheel is 500 MB
@pytest.mark.needs("java")
def test_spark_reads_both(archive):
    program = "from pyspark.sql import SparkSession\n"
    program += "spark = SparkSession.builder.master('local[1]').config('spark.ui.enabled', 'false').getOrCreate()\n"
    program += texts(PAGE, "python")[0].replace(PLACE, archive)
    program += "\nprint(events.count(), ascii([(row.host, row.MESSAGE) for row in logs.collect()]))"
    variables = {"PYTHONPATH": str(wheels(SPARK.lock, builder=SPARK.builder)), "SPARK_LOCAL_IP": "127.0.0.1"}
    variables["JAVA_TOOL_OPTIONS"] = "-XX:TieredStopAtLevel=1"
    output = subprocess.check_output(
        [sys.executable, "-c", program], env=os.environ | variables, cwd=archive, text=True
    )
    rows = [("web-1", json.loads(line)["MESSAGE"]) for line in logs.read(Folder(Path(archive)))]
    assert output.splitlines()[-1] == f"{len(EVENTS)} {rows!a}"
