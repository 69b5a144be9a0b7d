"""A command that finds nothing says why, and keeps its released exit code."""

import os
import subprocess
import sys

import pytest

from tests.support.servers.process_cluster import process_cluster
from tests.support.waiting import CLUSTER_S, wait_for

pytestmark = pytest.mark.release
SHOW = "quiz-20261121"
UNKNOWN = f"show quiz is neither declared nor stored: choose from {SHOW}, other"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    keys = {"provider": "processes", "shows": [SHOW, "other"], "seeded": None, "brand": {"logo": "gone.png"}}
    with process_cluster(tmp_path_factory.mktemp("empty"), **keys) as cluster:
        cluster.run("up")
        cluster.run("rehearse", "--updates", "10", "--in", "1s")
        yield cluster


@pytest.mark.parametrize(
    ("line", "code", "answer"),
    [
        ("events quiz", 0, UNKNOWN),
        ("events other", 0, f"HBase has no events of other: it has events of {SHOW}"),
        (f"events {SHOW} --from 0:20 --to 0:10", 0, "--to is not after --from"),
        (f"events {SHOW} --from 900:00", 0, "no events in this range"),
        ("archive quiz --to FOLDER", 3, UNKNOWN),
        ("archive quiz --to kinesis:votes", 3, UNKNOWN),  # without events, it does not connect
        ("warehouse check quiz", 2, UNKNOWN),  # 2, because processes have no warehouse
        ("logs --since 2999-01-01T20:00", 0, "is in the future"),
        ("archive read logs --from FOLDER", 0, "has no archived logs: check --from, which means a folder of this"),
        ("show delete quiz", 0, UNKNOWN),
        ("show report quiz", 2, f"choose from {SHOW}, other"),
        ("show report quiz --until 2020-01-01T20:00", 3, UNKNOWN),
        ("ledger deadletters list nope", 0, "no dead letter matches nope"),
        ("ledger deadletters replay nope", 0, "no dead letter matches nope"),
        ("plan", 0, "gone.png cannot be read"),
    ],
)
def test_the_wrong_argument_is_named(cluster, tmp_path, line, code, answer):
    assert answer in cluster.run(*line.replace("FOLDER", str(tmp_path)).split(), code=code).stderr


def test_following_an_unknown_show_begins_with_a_warning(cluster, tmp_path):
    command = [sys.executable, "-m", "primetime", "events", "quiz", "--follow", "-t", cluster.file]
    environment, errors = os.environ | {"PRIMETIME_HOME": str(cluster.home)}, tmp_path / "errors"
    with errors.open("w") as file, subprocess.Popen(command, stderr=file, env=environment) as process:
        try:
            wait_for(lambda: UNKNOWN in errors.read_text(), "the warning", CLUSTER_S)
        finally:
            process.kill()


def test_a_show_with_events_gets_no_warning(cluster):
    assert cluster.run("events", SHOW).stderr == ""
    assert f"{SHOW}: 10 events in HBase, without repeats" in cluster.run("ledger", "--every-id").stdout
