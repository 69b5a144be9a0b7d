"""Commands give the same answer on the control machine, as a job, and after that job was killed."""

import json
import os
import signal
import socket
from collections import Counter
from contextlib import closing, redirect_stderr, redirect_stdout, suppress
from io import StringIO
from pathlib import Path
from threading import current_thread
from types import SimpleNamespace

import pytest
import redis

from primetime import cli
from primetime.core import http_client
from primetime.core.terminal.console import Console
from primetime.data.storage.hbase import rpc
from primetime.data.storage.hbase.thrift_gateway import Gateway
from primetime.data.storage.spool.directory import Spool
from primetime.data.storage.tables import forgotten
from primetime.drivers.processes.node import SPOOL
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.live import live
from primetime.jobs.channel import Channel
from primetime.jobs.follower import Follower
from primetime.shows.erasure import leftovers, retention
from primetime.shows.ready import services
from primetime.topology import load
from primetime.topology.secrets import earlier
from primetime.workflows.data import forget
from tests.support.aws.bucket_server import HOME, NAME, bucket_server
from tests.support.polls import ballot
from tests.support.servers.process_cluster import process_cluster
from tests.support.shipping import SHOW
from tests.support.waiting import CLUSTER_S, wait_for

pytestmark = pytest.mark.release

VOTERS = 3000
WAYS = HERE, THERE, KILLED = "here", "there", "killed"
STORE = ["zookeeper", "hdfs/namenode", "hdfs/datanode", "hbase/master", "hbase/regionserver", "hbase/thrift"]
GROUPS = {  # as processes, the second master runs only jobs
    "collector": {"roles": ["collector", "shipper", "redis"], "count": 1, "memory_mb": 640},
    "store": {"roles": STORE, "count": 1, "memory_mb": 2816},
    "master": {"roles": ["hbase/master"], "count": 1, "memory_mb": 1024},
}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    keys = {"provider": "processes", "groups": GROUPS, "polls": {way: ["a", "b"] for way in WAYS}, "suggestions": None}
    with (
        bucket_server() as bucket,
        process_cluster(tmp_path_factory.mktemp("jobs"), **keys, settings=settings_for(THERE)) as cluster,
        pytest.MonkeyPatch.context() as patch,
    ):
        cluster.declare(backup={"to": f"s3://{NAME}/nightly", "every": "1d", "endpoint": bucket.url, "region": HOME})
        cluster.run("up")
        cluster.bucket = bucket
        patch.setenv("PRIMETIME_HOME", str(cluster.home))
        earlier.replace(topology := load(str(cluster.file)), {"backup_aws_keys": "cluster:password"})
        run(cluster, THERE, "backup", "key")
        for poll in WAYS:
            run(cluster, THERE, "poll", "open", SHOW, poll)
        connection = http_client.Connection(*live(topology).endpoint("collector", "http"))
        for first in range(0, VOTERS, 30):
            votes = (ballot(f"u-{n}", "aabx"[n % 4], poll=poll) for n in range(first, first + 30) for poll in WAYS)
            connection.request("POST", "/events", b"[%b]" % b",".join(votes))
            with connection.getresponse() as response:
                assert response.status == 204
        options = "--timeout", "5m", "--as-counted"  # the invalid votes could decide
        cluster.results = {}
        for way in WAYS:  # one job begins in the grace period, and so follows its poll
            run(cluster, THERE, "poll", "close", SHOW, way, "--grace", "15s" if way == THERE else "0")
            cluster.results[way] = run(cluster, way, "poll", "result", SHOW, way, *options)
        yield cluster


def settings_for(way):
    return {"hdfs_replication": 1, "hbase_jobs_run_on": "controller" if way == HERE else "hosts"}


