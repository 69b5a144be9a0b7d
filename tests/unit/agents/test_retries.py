"""The stream reader, the guard and the adoption of spools when a call fails."""

import subprocess
import sys
import threading
from pathlib import Path
from threading import Event
from types import SimpleNamespace
from typing import Any

import pytest

from bench.ports import free_port
from primetime.agents.guard import __main__ as guard
from primetime.agents.guard.agent import Agent, HostPaths
from primetime.agents.guard.decision import Action
from primetime.agents.shipper import __main__ as shipper
from primetime.agents.shipper.kinesis_lane import KinesisSink
from primetime.agents.stream_reader import __main__ as stream
from primetime.agents.stream_reader.collector import Collector, Stopped
from primetime.core.errors import PrimetimeError
from primetime.core.paths import REPO
from primetime.data.storage.receipts import Receipt
from primetime.data.storage.spool.adoption import Adoption, AdoptionAction, Folders, VolumeState, decide, request
from primetime.data.storage.spool.directory import Spool
from primetime.drivers.aws.ebs_volumes import Volume
from primetime.drivers.aws.errors import InUse, Refusal
from primetime.drivers.aws.tags import ADOPTED_DEVICES, NAME, OWNER, SHIPPED
from tests.support.shipping import SPOOL, Writer, event

DOWN = PrimetimeError("no answer")
TAGS = {OWNER: "evening", NAME: "collector"}


def stopping_after(rounds: int) -> Any:
    """An event whose waits return at once, and are recorded."""
    waits: list[float] = []
    return SimpleNamespace(waits=waits, wait=waits.append, is_set=lambda: len(waits) >= rounds)


def raising(error: BaseException) -> Any:
    def call(*words: Any) -> None:
        raise error

    return call


def test_another_cluster_s_receipts_are_unwrapped_unless_they_are_unverified(monkeypatch: Any) -> None:
    posted, refused = list[bytes](), list[bytes]()
    collector = Collector("", Event(), lambda line, why: refused.append(line))
    monkeypatch.setattr(collector, "_post", lambda batch: posted.extend(batch) or (204, ""))
    forged = Receipt(b'{"id":3}', 1, False).wrap()
    collector.send([b'{"id":1}', Receipt(b'{"id":2}', 1, True).wrap(), forged])
    assert (posted, refused) == ([b'{"id":1}', b'{"id":2}'], [forged])


def test_events_wait_for_a_collector_with_growing_pauses_and_are_not_refused(caplog: Any) -> None:
    stop, refused = stopping_after(8), list[Any]()
    with pytest.raises(Stopped):
        Collector(f"127.0.0.1:{free_port()}", stop, lambda *event: refused.append(event)).send([b"{}"])
    longest = [0.2, 0.4, 0.8, 1.6, 3.2, 5, 5, 5]
    assert all(most / 2 <= pause <= most for pause, most in zip(stop.waits, longest, strict=True))
    assert (refused, ["not accepting events" in message for message in caplog.messages]) == ([], [True])


@pytest.mark.parametrize(("error", "exits"), [(Stopped(), []), (KeyError("bug"), [1])])
def test_only_an_unexpected_error_of_a_flow_ends_the_reader(
    error: Exception, exits: list[int], monkeypatch: pytest.MonkeyPatch
) -> None:
    codes: list[int] = []
    monkeypatch.setattr(stream, "read", raising(error))
    monkeypatch.setattr(stream, "os", SimpleNamespace(_exit=codes.append))
    stream._run_flow("partner", stream.Flow(None, None), threading.Event())
    assert codes == exits


def test_the_file_of_refused_events_stops_growing_at_its_limit(tmp_path: Path) -> None:
    file = tmp_path / "refused"
    refused = stream.RefusedEvents(file)
    for size, grows in ((64_000_000 - 1, True), (64_000_000, False)):
        with file.open("wb") as sparse:
            sparse.truncate(size)
        refused.add(b"{}", "has no id")
        assert (file.stat().st_size > size) == grows
    assert refused.count == 2


def test_off_ec2_the_guard_waits_until_it_is_stopped(caplog: Any) -> None:
    caplog.set_level("INFO")
    metadata: Any = SimpleNamespace(get=raising(DOWN))
    with pytest.raises(SystemExit, match="0"):
        guard._region(metadata, stop := stopping_after(3))
    assert (stop.waits, caplog.messages) == ([guard.WAIT_S] * 3, ["waiting: no answer"])


def agent(tmp_path: Path, volumes: Any = None, **answers: Any) -> Agent:
    """The guard of a terminating member with an empty spool, whose collector drains."""
    (tmp_path / "draining").touch()
    member: Any = SimpleNamespace(
        **{
            "find_membership": lambda: SimpleNamespace(id="i-1", zone="a", protected=False),
            "tags": lambda: TAGS,
            **dict.fromkeys(("is_terminating", "is_terminated_by_group"), lambda: True),
            **dict.fromkeys(("is_interrupted", "has_balancer", "heartbeat", "complete"), lambda: False),
            "show_freeze": lambda clock, metrics: None,
            **answers,
        }
    )
    paths = HostPaths(tmp_path, tmp_path / "draining", tmp_path / "status", Folders(tmp_path / "a", tmp_path / "b"))
    clock = iter(range(0, 10**6, 10))
    return Agent(paths, member, lambda: volumes, lambda: next(clock), connection_tail_s=30)


def test_a_guard_that_cannot_ask_for_its_balancer_waits_for_late_connections(tmp_path: Path) -> None:
    assert agent(tmp_path).observe().connection_tail_s == 0
    assert agent(tmp_path, has_balancer=raising(DOWN)).observe().connection_tail_s == 30


