"""Guards adopt the spools of terminated instances, with moto, a real shipper, and guards that die."""

import contextlib
import importlib.util
import json
import random
import subprocess
import sys
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from primetime.core.errors import PrimetimeError
from primetime.core.paths import REPO
from primetime.data.storage.spool.adoption import ORPHAN_S, POLL_S, Adoption, AdoptionAction, Folders, request
from primetime.data.storage.spool.directory import adopted
from primetime.drivers.aws.ebs_volumes import Volume, Volumes
from primetime.drivers.aws.ec2 import Ec2Driver
from primetime.drivers.aws.parameters import tagged
from primetime.drivers.aws.tags import KEPT, NAME, NEW, OWNER, SHIPPED, SPOOL_DEVICE
from tests.support.aws.moto_server import REGION, Moto
from tests.support.aws.show_day import Crash, crashing
from tests.support.shipper.process import Shipper
from tests.support.shipping import SPOOL, Writer, event
from tests.support.simulated_ec2.hooks import giving
from tests.support.suite.capabilities import require

pytestmark = pytest.mark.release

TAGS = {OWNER: "evening", NAME: "collector"}
ZONE = f"{REGION}a"
CALLS = 7  # of one guard, from the look that finds a volume to its deletion
SIZE = 32 << 20


@dataclass
class Host:
    """An instance with a guard, and what it is asked for by it."""

    zone: Zone
    id: str
    adoption_channel: Folders
    adoption: Adoption = field(init=False)
    answer: str = "shipped"
    shipped: list[str] = field(default_factory=list)

    def __post_init__(self) -> None:
        self.restart()

    def restart(self) -> None:
        """Its guard dies, and another one follows."""
        volumes, clock = Volumes(self.zone.ec2.connection), lambda: self.zone.now
        self.adoption = Adoption(self.id, ZONE, TAGS, lambda: volumes, self.adoption_channel, clock)

    def work(self) -> None:
        """What adopt-spool does: only what is attached here can be shipped."""
        for name in self.adoption_channel.pending():
            volume = name.partition(".")[0]
            assert self.zone.volumes()[volume].instance == self.id
            self.answer_for(volume)

    def answer_for(self, volume: str) -> None:
        """Without a look at AWS."""
        for name in [each for each in self.adoption_channel.pending() if each.startswith(f"{volume}.")]:
            self.shipped.append(volume)
            self.adoption_channel.results.mkdir(exist_ok=True)
            (self.adoption_channel.results / name).write_text(f"{self.answer}\n")
            (self.adoption_channel.wanted / name).unlink()


@dataclass
class Zone:
    """A zone of moto's, with instances and volumes; its clock."""

    folder: Path
    now: float = 1000.0
    hosts: list[Host] = field(default_factory=list)

    def __post_init__(self) -> None:
        self.ec2 = Ec2Driver(region=REGION)

    def instance(self) -> str:
        ask = self.ec2.connection.invoke
        placed = {"Placement": {"AvailabilityZone": ZONE}}
        made = ask("RunInstances", MinCount=1, MaxCount=1, ImageId="ami-0123456789abcdef0", **placed)
        return str(made["Instances"][0]["InstanceId"])

    def host(self) -> Host:
        instance = self.instance()
        folder = self.folder / instance
        folder.mkdir()
        self.hosts.append(Host(self, instance, Folders(folder / "wanted", folder / "results")))
        return self.hosts[-1]

    def volume(self, tags: Mapping[str, str] = TAGS) -> str:
        made = self.ec2.connection.invoke("CreateVolume", AvailabilityZone=ZONE, Size=20, **tagged("volume", tags))
        return str(made["VolumeId"])

    def volumes(self) -> dict[str, Volume]:
        return {each.id: each for each in Volumes(self.ec2.connection).list_volumes({OWNER: "evening"})}

    def pass_by(self, seconds: float, *, works: bool = True) -> list[AdoptionAction]:
        """What guards do meanwhile."""
        done = []
        for _ in range(int(seconds / POLL_S)):
            for host in self.hosts:
                done += host.adoption.step(going=False)
                if works:
                    host.work()
            self.now += POLL_S
        return done


@pytest.fixture
def zone(moto: Moto, tmp_path: Path) -> Iterator[Zone]:
    with giving():
        yield Zone(tmp_path)


