"""The questions at the beginning of docs/data/warehouse.md have the answers in the document."""

import os
import re
import subprocess
from collections.abc import Iterator

import pytest

from primetime.core.paths import REPO
from primetime.shows.rehearsal.seeding.state_hash import Seeded
from primetime.topology import load
from tests.support.broadcasts import deliver
from tests.support.servers.postgres_server import PORT, PostgresServer

PAGE = (REPO / "docs" / "data/warehouse.md").read_text()
QUESTIONS = re.findall(r"\*\*(.+?)\*\*\n\n```sql\n(.+?)```\n\n```text\n(.*?)```", PAGE, re.DOTALL)


@pytest.fixture(scope="module")
def server() -> Iterator[PostgresServer]:
    server = PostgresServer()
    [events] = Seeded.of(["quiz-20261114"], 1, load("demo").suggestions).events.values()
    deliver(server, [event.decode() for event in events])
    yield server
    server.remove()


@pytest.mark.parametrize(("question", "sql", "answer"), QUESTIONS, ids=[question for question, *_ in QUESTIONS])
def test_a_question_has_its_answer(server: PostgresServer, question: str, sql: str, answer: str) -> None:
    where = ["-h", str(server.folder), "-p", str(PORT), "-U", "reader", "warehouse"]
    psql = ["psql", "-X", "-P", "footer=off", *where]
    environment = {**os.environ, "PGPASSWORD": server.password}
    done = subprocess.run(psql, input=sql, capture_output=True, text=True, env=environment)
    assert done.stderr == ""
    assert [line.rstrip() for line in done.stdout.splitlines() if line] == answer.splitlines()


def test_there_are_five() -> None:
    assert len(QUESTIONS) == 5
