"""Sends events through the demo's whole cluster and finds them in the store, with its own command line."""

import json
import re
import subprocess
import sys
import time
from pathlib import Path

from primetime.core.event import row_key, ulid
from primetime.core.paths import REPO
from primetime.data.storage.hbase import Hbase
from tests.checks.breaking import commanded, do
from tests.conftest import Demo
from tests.support.hosts.post_events import post
from tests.support.waiting import CLUSTER_S, wait_for

SHOW = "quiz-20261121"


def test_every_event_of_a_rehearsal_is_in_hbase(demo: Demo) -> None:
    certificate = demo.result["certificate"]
    assert (certificate["sent"], certificate["acked"], certificate["stored"], certificate["missing"]) == (
        100_000,
        100_000,
        100_000,
        0,
    )


def test_daemons_use_the_class_archive_and_the_compiled_library(demo: Demo) -> None:
    """Without them everything works too, only slowly."""

    def mapping(node: str, file: str) -> int:
        return int(demo.run("ssh", node, "--", f"grep -ls {file} /proc/[0-9]*/maps | wc -l").stdout)

    assert mapping("store-1", "all.jsa") == 6
    assert mapping("collector-1", "'/shipper-.*libloops.so'") > 0
    assert mapping("collector-1", "'/collector-[0-9a-f]*/primetime/core/native/libloops.so'") > 0


def test_the_readme_s_example_prints_events(demo: Demo) -> None:
    [words] = re.findall(r"`bin/primetime (events [^`]*)`", (REPO / "README.md").read_text())
    lines = demo.run(*words.split()).stdout.splitlines()
    assert {json.loads(line)["show"] for line in lines} == {words.split()[1]}


