"""Computes the tables over all events with Spark, if the topology selects it: the same SQL on the same files.

Spark runs in its own process and writes each table as Parquet. DuckDB continues from there: the remaining steps have
one row per viewer, and custom queries use DuckDB's SQL with either engine.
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

from primetime.agents.audience.parquet import COLUMNS
from primetime.agents.audience.rollups import counted_events, literal
from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.data.storage.warehouse.audiences import Config

if TYPE_CHECKING:
    from duckdb import DuckDBPyConnection

PR_SET_PDEATHSIG = 1  # linux/prctl.h
MIN_HEAP_MB = 512  # Spark refuses to start with a heap below 450 MiB


@dataclass(frozen=True)
class Job:
    """The input of the Spark process, passed as JSON."""

    parquet: Path  # the shows' files
    friends: Path  # the friends table, as Parquet
    output: Path  # a directory with one subdirectory per table
    spill: Path
    threads: int
    memory_mb: int
    unverified: bool  # whether unverified events count
    steps: list[tuple[str, str]]  # (table, query), in order


def text_at(keys: Sequence[str]) -> str:
    """Return Spark's expression for the text at a path in `data`, equivalent to `->` and `->>`."""
    expression = "data"
    for name in keys:
        expression = f"from_json({expression}, 'map<string,string>')[{literal(name)}]"
    return expression


def compute(
    config: Config, steps: Iterable[tuple[str, str]], duck: DuckDBPyConnection, work: Path, progress: Progress
) -> None:
    """Compute the tables in Spark, and expose them as DuckDB views. Raises PrimetimeError with Spark's reason."""
    job = Job(
        parquet=config.parquet,
        friends=work / "friends.parquet",
        output=work / "made",
        spill=work / "spill",
        threads=config.threads,
        memory_mb=max(config.memory_mb, MIN_HEAP_MB),
        unverified=config.unverified,
        steps=list(steps),
    )
    duck.execute(f"COPY friends TO {literal(str(job.friends))} (FORMAT parquet)")
    job_file = work / "job.json"
    log = work / "spark.log"
    job_file.write_bytes(msgspec.json.encode(job, enc_hook=str))
    _run(config, job_file, log, progress)
    for table, _ in job.steps:
        files = literal(str(job.output / table / "*.parquet"))
        duck.execute(f"CREATE VIEW {table} AS SELECT * FROM read_parquet({files})")


def _run(config: Config, job_file: Path, log: Path, progress: Progress) -> None:
    paths = [os.environ.get("PYTHONPATH"), str(config.spark)]
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(filter(None, paths)), "SPARK_LOCAL_IP": "127.0.0.1"}
    command = [sys.executable, "-m", __name__, str(job_file)]
    with (
        log.open("wb") as errors,
        subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, stderr=errors, text=True) as process,
    ):
        assert process.stdout
        try:
            for table in process.stdout:
                progress(f"computing {table.strip()}")
        except BaseException:
            process.kill()
            process.stdout.read()  # wait for the JVM to exit: it writes to a directory that is about to be removed
            raise
    if process.returncode:
        log_lines = log.read_text(errors="replace").strip().splitlines()
        reason = log_lines[-1] if log_lines else f"it ended with {process.returncode}"
        raise PrimetimeError(f"Spark: {reason}: all tables are as they were")


def main(job_file: Path) -> None:
    """Compute the job's tables, and print the name of each when it starts."""
    from pyspark.sql import SparkSession  # installed only if the topology selects Spark

    job = msgspec.json.decode(job_file.read_bytes(), type=Job, dec_hook=lambda kind, value: kind(value))
    settings = {
        "spark.driver.memory": f"{job.memory_mb}m",
        "spark.driver.host": "127.0.0.1",
        # Parquet's codecs are unpacked into this folder, and a server's /tmp may have noexec.
        "spark.driver.extraJavaOptions": f'-Djava.net.preferIPv4Stack=true "-Djava.io.tmpdir={job_file.parent}"',
        "spark.local.dir": job.spill,
        "spark.sql.warehouse.dir": job.spill,
        "spark.log.level": "ERROR",
        "spark.ui.enabled": "false",
        "spark.ui.showConsoleProgress": "false",
        "spark.sql.sources.partitionColumnTypeInference.enabled": "false",  # a show named 2026 must stay a string
    }
    builder = SparkSession.builder.master(f"local[{job.threads}]").appName("primetime")
    for key, value in settings.items():
        builder = builder.config(key, str(value))
    session = builder.getOrCreate()
    # Spark would take the columns of any one file, and older files have fewer.
    schema = ", ".join(f"{column} {type_.replace('VARCHAR', 'STRING')}" for column, type_ in COLUMNS.items())
    session.read.schema(schema).parquet(str(job.parquet)).createOrReplaceTempView("all_events")
    session.sql(counted_events(job.unverified)).createOrReplaceTempView("events")
    session.read.parquet(str(job.friends)).createOrReplaceTempView("friends")
    for table, query in job.steps:
        print(table, flush=True)
        output = str(job.output / table)
        session.sql(query.replace("\\", "\\\\")).write.parquet(output)  # Spark reads \ in a literal as an escape
        session.read.parquet(output).createOrReplaceTempView(table)
    session.stop()


if __name__ == "__main__":
    # Die with the parent; the JVM then exits with this process. The unit's sandbox does not allow setpriv.
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
    try:
        main(Path(sys.argv[1]))
    except Exception as error:
        with suppress(BrokenPipeError):
            print(str(error).strip().partition("\n")[0], file=sys.stderr)
        sys.exit(1)
