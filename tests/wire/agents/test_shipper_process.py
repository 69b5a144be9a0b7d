"""The shipper as a process between a spool, a Redis and a gateway: it survives faults and reports them."""

import os
import signal
import subprocess
import sys
import time
from contextlib import closing
from pathlib import Path

import pytest
import redis
import requests

from bench.ports import free_port
from primetime.core.parsing import metrics_text
from primetime.shows.flow import poll_gains
from primetime.shows.ledger.segment_status import reconcile_segments
from primetime.shows.ledger.spool_survey import SurveyedSpool
from tests.support.servers.collector_server import kill_group
from tests.support.shipper.process import TIMEOUT_S, Shipper, fill, lanes_of
from tests.support.shipping import SPOOL, Writer, event
from tests.support.waiting import wait_for


def test_a_spool_is_drained_into_both_stores(shipper: Shipper) -> None:
    written = fill(shipper.spool, 5)
    shipper.gateway.start()
    shipper.start_redis()
    assert shipper.start("--drain").wait(TIMEOUT_S) == 0
    assert (shipper.segments(), shipper.gateway.events(), shipper.counted()) == ([], written, len(written))


def test_without_a_redis_everything_goes_to_hbase(shipper: Shipper) -> None:
    written = fill(shipper.spool, 2)
    shipper.gateway.start()
    assert shipper.start("--drain", redis=None).wait(TIMEOUT_S) == 0
    assert (shipper.gateway.events(), shipper.status()["sinks"]["redis"]) == (written, {"disabled": True})


def test_a_dead_hbase_delays_only_itself(shipper: Shipper) -> None:
    (shipper.run / "forgotten.json").rename(shipper.spool / "forgotten.json")  # as after a restart of the host
    written = fill(shipper.spool, 3)
    before = shipper.segments()
    shipper.start_redis()
    shipper.start()
    wait_for(lambda: shipper.counted() == len(written))
    sinks = wait_for(
        lambda: (shipper.status().get("sinks") or {}).get("hbase", {}).get("last_error") and shipper.status()
    )
    assert (shipper.segments(), "cannot connect" in sinks["sinks"]["hbase"]["last_error"]) == (before, True)
    shipper.gateway.start()
    wait_for(lambda: shipper.segments() == [])
    assert (shipper.gateway.events(), shipper.counted()) == (written, len(written))


def test_a_dead_redis_delays_only_itself(shipper: Shipper) -> None:
    written = fill(shipper.spool, 3)
    before = shipper.segments()
    shipper.gateway.start()
    shipper.start()
    wait_for(lambda: shipper.gateway.states() == ["done"] * 6)
    assert (shipper.segments(), shipper.gateway.events()) == (before, written)
    shipper.start_redis()
    wait_for(lambda: shipper.segments() == [])
    assert shipper.counted() == len(written)


def test_an_unavailable_redis_does_not_fill_the_spool(shipper: Shipper) -> None:
    fill(shipper.spool, 2)
    shipper.gateway.start()
    shipper.start(redis={"grace_s": 0.5})
    wait_for(lambda: shipper.segments() == [])
    shipper.start_redis()
    writer = Writer(shipper.spool, 3).write(event(1000))
    assert shipper.redis
    client = shipper.redis.client()
    assert wait_for(lambda: client.hgetall(f"gap:{SPOOL}-w00")) == {"1:0": "3:0"}
    writer.die()


