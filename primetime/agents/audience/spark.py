"""Spark for what is computed of all events, where a topology asks for it: the same SQL on the same Parquet files.

It runs in a process of its own and leaves each table as Parquet. DuckDB goes on from there: what comes after is a
row for each viewer, and the operator's own queries are in DuckDB's SQL with either engine.
"""

from __future__ import annotations

import ctypes
import os
import signal
import subprocess
import sys
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

import msgspec

from primetime.agents.audience.rollups import literal
from primetime.core.errors import PrimetimeError
from primetime.core.progress import Progress
from primetime.storage.warehouse.audiences import Config

if TYPE_CHECKING:
    from duckdb import DuckDBPyConnection

PR_SET_PDEATHSIG = 1  # linux/prctl.h
LEAST_MB = 512  # of heap: Spark refuses to start with less than 450 MiB


@dataclass(frozen=True)
class Job:
    """What the process of Spark's is told, as JSON."""

    parquet: Path  # the shows' files
    friends: Path  # the table, as Parquet
    made: Path  # the folder where each table becomes one
    spill: Path
    threads: int
    memory_mb: int
    steps: list[tuple[str, str]]  # table → query, in order


def text_at(way: Sequence[str]) -> str:
    """The text that a way leads to within `data`, as `->` and `->>` give it elsewhere."""
    found = "data"
    for name in way:
        found = f"from_json({found}, 'map<string,string>')[{literal(name)}]"
    return found


def compute(
    config: Config, steps: Iterable[tuple[str, str]], duck: DuckDBPyConnection, work: Path, say: Progress
) -> None:
    """Have Spark make the tables, and DuckDB see them. PrimetimeError with Spark's reason when it cannot."""
    job = Job(
        parquet=config.parquet,
        friends=work / "friends.parquet",
        made=work / "made",
        spill=work / "spill",
        threads=config.threads,
        memory_mb=max(config.memory_mb, LEAST_MB),
        steps=list(steps),
    )
    duck.execute(f"COPY friends TO {literal(str(job.friends))} (FORMAT parquet)")
    told, log = work / "job.json", work / "spark.log"
    told.write_bytes(msgspec.json.encode(job, enc_hook=str))
    _run(config, told, log, say)
    for table, _ in job.steps:
        files = literal(str(job.made / table / "*.parquet"))
        duck.execute(f"CREATE VIEW {table} AS SELECT * FROM read_parquet({files})")


def _run(config: Config, told: Path, log: Path, say: Progress) -> None:
    paths = [os.environ.get("PYTHONPATH"), str(config.spark)]
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(filter(None, paths)), "SPARK_LOCAL_IP": "127.0.0.1"}
    command = [sys.executable, "-m", __name__, str(told)]
    with (
        log.open("wb") as errors,
        subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, stderr=errors, text=True) as process,
    ):
        assert process.stdout
        try:
            for table in process.stdout:
                say(f"computing {table.strip()}")
        except BaseException:
            process.kill()
            process.stdout.read()  # to its end, which is that of the JVM: it writes where others clean up
            raise
    if process.returncode:
        last = log.read_text(errors="replace").strip().splitlines()[-1:] or [f"it ended with {process.returncode}"]
        raise PrimetimeError(f"Spark: {last[0]}: all tables are as they were")


def main(told: Path) -> None:
    """Make the job's tables, and write the name of each to standard output when its turn comes."""
    from pyspark.sql import SparkSession  # only where a topology asks for it

    job = msgspec.json.decode(told.read_bytes(), type=Job, dec_hook=lambda kind, value: kind(value))
    settings = {
        "spark.driver.memory": f"{job.memory_mb}m",
        "spark.driver.host": "127.0.0.1",
        "spark.driver.extraJavaOptions": "-Djava.net.preferIPv4Stack=true",
        "spark.local.dir": job.spill,
        "spark.sql.warehouse.dir": job.spill,
        "spark.log.level": "ERROR",
        "spark.ui.enabled": "false",
        "spark.ui.showConsoleProgress": "false",
        "spark.sql.sources.partitionColumnTypeInference.enabled": "false",  # a show called 2026 is text
    }
    builder = SparkSession.builder.master(f"local[{job.threads}]").appName("primetime")
    for key, value in settings.items():
        builder = builder.config(key, str(value))
    session = builder.getOrCreate()
    session.read.parquet(str(job.parquet)).createOrReplaceTempView("events")
    session.read.parquet(str(job.friends)).createOrReplaceTempView("friends")
    for table, query in job.steps:
        print(table, flush=True)
        place = str(job.made / table)
        session.sql(query.replace("\\", "\\\\")).write.parquet(place)  # it takes \ in a text for an escape
        session.read.parquet(place).createOrReplaceTempView(table)
    session.stop()


if __name__ == "__main__":
    # End with the parent, and the JVM with this process. The unit's sandbox refuses setpriv, which could do so as well.
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
    try:
        main(Path(sys.argv[1]))
    except Exception as error:
        with suppress(BrokenPipeError):
            print(str(error).strip().partition("\n")[0], file=sys.stderr)
        sys.exit(1)