def test_a_posted_event_is_read_back_byte_for_byte(demo: Demo) -> None:
    event_id = ulid(time.time_ns() // 1_000_000, 7)
    event = b'{"id":"%s", "pos_ms":7200000,"show":"%s","user":"u1","type":"join","data":{"n":1.0e2}}' % (
        event_id.encode(),
        SHOW.encode(),
    )
    # a busy disk is a 503: the same bytes again
    wait_for(lambda: post(demo, b"[" + event + b"]") == 204, "its acknowledgement")
    wait_for(
        lambda: event.decode() in demo.run("events", SHOW, "--from", "120:00", "--to", "120:01").stdout.splitlines(),
        "the event in HBase",
        CLUSTER_S,
    )


def test_redis_counts_what_hbase_stores(demo: Demo) -> None:
    stored = demo.json("events", SHOW)["events"]
    client = demo.redis()
    wait_for(lambda: int(client.get(f"total:{SHOW}") or 0) == stored, f"{stored} events counted in Redis", CLUSTER_S)


def test_live_counts_and_positions_survive_a_restart_of_redis(demo: Demo) -> None:
    stored = demo.json("events", SHOW)["events"]

    def counts() -> dict[str, object]:
        client = demo.redis()
        return {key: client.get(key) for key in (f"total:{SHOW}", *client.keys("position:*"))}

    def stand_still() -> bool:
        """All is counted, and every position is behind a finished segment: what is open is sealed within seconds."""
        found = counts()
        total = int(str(found.pop(f"total:{SHOW}") or 0))
        return total == stored and all(str(position).endswith((":0", "counted")) for position in found.values())

    wait_for(stand_still, f"{stored} events counted in Redis, and no segment open", CLUSTER_S)
    before = counts()
    demo.ssh("redis-1", "systemctl", "restart", "primetime-redis")
    assert counts() == before
    assert len(before) > 1


def test_a_second_demo_changes_nothing(demo: Demo) -> None:
    assert demo.json("demo", "--updates", "1000")["changed"] == 0


def test_the_dry_run_of_a_converged_cluster_shows_no_changes(demo: Demo) -> None:
    assert "no changes" in demo.run("converge", "--dry").stdout


def test_the_dry_run_shows_what_the_next_converge_changes(demo: Demo) -> None:
    demo.ssh("redis-1", "sh", "-c", "echo '# edited by hand' >> /etc/primetime/redis/redis.conf")
    planned = demo.json("converge", "--dry")["changes"]
    done = demo.json("converge")["changes"]
    assert planned == done
    assert {change["node"] for change in done} == {"redis-1"}


def test_verify_names_the_service_that_was_stopped_and_exits_3(demo: Demo) -> None:
    demo.ssh("redis-1", "systemctl", "stop", "primetime-redis")
    try:
        done = demo.run("verify", "--json", check=False)
    finally:
        demo.ssh("redis-1", "systemctl", "start", "primetime-redis")
    result = json.loads(done.stdout.splitlines()[-1])
    assert done.returncode == 3
    assert result["failed"] == [{"node": "redis-1", "role": "redis", "promise": "primetime-redis is running"}]
    assert {"node": "redis-1", "role": "redis", "promise": "answers ping"} in result["following"]


def test_connections_of_phones_take_no_room_in_the_firewall_s_table(demo: Demo) -> None:
    def tracked() -> int:
        return int(demo.ssh("collector-1", "cat", "/proc/sys/net/netfilter/nf_conntrack_count"))

    before = tracked()
    demo.run("rehearse", "--updates", "1000", "--batch", "1", "--in", "1s", "--connections", "1000", "--plain")
    assert tracked() < before + 500


def test_verify_waits_for_a_service_that_opens_its_port_late(demo: Demo) -> None:
    late = commanded("primetime-redis-exporter", """s|=|=/bin/sh -c 'sleep 4; exec "$$@"' sh |""")
    try:
        do(late.how, demo, "redis-1")
        assert demo.json("verify", "--node", "redis-1", check=False)["failed"] == []
    finally:
        do(late.mend, demo, "redis-1")


def test_verify_names_a_port_that_listens_and_a_firewall_that_was_opened(demo: Demo) -> None:
    listener = "import socket, time; s = socket.create_server(('', 4444)); time.sleep(600)"
    demo.ssh("redis-1", "systemd-run", "-q", "--unit=stranger", "python3", "-c", listener)
    for node, rule in (("redis-1", "input tcp dport 4444 accept"), ("store-1", "output tcp dport 4444 accept")):
        demo.ssh(node, "nft", f"insert rule inet primetime {rule}")
    try:
        result = demo.json("verify", check=False)
    finally:
        demo.ssh("redis-1", "systemctl", "stop", "stranger")
        for node in ("redis-1", "store-1"):
            demo.ssh(node, "systemctl", "reload", "primetime-firewall")
    assert {(broken["node"], broken["promise"]) for broken in result["failed"]} == {
        ("redis-1", "nothing listens on undeclared ports"),
        ("redis-1", "the active firewall rules match the file"),
        ("store-1", "the active firewall rules match the file"),
        ("redis-1", "matches the declaration: Restore the firewall's rules in the kernel"),
        ("store-1", "matches the declaration: Restore the firewall's rules in the kernel"),
        ("redis-1", "ports open to other hosts match the declaration"),
        ("redis-1", "ports open to the control machine match the declaration"),
    }


def test_certificate_and_ledger_name_the_id_of_a_deleted_cell(demo: Demo, thrift: tuple[str, int]) -> None:
    run = demo.json("rehearse", "--updates", "1000", "--in", "1s")["run"]
    events = demo.run("events", SHOW).stdout.splitlines()
    victim = next(event for event in map(json.loads, events) if event["id"].startswith(run))
    key = row_key(victim["id"].encode(), SHOW.encode(), victim["pos_ms"])
    hbase = Hbase(*thrift)
    cells = hbase.get("events", key)
    qualifier = next(name for name in cells if name.startswith(victim["id"].encode()))
    hbase.delete("events", key, qualifier)
    try:
        done = demo.run("rehearse", "--json", "--check", run, check=False)
        certificate = json.loads(done.stdout.splitlines()[-1])
        assert (done.returncode, certificate["missing"], certificate["missing_ids"]) == (3, 1, [victim["id"]])
        ledger = demo.run("ledger", check=False)
        assert (ledger.returncode, f"missing: {victim['id']}" in ledger.stdout) == (3, True)
    finally:  # newer than the delete, or it would stay hidden
        hbase.put("events", {key: [(qualifier, cells[qualifier], time.time_ns() // 1_000_000 + 1000)]})
    assert demo.json("ledger")["problems"] == []


def test_ssh_returns_the_exit_code_of_its_command(demo: Demo) -> None:
    assert demo.run("ssh", "store-1", "--", "sh", "-c", "exit 7", check=False).returncode == 7


def test_status_shows_the_endpoints(demo: Demo) -> None:
    status = demo.json("status")
    assert status["endpoints"] == demo.result["endpoints"]
    assert status["certificate"]["missing"] == 0


def test_plain_pyinfra_converges_the_same_hosts_without_changes(demo: Demo, tmp_path: Path) -> None:
    inventory = tmp_path / "inventory.py"
    inventory.write_text(
        "from primetime.inventory import pyinfra_groups as _groups\n"
        f"globals().update(_groups({str(demo.topology)!r}))\n"
    )
    command = [str(Path(sys.executable).parent / "pyinfra"), "-y", "--json", str(inventory), "deploy.py"]
    done = subprocess.run(command, cwd=REPO, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr[-3000:]
    totals = json.loads(done.stdout)["results"]["totals"]
    assert (totals["success"], totals["error"]) == (0, 0)  # "success" counts operations that changed something
    assert totals["no_change"] > 0
