"""The guard of a collector on EC2 with moto, a real collector and a real shipper, and killed at each step."""

import json
import os
import shutil
import subprocess
import threading
import time
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import pytest

from primetime.agents.guard import show_freeze
from primetime.agents.guard.agent import Agent, HostPaths
from primetime.agents.guard.decision import (
    CONNECTION_TAIL_S,
    EMPTY_S,
    HEARTBEAT_S,
    LATE_AFTER_S,
    LOG_FLUSH_TIMEOUT_S,
    RELEASE_AFTER_S,
    Action,
)
from primetime.agents.guard.member import Member
from primetime.artifacts import bundle
from primetime.data.storage.spool.adoption import Folders, request
from primetime.drivers.aws import metadata as instance_metadata
from primetime.drivers.aws.ebs_volumes import Volume, Volumes
from primetime.drivers.aws.errors import Faulty, Refusal
from primetime.drivers.aws.metadata import Metadata
from primetime.drivers.aws.parameters import tagged
from primetime.drivers.aws.tags import NAME, OWNER, SHIPPED, SPOOL_DEVICE
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.resources.existing import Aws
from primetime.providers.ec2.resources.lookup import find
from primetime.providers.ec2.scaling import change_freeze
from tests.support.aws.metadata_server import MetadataServer, metadata_server
from tests.support.aws.moto_server import Moto
from tests.support.aws.proxy import Proxy, proxy_before
from tests.support.aws.show_day import EVENING
from tests.support.aws.wire import query_error
from tests.support.servers.collector_server import event as posted
from tests.support.shipper.process import Shipper
from tests.support.shipping import Writer, event
from tests.support.waiting import stretch

pytestmark = pytest.mark.release

GROUP = "evening-collector"
DONE = b"<R><CompleteLifecycleActionResult/><RecordLifecycleActionHeartbeatResult/></R>"


@dataclass
class Instance:
    """A member of a group in moto, its metadata, its spool, and its terminate hook, which moto has not."""

    services: Aws
    id: str
    metadata: MetadataServer
    places: HostPaths
    ended: bool = False
    heartbeats: int = 0
    now: list[float] = field(default_factory=lambda: [1000.0])
    sent_on_s: float = 0.0  # how long its balancer still sends to it: moto's does not

    def agent(self, clock: Any = None) -> Agent:
        member = Member(
            Metadata({"AWS_EC2_METADATA_SERVICE_ENDPOINT": self.metadata.url}),
            self.services.scaling,
            self.services.balancing,
        )
        volumes = Volumes(self.services.ec2.connection)
        return Agent(self.places, member, lambda: volumes, clock or (lambda: self.now[0]), self.sent_on_s)

    def has_to_go(self) -> None:
        self.metadata.paths["autoscaling/target-lifecycle-state"] = "Terminated"

    def volume(self, device: str = SPOOL_DEVICE) -> Volume:
        """One in its zone, which is attached to it."""
        zone = self.services.scaling.ex_member(self.id)[1]
        assert zone
        ask = self.services.ec2.connection.invoke
        own = tagged("volume", {OWNER: "evening", NAME: "collector"})
        made = ask("CreateVolume", AvailabilityZone=zone.zone, Size=20, **own)["VolumeId"]
        ask("AttachVolume", VolumeId=made, InstanceId=self.id, Device=device)
        return self.volumes()[made]

    def volumes(self) -> dict[str, Volume]:
        every = Volumes(self.services.ec2.connection).list_volumes({OWNER: "evening", NAME: "collector"})
        return {each.id: each for each in every}

    def is_protected(self) -> bool:
        _, member = self.services.scaling.ex_member(self.id)
        assert member
        return member.protected

    def is_balanced(self) -> bool:
        targets = find(self.services, EVENING.name)["target-group", "collector"].id
        return self.id in self.services.balancing.ex_target_health(targets)

    def complete(self, asked: dict[str, str]) -> tuple[int, bytes]:
        assert (asked["AutoScalingGroupName"], asked["InstanceId"]) == (GROUP, self.id)
        assert (asked["LifecycleHookName"], asked["LifecycleActionResult"]) == ("drain", "CONTINUE")
        if self.ended:
            return 400, query_error("ValidationError", "No active Lifecycle Action found with instance ID").encode()
        self.ended = True
        return 200, DONE

    def heartbeat(self, asked: dict[str, str]) -> tuple[int, bytes]:
        assert (asked["AutoScalingGroupName"], asked["InstanceId"]) == (GROUP, self.id)
        self.heartbeats += 1
        return 200, DONE


