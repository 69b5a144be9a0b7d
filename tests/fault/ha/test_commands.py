"""The commands that need real hosts, with stopped services and after `secret rotate`.

tests/wire/cli/test_failover.py has the other commands that use HBase or Redis.
"""

import pytest

from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

DRILL = """Feature: A small burst
  Scenario: a question is asked
    Given a burst of 1,000 events in 1 s
    Then no acknowledged event is missing
    And live counts resume within 120 s
"""


def test_commands_work_without_the_first_gateway_and_redis_and_before_new_secrets_are_applied(ha, tmp_path):
    wait_for(ha.is_ready, "a whole store before the fault", 600)
    (drill := tmp_path / "small.feature").write_text(DRILL)
    ha.ssh("store-1", "systemctl stop primetime-hbase-thrift")
    ha.ssh("redis-1", "systemctl stop primetime-redis primetime-redis-sentinel")
    try:
        ha.demo.run("secret", "rotate", "--all")
        assert ha.demo.json("rehearse", "--updates", "1000", "--in", "1s")["stored"] == 1000
        ha.demo.run("drill", str(drill))
        ha.demo.run("snapshot", "take")
        ready = ha.demo.json("show", "ready", ha.topology.shows[0], "--output", f"{tmp_path}/ready.html", check=False)
        passed = {line["check"] for line in ready["checks"] if line["state"] == "passed"}
        assert not ready["go"] and {"burst", "ledger", "counts"} <= passed, ready
    finally:
        ha.demo.run("converge")
    wait_for(lambda: ha.demo.run("ledger", "reconcile", check=False).returncode == 0, "counts as in HBase", 300)