def test_a_guard_looks_for_its_group_until_it_is_in_one(tmp_path: Path) -> None:
    looks: list[None] = []
    agent(tmp_path, find_membership=lambda: looks.append(None), is_terminating=lambda: False, protect=bool).run(
        stopping_after(3)
    )
    assert len(looks) == 3


def test_a_volume_that_cannot_be_tagged_does_not_delay_the_termination(tmp_path: Path, caplog: Any) -> None:
    leaving = agent(tmp_path, SimpleNamespace(list_volumes=raising(DOWN)))
    actions = [action for _ in range(5) for action in leaving.step()]
    assert Action.MARK in actions and leaving.done
    assert any("cannot tag the spool volume" in message for message in caplog.messages)


def adopted_volume(name: str, attachment: str = "attached") -> Volume:
    return Volume(name, "a", "in-use", TAGS, "i-1", ADOPTED_DEVICES[int(name[-1])], 1, attachment)


def test_a_volume_is_not_shipped_before_it_is_attached() -> None:
    assert decide(VolumeState("i-1", "a", [adopted_volume("vol-1", "attaching")], {})) == []
    assert decide(VolumeState("i-1", "a", [adopted_volume("vol-1")], {})) == [
        (AdoptionAction.ASK, adopted_volume("vol-1"))
    ]


def test_a_volume_that_cannot_be_tagged_stays_attached_and_the_others_go_on(tmp_path: Path) -> None:
    every, detached = [adopted_volume("vol-1"), adopted_volume("vol-2")], list[str]()
    for volume in every:
        (tmp_path / request(volume)).write_text("shipped")
    volumes: Any = SimpleNamespace(
        list_volumes=lambda *_: every,
        ex_mark_volume=lambda name, tags: raising(DOWN)() if name == "vol-1" else None,
        detach_volume=lambda name, instance: detached.append(name),
    )
    with pytest.raises(PrimetimeError, match="vol-1: tag the volume as shipped: no answer"):
        Adoption("i-1", "a", TAGS, lambda: volumes, Folders(tmp_path / "wanted", tmp_path)).step(going=False)
    assert detached == ["vol-2"]


def test_a_volume_that_another_guard_took_first_is_no_error(tmp_path: Path) -> None:
    taken = raising(InUse(Refusal("VolumeInUse", "", "ec2:AttachVolume")))
    every = [Volume("vol-1", "a", "available", TAGS), Volume("vol-2", "a", "available", {**TAGS, SHIPPED: "now"})]
    volumes: Any = SimpleNamespace(list_volumes=lambda *_: every, attach_volume=taken, destroy_volume=len)
    adoption = Adoption("i-1", "a", TAGS, lambda: volumes, Folders(tmp_path, tmp_path), orphan_after_s=0)
    assert adoption.step(going=False) == [AdoptionAction.DELETE]


def sink(tmp_path: Path, *failures: Any) -> tuple[KinesisSink, list[int]]:
    """For a spool with two records. The stream answers each call with the next of `failures`, and then accepts all."""
    Writer(tmp_path).write(event(1, more=f',"data":"{"x" * 50_000}"'), event(2)).seal()
    answers, calls = iter(failures), list[int]()

    def put_records(name: str, records: list[Any]) -> Any:
        calls.append(len(records))
        return next(answers, [None] * len(records))

    client: Any = SimpleNamespace(put_records=put_records)
    return KinesisSink(Spool(tmp_path), lambda: client, "events", rest_s=3600, settle_s=0), calls


def test_only_rejected_records_are_sent_again_and_only_after_a_rest(tmp_path: Path) -> None:
    lane, calls = sink(tmp_path, [None, SimpleNamespace(code="Throttled", message="")])
    assert (lane.step(), lane.step(), calls, lane.position(f"{SPOOL}-w00")) == (0, 0, [2], "")
    lane._next_s = 0  # the rest is over
    assert (lane.step(), calls, lane.position(f"{SPOOL}-w00")) == (2, [2, 1], "2:0")


@pytest.fixture
def as_a_program(monkeypatch: pytest.MonkeyPatch) -> None:
    """Lets an agent's `main` run here, without changing this process."""
    monkeypatch.setattr("signal.signal", lambda *_: None)
    monkeypatch.setattr("logging.basicConfig", lambda **_: None)
    monkeypatch.setattr("multiprocessing.current_process", SimpleNamespace)


@pytest.mark.usefixtures("as_a_program")
def test_a_shipper_without_its_spool_ends_and_creates_none(tmp_path: Path, monkeypatch: Any, capsys: Any) -> None:
    monkeypatch.setattr("sys.argv", ["shipper", "--config", "none"])
    monkeypatch.setattr(shipper, "load", lambda path: SimpleNamespace(spool=tmp_path / "spool"))
    assert shipper.main() == 1
    assert "spool: no such directory" in capsys.readouterr().err and not (tmp_path / "spool").exists()


@pytest.mark.usefixtures("as_a_program")
def test_a_guard_that_cannot_start_ends_with_the_cause(monkeypatch: Any, capsys: Any) -> None:
    paths = [f"--{name}=none" for name in ("spool", "draining", "status", "wanted", "results")]
    monkeypatch.setattr("sys.argv", ["guard", *paths])
    monkeypatch.setattr(guard, "Metadata", raising(DOWN))
    assert guard.main() == 1
    assert "no answer" in capsys.readouterr().err


def test_the_stream_reader_s_collector_needs_only_the_standard_library() -> None:
    """Its bundle has no JSON parser of the shipper."""
    program = "import primetime.agents.stream_reader.collector"
    subprocess.run([sys.executable, "-S", "-c", program], cwd=REPO, check=True)