@pytest.fixture
def instance(
    moto: Moto,
    small_bundle: None,
    monkeypatch: pytest.MonkeyPatch,
    tmp_path: Path,
) -> Iterator[Instance]:
    up_down.up(up_down.services(EVENING), EVENING, lambda text: None)
    spool = tmp_path / "spool"
    spool.mkdir()
    desk = Folders(tmp_path / "wanted", tmp_path / "results")
    places = HostPaths(spool, tmp_path / "draining", tmp_path / "run" / "status.json", desk)
    with proxy_before(moto.url) as proxy, metadata_server() as metadata:
        monkeypatch.setenv("AWS_ENDPOINT_URL", proxy.url)
        monkeypatch.setattr(instance_metadata, "_TIMEOUT_S", 60.0)  # here it shares its machine with others
        services = up_down.services(EVENING)
        mine = services.scaling.list_auto_scale_group_members(GROUP)[0].id
        metadata.paths |= {"instance-id": mine, "autoscaling/target-lifecycle-state": "InService"}
        instance = Instance(services, mine, metadata, places)
        _answer_hooks(proxy, instance)
        yield instance


def _answer_hooks(proxy: Proxy, instance: Instance) -> None:
    proxy.answers["CompleteLifecycleAction"] = instance.complete
    proxy.answers["RecordLifecycleActionHeartbeat"] = instance.heartbeat


def steps(agent: Agent, instance: Instance, seconds: float) -> list[Action]:
    """What is done in so many seconds."""
    done = []
    for _ in range(int(seconds)):
        done += agent.step()
        instance.now[0] += 1
    return done


def test_an_unshipped_spool_is_protected_from_scaling_in_until_it_is_shipped(instance: Instance) -> None:
    agent = instance.agent()
    segment = Writer(instance.places.spool).write(event(1)).seal()
    steps(agent, instance, LATE_AFTER_S)
    assert not instance.is_protected()  # it may be shipped any moment, and would be before this instance had gone
    steps(agent, instance, RELEASE_AFTER_S)
    assert instance.is_protected()
    segment.unlink()
    steps(agent, instance, RELEASE_AFTER_S - 1)
    assert instance.is_protected()
    steps(agent, instance, 3)
    assert not instance.is_protected()


def test_an_instance_whose_events_are_shipped_in_time_is_not_protected(instance: Instance) -> None:
    agent = instance.agent()
    instance.services.scaling.ex_protect_members(GROUP, [instance.id], True)  # as after a store that was away
    for number in range(1, 14):
        segment = Writer(instance.places.spool, number).write(event(number)).seal()
        steps(agent, instance, 10)  # the age at which a segment is sealed
        segment.unlink()
    assert not instance.is_protected()


def test_segments_that_can_never_be_shipped_do_not_protect_an_instance(instance: Instance) -> None:
    segment = Writer(instance.places.spool).write(event(1)).seal()
    instance.places.status.parent.mkdir()
    instance.places.status.write_text(json.dumps({"sinks": {"hbase": {"kept": {segment.stem: "corrupt"}}}}))
    steps(instance.agent(), instance, RELEASE_AFTER_S + 2)
    assert not instance.is_protected()


def test_a_protection_of_a_dead_guard_is_removed(instance: Instance) -> None:
    instance.services.scaling.ex_protect_members(GROUP, [instance.id], True)
    steps(instance.agent(), instance, RELEASE_AFTER_S + 2)
    assert not instance.is_protected()