def run(cluster, way, *words, code=0):
    """Returns the command's JSON as `data`, its `text`, and the bytes that it has `received`."""
    cluster.declare(settings=settings_for(way))
    result = SimpleNamespace(data={}, received=0)

    def counting(read):
        def counted(*arguments):
            chunk = read(*arguments)
            if "process_request_thread" not in current_thread().name:  # the bucket's server runs in this process too
                result.received += chunk if isinstance(chunk, int) else len(chunk)
            return chunk

        return counted

    def uncounted_rewrite(servers, rewrite=leftovers.rewrite_append_only_files):
        """It asks Redis for its state until it is done, so its bytes depend on the machine's speed."""
        before = result.received
        rewrite(servers)
        result.received = before

    def kill_at_survey(follower, call, run_call=Follower._run_call):
        for process in Path("/proc").glob("[0-9]*") if call.function.endswith("survey") else ():
            with suppress(OSError):
                is_in_node = (process / "cwd").readlink().parent == cluster.node("store-1").folder
                if is_in_node and (process / "cmdline").read_text().split("\0")[3:4] == ["primetime.jobs.host_process"]:
                    os.kill(int(process.name), signal.SIGKILL)
        return run_call(follower, call)

    with pytest.MonkeyPatch.context() as patch, redirect_stdout(output := StringIO()), redirect_stderr(output):
        patch.setenv("PRIMETIME_HOME", str(cluster.home))
        for owner, name in ((socket.socket, "recv"), (socket.socket, "recv_into"), (Channel, "_read_exactly")):
            patch.setattr(owner, name, counting(getattr(owner, name)))
        patch.setattr(leftovers, "rewrite_append_only_files", uncounted_rewrite)
        if way == KILLED:
            patch.setattr(Follower, "_run_call", kill_at_survey)
        console = Console()
        console.result = lambda data: result.data.update(json.loads(json.dumps(data, default=str)))
        assert cli._run([*map(str, words), "-t", str(cluster.file)], console) == code, output.getvalue()
    result.text = output.getvalue()
    assert "travels through this machine" not in result.text, result.text
    assert ("the job on store-1 was lost" in result.text) == (way == KILLED), result.text
    return result


def common_answer(results, *may_differ):
    first, *others = ({key: each.data[key] for key in each.data.keys() - set(may_differ)} for each in results)
    assert others == [first] * len(others)
    return first