def test_a_volume_that_cannot_be_marked_does_not_hold_up_another(zone: Zone, monkeypatch: pytest.MonkeyPatch) -> None:
    first, second = zone.volume(), zone.volume()
    marks = Volumes.ex_mark_volume

    def failing(self: Volumes, volume: str, tags: Mapping[str, str]) -> None:
        if volume == min(first, second):
            raise PrimetimeError("AWS has an error of its own")
        marks(self, volume, tags)

    monkeypatch.setattr(Volumes, "ex_mark_volume", failing)
    zone.host()
    for _ in range(int(4 * ORPHAN_S / POLL_S)):
        with contextlib.suppress(PrimetimeError):
            zone.pass_by(POLL_S)
        zone.hosts[0].work()
        zone.now += POLL_S
    assert set(zone.volumes()) == {min(first, second)}


def test_the_spool_of_a_terminated_instance_is_adopted_shipped_and_deleted(zone: Zone) -> None:
    host, orphan, strangers = zone.host(), zone.volume(), zone.volume({**TAGS, NAME: "cache"})
    assert zone.pass_by(ORPHAN_S) == []  # an instance that is being launched may be about to get it
    done = zone.pass_by(10 * POLL_S)
    assert done == [
        AdoptionAction.ATTACH,
        AdoptionAction.ASK,
        AdoptionAction.MARK,
        AdoptionAction.DETACH,
        AdoptionAction.DELETE,
    ]
    assert (host.shipped, list(zone.volumes())) == ([orphan], [strangers])


def test_only_one_of_two_guards_adopts_a_spool(zone: Zone) -> None:
    hosts, orphan = [zone.host(), zone.host()], zone.volume()
    done = zone.pass_by(ORPHAN_S + 10 * POLL_S)
    assert done == [
        AdoptionAction.ATTACH,
        AdoptionAction.ASK,
        AdoptionAction.MARK,
        AdoptionAction.DETACH,
        AdoptionAction.DELETE,
    ]
    assert [each.shipped for each in hosts].count([orphan]) == 1


class Stale(Volumes):
    """What a guard works with that looked before another one acted."""

    def list_volumes(self, tags: Mapping[str, str], zone: str = "") -> list[Volume]:
        if not hasattr(self, "seen"):
            self.seen = super().list_volumes(tags, zone)
        return self.seen


def test_of_two_guards_that_try_at_the_same_time_one_is_refused_and_continues(zone: Zone) -> None:
    first, second = zone.host(), zone.host()
    orphan, stale = zone.volume(), Stale(zone.ec2.connection)
    late = Adoption(second.id, ZONE, TAGS, lambda: stale, second.adoption_channel, lambda: zone.now, orphan_after_s=0)
    late.step(going=True)
    zone.hosts = [first]
    zone.pass_by(ORPHAN_S + POLL_S, works=False)
    zone.now += POLL_S
    assert late.step(going=False) == []
    assert zone.volumes()[orphan].instance == first.id


def test_another_guard_adopts_the_spool_if_the_first_one_dies(zone: Zone) -> None:
    first, orphan = zone.host(), zone.volume()
    zone.pass_by(ORPHAN_S + 2 * POLL_S, works=False)
    assert zone.volumes()[orphan].instance == first.id
    zone.ec2.connection.invoke("TerminateInstances", InstanceIds=[first.id])
    zone.hosts = []
    second = zone.host()
    zone.pass_by(ORPHAN_S + 10 * POLL_S)
    assert (first.shipped, second.shipped, zone.volumes()) == ([], [orphan], {})


def test_a_spool_that_cannot_be_shipped_is_marked_detached_and_not_adopted_again(zone: Zone) -> None:
    host, orphan = zone.host(), zone.volume()
    host.answer = "cannot be shipped: " + "segment, " * 40
    assert zone.pass_by(ORPHAN_S + 20 * POLL_S) == [
        AdoptionAction.ATTACH,
        AdoptionAction.ASK,
        AdoptionAction.KEEP,
        AdoptionAction.DETACH,
    ]
    kept = zone.volumes()[orphan]
    assert (host.shipped, kept.state, SHIPPED in kept.tags) == ([orphan], "available", False)
    assert kept.tags[KEPT].startswith("cannot be shipped: segment, ") and len(kept.tags[KEPT]) <= 256


def test_the_result_of_an_earlier_attachment_is_ignored(zone: Zone) -> None:
    host, orphan = zone.host(), zone.volume()
    host.adoption_channel.results.mkdir()
    (host.adoption_channel.results / f"{orphan}.1000").write_text("shipped\n")
    zone.pass_by(ORPHAN_S + 10 * POLL_S, works=False)
    assert host.adoption_channel.pending() == {request(zone.volumes()[orphan])}


def test_a_terminating_guard_adopts_nothing(zone: Zone) -> None:
    host = zone.host()
    zone.volume()
    for _ in range(10):
        assert host.adoption.step(going=True) == []
        zone.now += POLL_S


