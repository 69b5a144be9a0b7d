"""`warehouse export` puts the show's own file into S3 and into HDFS, where its readers expect it."""

import argparse
import subprocess
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import boto3
import msgspec
import pytest

from primetime.agents.audience import parquet
from primetime.agents.audience.settle import settle
from primetime.cli import warehouse_files
from primetime.core.terminal.console import Console
from primetime.data.archive.hadoop import Hadoop
from roles.hdfs.settings import HdfsDatanode
from tests.support.aws.moto_server import REGION, Moto
from tests.support.broadcasts import config, deliver, votes
from tests.support.hbase.hdfs_machine import DATANODE, RPC, SHELL
from tests.support.hbase.namenodes import Machine
from tests.support.servers.postgres_server import PostgresServer

SHOW = "quiz-1"
NAME = f"show_id={SHOW}/events.parquet"


@pytest.fixture
def settled(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[bytes]:
    """The file of a show. Its host's program runs here, without ssh."""
    server = PostgresServer()
    deliver(server, votes(anna="12", ben="1"))
    declared = config(server, tmp_path / "shows")
    settle(declared, [SHOW])
    server.remove()
    config_file = tmp_path / "audience.json"
    config_file.write_bytes(msgspec.json.encode(declared, enc_hook=str))
    program = [sys.executable, "-m", "primetime.agents.audience"]
    monkeypatch.setattr(
        "primetime.workflows.data.warehouse_files.audience_command",
        lambda _, *words: [*program, *words, "--config", str(config_file)],
    )
    yield parquet.file_of(tmp_path / "shows", SHOW).read_bytes()


def export(to: str) -> None:
    no_inventory: Any = None  # the program is here
    arguments = argparse.Namespace(show=SHOW, to=to, csv=False, exact=False, region=REGION)
    assert warehouse_files.export(no_inventory, arguments, Console())["file"] == NAME


def test_a_bucket_has_it(settled: bytes, moto: Moto) -> None:
    client = boto3.client("s3", region_name=REGION, endpoint_url=moto.url)
    client.create_bucket(Bucket="evenings", CreateBucketConfiguration={"LocationConstraint": REGION})
    for _ in range(2):  # the second time in its place
        export("s3://evenings/history")
    assert client.get_object(Bucket="evenings", Key=f"history/{NAME}")["Body"].read() == settled


@pytest.mark.release  # a NameNode and a DataNode start
def test_hdfs_has_it(settled: bytes, machine: Machine, monkeypatch: pytest.MonkeyPatch) -> None:
    machine.start(DATANODE, HdfsDatanode().data_port)

    def shell(words: Sequence[str], content: bytes) -> subprocess.CompletedProcess[bytes]:
        here = ("-D", "dfs.replication=1", "-D", "dfs.client.use.datanode.hostname=true")
        command = machine.java(SHELL, *here, "-fs", f"hdfs://{machine.address}:{RPC}", *words)
        return subprocess.run(command, input=content, capture_output=True)

    monkeypatch.setattr("primetime.workflows.data.warehouse_files.hadoop_of", lambda _: shell)
    for _ in range(2):
        export("hdfs:///history")
    assert Hadoop("/history", shell).read(NAME) == settled
