"""Archives a stored show in the cluster's own HDFS, beside the store."""

import json
from typing import Any

import pytest

from primetime.core.waiting import wait_for
from primetime.data.storage.receipts import unwrap
from tests.conftest import Demo
from tests.support.waiting import CLUSTER_S

pytestmark = pytest.mark.release

SHOW, PLACE = "quiz-20261121", "hdfs:///archives/test"  # the one that `demo` has rehearsed


def test_a_show_read_from_hdfs_equals_the_stored_one(demo: Demo) -> None:
    def archived() -> dict[str, Any] | None:
        done = demo.run("archive", SHOW, "--to", PLACE, "--json", check=False)
        return json.loads(done.stdout.splitlines()[-1]) if done.returncode == 0 else None  # 3: a segment is open

    assert wait_for(archived, CLUSTER_S, every_s=5)
    stored = demo.run("events", SHOW).stdout
    assert stored
    lines = demo.run("archive", "read", SHOW, "--from", PLACE).stdout.encode().splitlines()
    assert list(dict.fromkeys(map(unwrap, lines))) == stored.encode().splitlines()
    again = demo.json("archive", SHOW, "--to", PLACE)
    assert (again["events"], again["changed"]) == (stored.count("\n"), 0)