def test_a_terminating_instance_leaves_the_balancer_drains_and_completes_its_hook_after_shipping(
    instance: Instance,
) -> None:
    agent = instance.agent()
    segment = Writer(instance.places.spool).write(event(1)).seal()
    steps(agent, instance, 2)
    assert instance.is_balanced() and not instance.places.draining.exists()
    instance.has_to_go()
    steps(agent, instance, 4)
    assert not instance.is_balanced() and instance.places.draining.exists()
    assert Action.COMPLETE not in steps(agent, instance, 10 * HEARTBEAT_S)
    assert (instance.heartbeats, instance.ended) == (11, False)
    segment.unlink()
    steps(agent, instance, EMPTY_S + 2)
    assert instance.ended


def test_a_guard_makes_few_calls_until_its_hook_starts(instance: Instance) -> None:
    services = instance.services
    attributes = services.balancing.ex_target_group_attributes(services.balancing.ex_list_target_groups()[0])
    assert attributes["deregistration_delay.timeout_seconds"] == "130"
    volume, agent = instance.volume(), instance.agent()
    instance.has_to_go()
    instance.ended = True  # AWS answers alike before and after the hook
    steps(agent, instance, 10)
    before = len(services.calls)
    steps(agent, instance, 30)
    assert len(services.calls) - before <= 10
    instance.ended = False
    steps(agent, instance, 16)
    assert instance.ended and SHIPPED in instance.volumes()[volume.id].tags


def test_a_terminating_instance_waits_briefly_until_its_logs_are_stored(instance: Instance, tmp_path: Path) -> None:
    logged = tmp_path / "caught-up"
    logged.touch()
    os.utime(logged, (0, 0))
    instance.places = replace(instance.places, logged=logged)
    agent = instance.agent()
    instance.has_to_go()
    assert Action.COMPLETE not in steps(agent, instance, EMPTY_S + LOG_FLUSH_TIMEOUT_S)
    assert Action.COMPLETE in steps(agent, instance, 5)


def test_an_instance_with_stored_logs_terminates_immediately(instance: Instance, tmp_path: Path) -> None:
    instance.places = replace(instance.places, logged=tmp_path / "caught-up")
    agent = instance.agent()
    instance.has_to_go()
    done = []
    for _ in range(int(EMPTY_S) + 5):
        (tmp_path / "caught-up").touch()
        done += steps(agent, instance, 1)
    assert Action.COMPLETE in done


def test_a_draining_instance_serves_phones_that_the_balancer_still_sends(instance: Instance) -> None:
    instance.sent_on_s = CONNECTION_TAIL_S
    agent = instance.agent()
    instance.has_to_go()
    steps(agent, instance, CONNECTION_TAIL_S)
    assert not instance.is_balanced() and not instance.places.draining.exists()
    steps(agent, instance, 5)
    assert instance.places.draining.exists()


def test_an_interrupted_spot_instance_drains_too(instance: Instance) -> None:
    instance.metadata.paths["spot/instance-action"] = '{"action": "terminate"}'
    steps(instance.agent(), instance, 4)
    assert instance.places.draining.exists()


def test_while_aws_does_not_answer_it_drains_and_tries_again(instance: Instance) -> None:
    agent, patched = instance.agent(), pytest.MonkeyPatch()
    steps(agent, instance, 2)

    def refuses(*_: Any, **__: Any) -> Any:
        raise Faulty(Refusal("InternalError", "as it is", "autoscaling:Any", 500))

    for driver in (instance.services.scaling, instance.services.balancing):
        patched.setattr(driver, "_invoke", refuses)
    instance.has_to_go()
    steps(agent, instance, 200)
    assert instance.places.draining.exists() and not instance.ended
    patched.undo()
    steps(agent, instance, 2)
    assert instance.ended


def test_an_empty_spool_is_marked_as_shipped_and_the_mark_removed_when_it_is_used_again(instance: Instance) -> None:
    own = instance.volume()
    instance.has_to_go()
    steps(instance.agent(), instance, 10)
    assert instance.ended and SHIPPED in instance.volumes()[own.id].tags
    instance.metadata.paths["autoscaling/target-lifecycle-state"] = "InService"
    steps(instance.agent(), instance, 2)
    assert SHIPPED not in instance.volumes()[own.id].tags