def test_killed_again_and_again_it_ships_each_event_once(shipper: Shipper) -> None:
    written = fill(shipper.spool, 40)
    shipper.gateway.start()
    shipper.start_redis()
    for share in range(1, 6):
        process = shipper.start()
        wait_for(lambda: len(shipper.gateway.events()) > len(written) * share // 8)  # noqa: B023
        kill_group(process)
    assert shipper.start("--drain").wait(TIMEOUT_S) == 0
    assert (shipper.gateway.events(), shipper.counted()) == (written, len(written))
    ledger = shipper.gateway.hbase.ledger
    stored = [int(ledger(name.decode())["stored"]) for name in shipper.gateway.hbase.tables["ledger"]]
    assert stored == [50] * 80


def test_an_event_is_shipped_while_its_segment_is_open(shipper: Shipper) -> None:
    shipper.gateway.start()
    shipper.start_redis()
    shipper.start()
    writer = Writer(shipper.spool, reserve=1 << 20)
    for number in range(3):
        writer.write(event(number))
        wait_for(lambda: len(shipper.gateway.events()) == number + 1 == shipper.counted())  # noqa: B023
    assert shipper.segments() == [writer.path.name]
    writer.die()


def test_a_dead_writer_s_segment_is_shipped_to_redis_without_hbase(shipper: Shipper) -> None:
    shipper.start_redis()
    shipper.start()
    Writer(shipper.spool, 1).write(event(1)).append(b"P1 2 100").die()
    Writer(shipper.spool, 2).write(event(2)).seal()
    wait_for(lambda: shipper.counted() == 2)


def test_a_sidecar_that_cannot_be_written_stops_nothing_else(shipper: Shipper) -> None:
    shipper.gateway.start()
    shipper.start_redis()
    process = shipper.start()
    wait_for(shipper.status)
    blocked = Writer(shipper.spool, 1, worker=1).write(event(1)).die()
    obstacle = shipper.spool / f"{blocked.stem}.closed.tmp"
    obstacle.mkdir()
    written = sorted([*fill(shipper.spool, 1, workers=1), event(1)])
    wait_for(lambda: shipper.gateway.events() == sorted(set(written)) and len(shipper.segments()) == 1)
    assert "Is a directory" in wait_for(lambda: shipper.status()["trouble"])
    obstacle.rmdir()
    wait_for(lambda: shipper.segments() == [])
    process.terminate()
    assert process.stdout
    assert process.stdout.read().count("Is a directory") == 1


def test_it_stops_at_sigterm_without_hbase_and_redis(shipper: Shipper) -> None:
    fill(shipper.spool, 1)
    process = shipper.start()
    wait_for(lambda: (shipper.status().get("sinks") or {}).get("redis", {}).get("last_error"))
    process.terminate()
    assert process.wait(TIMEOUT_S) == 0
    with pytest.raises(ProcessLookupError):
        os.killpg(process.pid, 0)


def alive(pid: int) -> bool:
    """Whether it runs; one that nobody has reaped does not."""
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except FileNotFoundError:
        return False


def test_a_killed_lane_is_started_again(shipper: Shipper) -> None:
    shipper.gateway.start()
    shipper.start_redis()
    process = shipper.start()
    for lane in wait_for(lambda: len(lanes_of(process)) == 3 and lanes_of(process)):
        os.kill(lane, signal.SIGKILL)
    written = fill(shipper.spool, 2)
    wait_for(lambda: shipper.segments() == [])
    assert (shipper.gateway.events(), shipper.counted()) == (written, len(written))
    wait_for(lambda: shipper.status()["restarts"] == 3)


def test_lanes_do_not_outlive_their_supervisor(shipper: Shipper) -> None:
    process = shipper.start()
    lanes = wait_for(lambda: len(lanes_of(process)) == 3 and lanes_of(process))
    process.kill()
    process.wait()
    wait_for(lambda: not any(alive(lane) for lane in lanes))


def test_an_incomplete_drain_reports_what_is_left(shipper: Shipper) -> None:
    Writer(shipper.spool).write(event(1)).append(b"nonsense\n").seal()
    shipper.gateway.start()
    shipper.start_redis()
    process = shipper.start("--drain")
    assert process.wait(TIMEOUT_S) == 3
    assert process.stdout
    assert "cannot be shipped: corrupt at byte" in process.stdout.read()


def test_a_spool_has_one_shipper(shipper: Shipper) -> None:
    shipper.start()
    wait_for(shipper.status)
    second = shipper.start()
    assert second.wait(TIMEOUT_S) == 1
    assert second.stdout
    assert "another shipper is at work here" in second.stdout.read()


def test_an_earlier_page_of_metrics_is_far_enough_behind_for_a_rate(shipper: Shipper) -> None:
    def read_page(path):
        answer = requests.get(f"http://127.0.0.1:{shipper.metrics_port}{path}", timeout=TIMEOUT_S)
        return metrics_text.read(answer.text) if answer.ok else {}

    shipper.metrics_port = free_port()
    shipper.start()
    wait_for(lambda: (shipper.run / "earlier.json").exists())
    assert poll_gains.are_apart((read_page("/metrics?earlier"), read_page("/metrics")))


def test_the_status_has_the_lag_of_each_sink(shipper: Shipper) -> None:
    fill(shipper.spool, 2)
    size = sum(path.stat().st_size for path in shipper.spool.glob("*.sealed"))
    shipper.start_redis()
    shipper.start()
    wait_for(lambda: shipper.counted() == 200)
    hbase = wait_for(lambda: shipper.status().get("sinks", {}).get("hbase", {}).get("lag_bytes") and shipper.status())
    assert hbase["sinks"]["hbase"]["lag_bytes"] == size
    assert 180 < hbase["sinks"]["hbase"]["lag_events"] < 260
    assert hbase["sinks"]["hbase"]["lag_seconds"] > 86_400  # since these events' receive time, in 2023
    redis = wait_for(lambda: shipper.status()["sinks"]["redis"]["lag_bytes"] == 0 and shipper.status())
    assert (redis["sinks"]["redis"]["lag_events"], redis["sinks"]["redis"]["lag_seconds"]) == (0, 0)
    assert time.time() - redis["at_ms"] / 1000 < TIMEOUT_S


def test_a_failure_and_its_end_are_logged_once(shipper: Shipper) -> None:
    fill(shipper.spool, 1)
    shipper.start_redis()
    process = shipper.start(hbase={"lanes": 1})
    wait_for(lambda: (shipper.status().get("sinks") or {}).get("hbase", {}).get("retries", 0) >= 5)
    shipper.gateway.start()
    wait_for(lambda: shipper.segments() == [])
    process.terminate()
    assert process.stdout
    output = process.stdout.read()
    assert (output.count("retrying until it works"), output.count("recovered after")) == (1, 1)


@pytest.mark.parametrize(
    ("text", "sentence"),
    [
        (None, "converge this host, or pass --config"),
        ("spool = ", "not TOML"),
        ("spool = '/nowhere'", "missing or unknown: converge this host again"),
    ],
)
def test_a_wrong_configuration_is_a_clear_error(shipper: Shipper, text: str | None, sentence: str) -> None:
    if text is not None:
        shipper.config.write_text(text)
    command = [sys.executable, "-m", "primetime.agents.shipper", "--config", str(shipper.config)]
    done = subprocess.run(command, capture_output=True, text=True)
    assert done.returncode == 1
    assert sentence in done.stderr
    assert "Traceback" not in done.stderr


def test_a_new_password_is_taken_without_a_restart_and_nothing_is_lost(shipper: Shipper) -> None:
    fill(shipper.spool, 1, workers=1)
    shipper.gateway.start()
    shipper.start_redis()
    shipper.start()
    wait_for(lambda: shipper.counted() == 50)
    assert shipper.redis
    old = shipper.redis.password.read_text()
    shipper.redis.set_password("another one")
    shipper.redis.password.write_text(old)  # Redis knows the new one before the shipper's file has it
    with closing(shipper.redis.client()) as client:
        client.acl_load()  # and Redis hangs up on whoever said so
    with closing(shipper.redis.client()) as client:
        client.client_kill_filter(user="shipper")
    Writer(shipper.spool, 2).write(*(event(number) for number in range(50, 100))).seal()
    wait_for(lambda: "refuses the password" in (shipper.status()["sinks"]["redis"]["last_error"] or ""))
    assert shipper.counted() == 50
    shipper.redis.set_password("another one")
    wait_for(lambda: shipper.counted() == 100)
    assert shipper.status()["restarts"] == 0


def test_the_shipper_s_user_can_do_nothing_but_ship(shipper: Shipper) -> None:
    shipper.start_redis()
    assert shipper.redis
    with closing(shipper.redis.client("shipper")) as client:
        for words in (["FLUSHALL"], ["CONFIG", "GET", "*"], ["KEYS", "*"], ["GET", "other"], ["SET", "fence", "x"]):
            with pytest.raises(redis.exceptions.NoPermissionError):
                client.execute_command(*words)
    with closing(redis.Redis(port=shipper.redis_port)) as stranger, pytest.raises(redis.AuthenticationError):
        stranger.ping()


def test_if_a_gateway_fails_another_one_is_used(shipper: Shipper) -> None:
    written = fill(shipper.spool, 1)
    shipper.gateway.start()
    nobody = "127.0.0.9"  # where no gateway is
    assert shipper.start("--drain", redis=None, hbase={"hosts": [nobody, "127.0.0.1"]}).wait(TIMEOUT_S) == 0
    assert shipper.gateway.events() == sorted(written)


def test_an_unknown_sink_is_refused(shipper: Shipper) -> None:
    process = shipper.start(stranger={"lanes": 1})
    assert process.wait(TIMEOUT_S) == 1
    assert process.stdout
    assert process.stdout.read() == "no sink is called stranger: converge this host again\n"


def test_it_ends_when_another_folder_takes_the_place_of_its_spool_and_then_reports_hidden_segments(
    shipper: Shipper,
) -> None:
    process = shipper.start(redis=None)
    assert shipper.status()["covered"] == []
    shipper.spool.rename(shipper.spool.with_name("below"))
    shipper.spool.mkdir()
    (shipper.spool / "earlier.covered").touch()
    wait_for(lambda: process.poll() == 1, "its end")
    assert "is another folder now" in process.communicate()[0]
    shipper.start(redis=None)
    wait_for(lambda: shipper.status()["covered"] == ["earlier"], "its report")
    survey = [sys.executable, "-m", "primetime.agents.shipper.spool_survey", "--config", shipper.config]
    surveyed = SurveyedSpool.parse("c-1", subprocess.check_output(survey, input="{}", text=True))
    assert "a mount hides segments" in str(reconcile_segments({}, [surveyed]).problems[0])