def test_a_final_result_is_equal_and_its_votes_stay_in_the_cluster(cluster):
    here, on_host, killed = results = cluster.results.values()
    answer = common_answer(results, "poll", "opened_ms", "closed_ms", "recorded_ms", "ballots_sha256")
    assert (answer["votes"], answer["invalid"]) == ({"a": VOTERS // 2, "b": VOTERS // 4}, VOTERS // 4)
    assert max(on_host.received, killed.received) < 50_000 < 20 * VOTERS < here.received  # compressed copies


def test_a_report_is_equal_and_its_keys_stay_in_the_cluster(cluster):
    here, on_host, killed = results = [run(cluster, way, "show", "report", SHOW) for way in WAYS]
    assert str(3 * VOTERS) in str(common_answer(results, "until"))
    assert max(on_host.received, killed.received) < 50_000 < 100 * VOTERS < here.received


def test_the_ledger_is_equal_also_with_a_rehearsal_that_only_this_machine_knows(cluster):
    cluster.run("rehearse", "--show", "quiz-20261114", "--updates", 100, "--in", "1s")
    spool = cluster.node("collector-1").folder / SPOOL
    wait_for(lambda: not Spool(spool).scan(), "the last segment is sealed and removed", CLUSTER_S)
    checks = [run(cluster, way, "ledger", "--every-id") for way in WAYS]
    assert [each["stored"] for each in common_answer(checks)["runs"]] == [100]
    for words in (("reconcile",), ("accept",)):
        common_answer([run(cluster, way, "ledger", *words) for way in (HERE, THERE)])


def test_show_ready_checks_the_ledger_without_reading_it_here(cluster, monkeypatch):
    def check_ledger(way):
        cluster.declare(settings=settings_for(way))
        return services.check_ledger(live(load(str(cluster.file))), print)

    monkeypatch.setenv("PRIMETIME_HOME", str(cluster.home))
    here = check_ledger(HERE)
    monkeypatch.delattr(services, "hbase_of")
    assert check_ledger(THERE) == here


def test_the_votes_so_far_are_equal(cluster):
    run(cluster, THERE, "poll", "open", "quiz-20261114", HERE)
    common_answer([run(cluster, way, "poll", "result", "quiz-20261114", HERE, code=3) for way in (HERE, THERE)])
    run(cluster, THERE, "poll", "close", "quiz-20261114", HERE)  # a later test restores the tables


def test_few_requests_precede_the_answer_of_a_closing_and_of_a_result(cluster, monkeypatch):
    requests, before_answer = Counter(), []

    def count(owner, name, kind):
        send = getattr(owner, name)
        monkeypatch.setattr(owner, name, lambda *given, **named: requests.update([kind]) or send(*given, **named))

    run(cluster, THERE, "poll", "open", "quiz-20261114", THERE)
    count(Gateway, "_exchange", "gateway")
    count(rpc.Connection, "send", "RegionServer")
    count(redis.Connection, "send_packed_command", "Redis")
    count(Follower, "_run_call", "job")
    for printer in ("_print_order", "_print_result"):
        monkeypatch.setattr(f"primetime.cli.poll_actions.{printer}", lambda *_: before_answer.append(dict(requests)))
    for action in ("close", "result"):
        requests.clear()
        run(cluster, THERE, "poll", action, "quiz-20261114", THERE)
    assert before_answer == [{"gateway": 5, "Redis": 3}, {"gateway": 2, "Redis": 2, "job": 5}]


def test_a_stored_show_is_found_among_names_without_events(cluster):
    with closing(hbase_of(live(load(str(cluster.file))))) as hbase:
        assert retention.find_stored(hbase, ["a", SHOW[:-1], SHOW, f"{SHOW}0", "z"]) == {SHOW}
    assert SHOW in run(cluster, THERE, "poll", "list").data["shows"]


def test_an_erasure_is_equal(cluster, monkeypatch):
    monkeypatch.setattr(forget, "pause", lambda _: None)  # no new event comes
    monkeypatch.setenv("PRIMETIME_HOME", str(cluster.home))
    with closing(hbase_of(inventory := live(load(str(cluster.file))))) as hbase:
        forgotten.add(hbase, inventory.topology.name, "u-0", "u-1", "u-2")  # so that only one run waits for the shipper
    results = [run(cluster, way, "forget", f"u-{number}", "--yes") for number, way in enumerate(WAYS)]
    assert common_answer(results, "user", "users")["events"] == {SHOW: 3}
    assert max(each.received for each in results[1:]) < 50_000
    assert run(cluster, THERE, "forget", "u-0", "u-1", "u-2", "u-3", "--dry-run").data["events"] == {SHOW: 3}


def test_the_hosts_use_the_bucket_with_their_own_key_and_a_folder_stays_local(cluster, monkeypatch, tmp_path):
    taken = run(cluster, THERE, "backup")
    assert run(cluster, THERE, "backup", "--to", tmp_path).data["events"] == taken.data["events"] > VOTERS
    for words in (("backup", "check"), ("restore",)):
        here, on_host = results = [run(cluster, way, *words) for way in (HERE, THERE)]
        common_answer(results)
        assert on_host.received < here.received
    for name, text in (("ENDPOINT_URL", cluster.bucket.url), ("ACCESS_KEY_ID", "own"), ("SECRET_ACCESS_KEY", "own")):
        monkeypatch.setenv(f"AWS_{name}", text)
    on_host, here = (run(cluster, way, "archive", SHOW, "--to", f"s3://{NAME}/shows") for way in (THERE, HERE))
    assert on_host.data["changed"] == here.data["files"] > here.data["changed"] == 0


def test_the_keys_of_a_deleted_show_stay_in_the_cluster(cluster):
    cluster.declare(shows=["quiz-20261114"], seeded=None)
    cluster.run("up")
    here, on_host = results = [run(cluster, way, "show", "delete", SHOW) for way in (HERE, THERE)]
    deletion = run(cluster, THERE, "show", "delete", SHOW, "--yes")
    assert deletion.data["events"] == common_answer(results)["events"] > VOTERS
    assert max(on_host.received, deletion.received) < 50_000 < 100 * VOTERS < here.received
    assert run(cluster, HERE, "show", "delete", SHOW).data["events"] == 0