@pytest.mark.parametrize("why", ["spot", "kept"])
def test_a_spool_is_not_marked_as_shipped_if_it_may_be_used_or_has_events(why: str, instance: Instance) -> None:
    own = instance.volume()
    if why == "spot":
        instance.metadata.paths["spot/instance-action"] = '{"action": "stop"}'
    else:
        segment = Writer(instance.places.spool).write(event(1)).seal()
        instance.places.status.parent.mkdir()
        instance.places.status.write_text(json.dumps({"sinks": {"hbase": {"kept": {segment.stem: "corrupt"}}}}))
        instance.has_to_go()
    steps(instance.agent(), instance, 10)
    assert instance.ended and SHIPPED not in instance.volumes()[own.id].tags


def test_an_adopted_spool_protects_the_instance_until_it_is_shipped(instance: Instance) -> None:
    other, agent = instance.volume("/dev/sdg"), instance.agent()
    steps(agent, instance, 2 * RELEASE_AFTER_S)
    assert instance.is_protected()
    instance.has_to_go()
    steps(agent, instance, 2 * RELEASE_AFTER_S)
    assert not instance.ended
    results = instance.places.adoption_channel.results  # type: ignore[attr-defined]
    results.mkdir()
    (results / request(other)).write_text("shipped\n")
    steps(agent, instance, 2 * RELEASE_AFTER_S)
    assert instance.ended and other.id not in instance.volumes()


def test_its_group_does_not_scale_in_during_a_show(instance: Instance) -> None:
    agent, scaling = instance.agent(), instance.services.scaling

    def suspended() -> set[str]:
        steps(agent, instance, 2 * show_freeze.POLL_S)
        return set(scaling.list_auto_scale_groups([GROUP])[0].suspended)

    assert suspended() == set()
    scaling.update_auto_scale_group(GROUP, MinSize=3, DesiredCapacity=3)  # as a show's scheduled action does
    assert suspended() == {"AZRebalance"}
    change_freeze.freeze(instance.services, EVENING, False)
    assert suspended() == set()
    scaling.update_auto_scale_group(GROUP, MinSize=2, DesiredCapacity=2)
    assert suspended() == set()
    scaling.update_auto_scale_group(GROUP, MinSize=3, DesiredCapacity=3)
    assert suspended() == {"AZRebalance"}
    scaling.update_auto_scale_group(GROUP, MinSize=2, DesiredCapacity=2)
    assert suspended() == set()
    change_freeze.freeze(instance.services, EVENING, True)
    assert suspended() == {"AZRebalance"}


class Death(BaseException):
    """The guard is killed here."""


@pytest.mark.parametrize("after", [False, True], ids=["before", "after"])
@pytest.mark.parametrize(
    "at", [Action.PROTECT, Action.LEAVE, Action.DRAIN, Action.HEARTBEAT, Action.MARK, Action.COMPLETE]
)
def test_a_restarted_guard_finishes_wherever_the_first_one_was_killed(
    at: Action, after: bool, instance: Instance, monkeypatch: pytest.MonkeyPatch
) -> None:
    segment = Writer(instance.places.spool).write(event(1)).seal()
    first, do = instance.agent(), Agent._do

    def dying(self: Agent, action: Action) -> None:
        if action is not at or after:
            do(self, action)
        if action is at:
            raise Death

    with monkeypatch.context() as patched, pytest.raises(Death):
        patched.setattr(Agent, "_do", dying)
        steps(first, instance, LATE_AFTER_S + 2 if at is Action.PROTECT else 2)
        instance.has_to_go()
        steps(first, instance, 5)
        segment.unlink()
        steps(first, instance, 10)
    second = instance.agent()
    instance.has_to_go()
    if segment.exists():
        steps(second, instance, 10)
        assert not instance.ended
        segment.unlink()
    steps(second, instance, 10)
    assert instance.ended and not instance.is_balanced()