def test_a_guard_does_not_adopt_its_own_spool(zone: Zone) -> None:
    host, own = zone.host(), zone.volume()
    zone.ec2.connection.invoke("AttachVolume", VolumeId=own, InstanceId=host.id, Device=SPOOL_DEVICE)
    assert zone.pass_by(ORPHAN_S + 5 * POLL_S) == []


@pytest.mark.parametrize("sent", [False, True], ids=["unsent", "answer lost"])
def test_another_guard_finishes_wherever_one_dies(sent: bool, zone: Zone, monkeypatch: pytest.MonkeyPatch) -> None:
    host, died = zone.host(), 0
    for call in range(1, CALLS + 6):
        orphan = zone.volume()
        zone.now += POLL_S
        host.adoption.step(going=False)
        zone.now += ORPHAN_S
        with monkeypatch.context() as patched:
            crashing(patched, call, sent)
            try:
                for _ in range(10):
                    host.adoption.step(going=False)
                    host.answer_for(orphan)
                    zone.now += POLL_S
            except Crash:
                died += 1
        host.restart()
        zone.pass_by(ORPHAN_S + 10 * POLL_S)
        assert (orphan in host.shipped, zone.volumes()) == (True, {}), f"call {call}"
    assert died >= CALLS


@dataclass
class Disk:
    """A volume as a loop device, and the program that takes it over here; only what stands between is the test's."""

    device: Path
    shipper: Shipper
    program: Any
    folder: Path

    def holds(self, write: Callable[[Path], None] = lambda spool: None) -> None:
        """A file system with a spool on it."""
        subprocess.run(["mkfs.ext4", "-q", self.device], check=True)
        place = self.folder / "dead"
        place.mkdir()
        subprocess.run(["mount", self.device, place], check=True)
        write(place)
        subprocess.run(["umount", place], check=True)

    def take_over(self) -> str:
        """Its answer to one request; empty when there is none yet."""
        self.program.WANTED.mkdir(exist_ok=True)
        (self.program.WANTED / "vol-0123456789.1").touch()
        self.program.main()
        answer = self.program.RESULTS / "vol-0123456789.1"
        return str(answer.read_text().strip()) if answer.exists() else ""


MOUNT = """\
#!/usr/bin/python3 -B
import importlib.util, pathlib, sys
sys.path.append(str(pathlib.Path("{program}").parents[1] / "base"))
spec = importlib.util.spec_from_file_location("spool_volume", "{program}")
program = importlib.util.module_from_spec(spec)
spec.loader.exec_module(program)
program.device_of = lambda volume: pathlib.Path("{device}")
sys.exit(program.main())
"""


@pytest.fixture
def disk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Disk]:
    require("loop")
    (tmp_path / "volume").write_bytes(random.Random(0).randbytes(SIZE))  # as a new encrypted volume reads
    command = ["losetup", "--find", "--show", tmp_path / "volume"]
    device = Path(subprocess.run(command, check=True, capture_output=True, text=True).stdout.strip())
    (tmp_path / "shipper").mkdir()
    shipper = Shipper(tmp_path / "shipper")
    shipper.gateway.start()
    shipper.write_config(redis=None)
    spec = importlib.util.spec_from_file_location(
        "adopt_spool", REPO / "primetime/agents/standalone/guard/adopt_spool.py"
    )
    assert spec and spec.loader
    program: Any = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(program)
    mount = tmp_path / "spool-volume"
    collector = REPO / "primetime/agents/standalone/collector/spool_volume.py"
    mount.write_text(MOUNT.format(device=device, program=collector))
    mount.chmod(0o755)
    (tmp_path / "results").mkdir()
    changes = {"WANTED": tmp_path / "wanted", "RESULTS": tmp_path / "results", "CONFIG": shipper.config}
    users = {"SPOOL_VOLUME": mount, "OWNER": "root", "GROUP": "root"}
    for name, value in {**changes, **users, "shipped": lambda volume: ship(program, volume)}.items():
        monkeypatch.setattr(program, name, value)
    yield Disk(device, shipper, program, tmp_path)
    shipper.close()
    for place in adopted(shipper.spool):
        subprocess.run(["umount", place], capture_output=True)
    subprocess.run(["losetup", "--detach", device], check=True)


def ship(program: Any, volume: str) -> int:
    """As the unit does; the runtime folder is the test's."""
    config = program.RESULTS / f"{volume}.toml"
    config.write_text(config.read_text().replace("/run/primetime-adopted", str(program.RESULTS)))
    command = [sys.executable, "-m", "primetime.agents.shipper", "--config", str(config), "--drain"]
    return subprocess.run(command, timeout=60).returncode


def sealed(spool: Path) -> None:
    (spool / "spool.ulid").write_text(f"{SPOOL}\n")
    (spool / "w01.number").write_text("1\n")
    Writer(spool, worker=1).write(event(1), event(2)).seal()


def torn(spool: Path) -> None:
    """Its writer died with its instance, in the middle of a record."""
    sealed(spool)
    Writer(spool, worker=2).write(event(3)).append(b"P1 2 9999").die()


def corrupt(spool: Path) -> None:
    sealed(spool)
    path = Writer(spool, worker=2).write(event(3), event(4)).seal()
    path.write_bytes(path.read_bytes().replace(b"answer", b"ANSWER", 1))


def test_events_on_a_volume_are_shipped_and_it_is_unmounted(disk: Disk) -> None:
    disk.holds(torn)
    assert disk.take_over() == "shipped"
    assert set(disk.shipper.gateway.events()) == {event(1), event(2), event(3)}
    assert adopted(disk.shipper.spool) == [] and not list(disk.program.WANTED.iterdir())
    assert subprocess.run(["findmnt", disk.device], capture_output=True).returncode


def test_a_volume_of_zeros_has_nothing_to_ship(disk: Disk) -> None:
    disk.device.write_bytes(bytes(SIZE))
    assert disk.take_over() == "shipped"


@pytest.mark.parametrize(("is_new", "has_data"), [(True, False), (False, False), (True, True)])
def test_a_volume_without_a_spool_is_deleted_only_if_it_is_new_and_unwritten(
    is_new: bool, has_data: bool, disk: Disk, zone: Zone
) -> None:
    if has_data:
        subprocess.run(["mkswap", disk.device], check=True, capture_output=True)
    zone.volume({**TAGS, NEW: "yes"} if is_new else TAGS)
    zone.host().answer = disk.take_over()
    zone.pass_by(ORPHAN_S + 10 * POLL_S)
    assert [KEPT in each.tags for each in zone.volumes().values()] == ([] if is_new and not has_data else [True])


def test_a_volume_that_is_no_spool_is_refused_with_the_reason(disk: Disk) -> None:
    subprocess.run(["mkswap", disk.device], check=True, capture_output=True)
    assert disk.take_over() == f"{disk.device} holds swap, not a spool: nothing was written to it"


def test_segments_that_cannot_be_shipped_are_named_and_stay_on_their_volume(disk: Disk) -> None:
    disk.holds(corrupt)
    assert disk.take_over() == f"cannot be shipped: {SPOOL}-w02-0000000001"
    assert {event(1), event(2)} <= set(disk.shipper.gateway.events())
    assert subprocess.run(["findmnt", disk.device], capture_output=True).returncode


def test_the_request_is_tried_again_if_the_shipper_dies(disk: Disk, monkeypatch: pytest.MonkeyPatch) -> None:
    disk.holds(sealed)
    with monkeypatch.context() as patched:
        patched.setattr(disk.program, "shipped", lambda volume: 137)
        assert disk.take_over() == ""
    assert disk.take_over() == "shipped"
    assert set(disk.shipper.gateway.events()) == {event(1), event(2)}


def test_links_on_an_adopted_spool_are_not_followed(disk: Disk) -> None:
    victim = disk.folder / "victim"
    victim.touch()
    victim.chmod(0o600)

    def linked(spool: Path) -> None:
        sealed(spool)
        (spool / "link").symlink_to(victim)

    disk.holds(linked)
    monkey = pytest.MonkeyPatch()
    with contextlib.ExitStack() as stack:
        stack.callback(monkey.undo)
        monkey.setattr(disk.program, "OWNER", "nobody")
        disk.take_over()
    assert victim.stat().st_uid == 0


def test_the_ledger_includes_adopted_spools(disk: Disk, monkeypatch: pytest.MonkeyPatch) -> None:
    disk.holds(sealed)
    monkeypatch.setattr(disk.program, "shipped", lambda volume: 137)  # it is at work, or the store is away
    disk.take_over()
    command = [sys.executable, "-m", "primetime.agents.shipper.spool_survey", "--config", str(disk.shipper.config)]
    output = subprocess.run(command, input="{}", capture_output=True, text=True, check=True).stdout
    found = json.loads(output)
    assert found["last"] == {f"{SPOOL}-w01": 1}
    assert found["segments"][f"{SPOOL}-w01-0000000001"]["events"] == 2