def test_under_load_every_acknowledged_event_is_stored_before_the_hook_is_completed(
    instance: Instance, tmp_path: Path
) -> None:
    (tmp_path / "shipper").mkdir()
    shipper = Shipper(tmp_path / "shipper")
    shipper.gateway.start()
    acknowledged: list[str] = []
    refused: list[str] = []
    stop = threading.Event()
    try:
        with shipper.collector(workers=2) as server:
            shipper.start(redis=None)

            def send() -> None:
                while not stop.is_set():
                    one = posted()
                    answer = server.post([one])
                    (acknowledged if answer.status == 204 else refused).append(one["id"])

            sender = threading.Thread(target=send)
            sender.start()
            draining, status = server.root / "run" / "draining", shipper.run / "status.json"
            instance.places = HostPaths(shipper.spool, draining, status, instance.places.adoption_channel)
            agent = instance.agent(time.monotonic)
            until = time.monotonic() + stretch(180)
            while len(acknowledged) < 100:
                agent.step()
                assert time.monotonic() < until
            instance.has_to_go()
            while not instance.ended:
                agent.step()
                time.sleep(0.1)
                assert time.monotonic() < until
            stop.set()
            sender.join()
            stored = {json.loads(each)["id"] for each in shipper.gateway.events()}
            assert shipper.segments() == []
    finally:
        stop.set()
        shipper.close()
    assert refused and set(acknowledged) <= stored


def test_its_bundle_needs_nothing_but_python(instance: Instance, tmp_path: Path) -> None:
    instance.metadata.paths["placement/region"] = "eu-central-1"
    instance.has_to_go()
    words = ["--spool", instance.places.spool, "--draining", instance.places.draining, "--status", tmp_path / "none"]
    words += ["--wanted", tmp_path / "wanted", "--results", tmp_path / "results", "--sent-on", "0"]
    tree, python = tmp_path / "tree", shutil.which("python3", path="/usr/bin") or "python3"
    tree.mkdir()
    subprocess.run(["tar", "-xf", bundle.GUARD.ensure(), "-C", tree], check=True)
    aws = {name: value for name, value in os.environ.items() if name.startswith("AWS_")}
    process = subprocess.Popen(
        [python, "-S", "-B", "-m", "primetime.agents.guard", *words],
        cwd="/",
        env={**aws, "PYTHONPATH": str(tree), "AWS_EC2_METADATA_SERVICE_ENDPOINT": instance.metadata.url},
        stdout=subprocess.PIPE,
        text=True,
    )
    until = time.monotonic() + stretch(180)
    while not instance.ended:
        assert process.poll() is None and time.monotonic() < until
        time.sleep(0.1)
    process.terminate()
    output, _ = process.communicate(timeout=60)
    assert process.returncode == 0
    assert output.splitlines() == [Action.LEAVE.value, Action.DRAIN.value, Action.MARK.value, Action.COMPLETE.value]


def test_a_member_is_healthy_only_while_the_balancer_says_so(instance: Instance, tmp_path: Path) -> None:
    instance.places = replace(instance.places, metrics=(metrics := tmp_path / "guard.prom"))
    agent = instance.agent()
    agent.step()
    assert int(metrics.read_text().split()[1]) > 0
    targets = find(instance.services, EVENING.name)["target-group", "collector"].id
    instance.services.balancing.ex_deregister(targets, [instance.id])
    instance.now[0] += 70
    agent.step()
    assert metrics.read_text() == "primetime_balancer_healthy_timestamp_seconds 0\n"


def test_a_deregistered_member_stops_asking_the_balancer(instance: Instance, monkeypatch: pytest.MonkeyPatch) -> None:
    instance.sent_on_s = CONNECTION_TAIL_S
    instance.has_to_go()
    assert Action.LEAVE in steps(agent := instance.agent(), instance, 2)
    monkeypatch.setattr(Member, "is_balanced", lambda _: pytest.fail("it asked again"))
    assert steps(agent, instance, 2) == []
