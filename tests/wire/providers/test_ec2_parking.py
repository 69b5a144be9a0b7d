"""Parking and waking against moto, with the exported policy.

moto's instances do not boot, so ssh, the ledger and the backup have stand-ins that record their order.
tests/machine/test_first_show_on_ec2.py has the real ones.
"""

import json
import os
import re
import socket
import subprocess
import sys
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from types import SimpleNamespace

import boto3
import pytest
import yaml

from primetime.certificates import pem
from primetime.cli import _run
from primetime.core import notices, ssh
from primetime.core.errors import NotAsDeclared, PrimetimeError, UsageError
from primetime.core.guards.refusals import Frozen, ShowOnAir
from primetime.core.messages.progress import SILENT
from primetime.core.records.verdict import Verdict
from primetime.core.terminal.console import Console
from primetime.drivers.aws.autoscaling_types import ScheduledAction
from primetime.drivers.aws.parameters import tagged
from primetime.drivers.aws.tags import NAME, OWNER
from primetime.inventory import availability
from primetime.project.aws_trial import declaration, steps
from primetime.project.aws_trial.trial import Trial
from primetime.providers.base import DownOptions, UpOptions
from primetime.providers.ec2 import parking as ec2_parking
from primetime.providers.ec2 import parking_record, undeclared, up_down
from primetime.providers.ec2.hosts import live
from primetime.providers.ec2.parking_record import Phase
from primetime.providers.ec2.resources.lookup import find
from primetime.providers.ec2.scaling import change_freeze
from primetime.topology import Topology, parse
from primetime.topology.ec2.names import EXPIRY_ACTION
from primetime.topology.secrets import topology as secrets
from primetime.workflows.credentials import certificate
from primetime.workflows.ec2 import parking
from primetime.workflows.guards.policy import Overrides
from primetime.workflows.lifecycle.down import down
from primetime.workflows.lifecycle.plan import plan
from primetime.workflows.lifecycle.up import up
from tests.support.aws.account import OPERATOR, TEXT
from tests.support.aws.answers import Answers
from tests.support.aws.moto_server import REGION
from tests.support.aws.rolling import SimulatedGroup
from tests.support.aws.show_day import Crash
from tests.support.aws.wire import FIXTURES, query_error
from tests.support.checkouts import RELEASES, checkout, upgrades_since

pytestmark = pytest.mark.release


def with_show(ahead: timedelta) -> str:
    show = f"name: quiz, start: '{datetime.now(UTC) + ahead:%Y-%m-%d %H:%M}', time_zone: UTC, lasts: 1h"
    text = TEXT.replace("[quiz]", f"[{{{show}, updates: 5e4, within: 5s}}]")
    text = text.replace("hdfs/namenode", "hdfs/namenode, hbase/master, hbase/thrift")
    return text + "protect_data: true\nbackup: {to: 's3://safe/evening', every: 1d}\n"


AWAKE, KEY = with_show(timedelta(days=3)), "parked: true\n"
PARKED = AWAKE + KEY


@dataclass
class Evening:
    """`refusing`: the collectors that have the drain file. `verdicts`: the ledger's next answers."""

    group: SimulatedGroup
    file: Path
    log: list[str] = field(default_factory=list)
    refusing: set[str] = field(default_factory=set)
    verdicts: list[Verdict] = field(default_factory=list)

    def declare(self, text: str) -> Topology:
        self.file.write_text(text)
        return parse(text, str(self.file))

    def up(self, text: str, **overrides):
        reporter = SimpleNamespace(stage=SILENT.stage, print=print, progress=self.progress)
        options = UpOptions(yes=True, wait=False)
        created = up(self.declare(text), options, overrides=Overrides(**overrides), reporter=reporter)
        self.group.turn()
        return created

    def progress(self, text: str) -> None:
        if text.startswith("waiting"):
            self.group.turn()

    def note(self, step: str) -> None:
        self.log.append(f"{step} with {len(self.serving())} of {len(self.group.serving())}")

    def serving(self) -> set[str]:
        return {f"collector-{member}" for member in self.group.serving()} - self.refusing

    def ssh(self, host: ssh.Host, script: str) -> subprocess.CompletedProcess[bytes]:
        if "draining" in script:
            (self.refusing.add if "touch" in script else self.refusing.discard)(host.name)
        elif script.startswith("systemctl stop"):
            self.note(script.split()[2])
        return subprocess.CompletedProcess([], 0, b"", b"")

    def check_ledger(self, *_, **__):
        self.note("ledger")
        verdict = self.verdicts.pop(0) if self.verdicts else Verdict.proved("all")
        return SimpleNamespace(verdict=verdict, waiting=list)

    def state(self) -> tuple[Phase, int, int]:
        """The recorded phase, the running machines, and the collectors that accept events."""
        given = self.group.services, parse(AWAKE, str(self.file))
        return parking_record.read(*given), len(live.machines(*given)), len(self.serving())


@pytest.fixture
def evening(account, moto, tmp_path, monkeypatch):
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    file, resolve = Path(account.up(AWAKE).file), socket.getaddrinfo
    client = boto3.client("autoscaling", region_name=REGION, endpoint_url=moto.url)
    made = Evening(SimulatedGroup(account.as_user(OPERATOR), client), file)

    def only_moto(host, *more, **named):
        assert host in ("127.0.0.1", "localhost")
        return resolve(host, *more, **named)

    monkeypatch.setattr(socket, "getaddrinfo", only_moto)
    monkeypatch.setattr(availability, "_answers", lambda *_: True)
    monkeypatch.setattr(ssh.Host, "attempt", lambda host, script, *_, **__: made.ssh(host, script))
    monkeypatch.setattr(parking.ledger, "check_ledger", made.check_ledger)
    monkeypatch.setattr(parking.backup, "back_up", lambda *_, **__: made.note("backup"))
    for module, name in (
        (parking, "OPEN_REQUESTS_S"),
        (parking, "STORED_S"),
        (ec2_parking, "POLL_S"),
        (undeclared, "POLL_S"),
    ):
        monkeypatch.setattr(module, name, 0)
    made.group.turn()
    yield made
    assert account.authority.refused == []


def test_a_cluster_parks_in_order_says_so_and_wakes_with_the_same_resources(evening, capsys):
    def resources():
        return {key: (thing.id, thing.values) for key, thing in find(evening.group.services, "evening").items()}

    before, planned = resources(), plan(evening.declare(PARKED))
    assert evening.up(PARKED).changed == len(planned.steps) == 4
    assert evening.log == [
        *("ledger with 2 of 2", "ledger with 0 of 2", "backup with 0 of 2", "ledger with 0 of 0"),
        *(f"primetime-{unit} with 0 of 0" for unit in ("hbase-thrift", "hbase-master", "hdfs-namenode")),
    ]
    assert evening.state() == (Phase.PARKED, 0, 0) and evening.group.group()["DesiredCapacity"] == 0
    assert (plan(evening.declare(PARKED)).steps, evening.up(PARKED).changed) == ([], 0)
    lines = (
        "converge",
        "verify",
        "scale collector 3",
        "roll --yes",
        "show freeze",
        "show ready quiz",
        "logs",
        "patch --yes",
    )
    errors = {}
    for line in (*lines, "events quiz", "rehearse", "show report quiz", "ssh master-1", "maintain master-1 --for 1h"):
        code = _run([*line.split(), "-t", str(evening.file)], Console())
        errors[line] = f"{code} {capsys.readouterr().err}"
    assert {line: text for line, text in errors.items() if not re.match(r"(?s)2 .*evening is parked", text)} == {}
    assert "evening is parked, and up wakes it" in plan(evening.declare(AWAKE)).lines
    evening.up(AWAKE)
    assert (evening.state(), resources()) == ((Phase.WAKING, 3, 2), before)


# Runs in the clone of a release, with that release's stand-ins. Prints the policy that it has exported.
PARK_IN_RELEASE = """
import json, pathlib, sys, types, pytest
from tests.support.aws.account import OPERATOR, StrictAccount
if sys.argv[4] == "0.11.0":
    from primetime.machines.ec2 import config_bundle
    from tests.wire.machines import test_ec2_parking as parking
else:
    from primetime.providers.ec2.boot import config_bundle
    from tests.wire.providers import test_ec2_parking as parking

folder, url, parking.AWAKE = pathlib.Path(sys.argv[1]), sys.argv[2], sys.argv[3]
(folder / "tree.tar").write_text("an earlier tree")
config_bundle.files = lambda *_: [config_bundle.File("tree", folder / "tree.tar")]
account = StrictAccount(None, types.SimpleNamespace(users={}), folder, pytest.MonkeyPatch())
evening = next(parking.evening.__wrapped__(account, types.SimpleNamespace(url=url), folder, account.patch))
evening.up(parking.AWAKE + parking.KEY)
print(json.dumps(account.authority.users[OPERATOR]))
"""


@pytest.mark.parametrize("release", upgrades_since("0.11.0"))
def test_a_cluster_that_a_release_has_parked_stays_so_and_wakes_with_its_policy(evening, account, moto, release):
    moto.reset()
    done = subprocess.run(
        [sys.executable, "-c", PARK_IN_RELEASE, account.folder, moto.url, AWAKE, release],
        cwd=checkout(account.folder / "release", RELEASES[release]),
        env=os.environ | {"PYTHONPATH": "", "AWS_ENDPOINT_URL": moto.url},
        stdout=subprocess.PIPE,
        check=True,
    )
    account.authority.users[OPERATOR] = json.loads(done.stdout.splitlines()[-1])
    master = find(evening.group.services, "evening")["node", "master-1"].id
    assert evening.state() == (Phase.PARKED, 0, 0)
    assert (plan(evening.declare(PARKED)).steps, evening.up(PARKED).changed) == ([], 0)
    evening.up(AWAKE)
    assert evening.state() == (Phase.WAKING, 3, 2)
    assert find(evening.group.services, "evening")["node", "master-1"].id == master


def test_a_refused_parking_leaves_the_collectors_serving(evening, monkeypatch):
    def assert_refused(error, text, topology=PARKED, **overrides):
        with pytest.raises(error, match=text):
            evening.up(topology, **overrides)
        assert evening.state() == (Phase.AWAKE, 3, 2)

    assert_refused(ShowOnAir, "so parking is refused", with_show(timedelta()) + KEY, during_show=True)
    assert_refused(ShowOnAir, "is on air from", with_show(timedelta(hours=1)) + KEY)
    assert_refused(ShowOnAir, "nothing wakes a parked cluster", with_show(timedelta(hours=40)) + KEY)
    refusals = str(plan(evening.declare(with_show(timedelta()) + KEY)).refused)
    assert "so parking is refused" in refusals and "add --during-show" not in refusals
    assert_refused(
        PrimetimeError,
        "differs from its file in master-2",
        PARKED.replace("count: 1", "count: 2").replace("hdfs/namenode, ", ""),
    )
    evening.verdicts = [Verdict.not_proved("a spool cannot be read")]
    assert_refused(NotAsDeclared, "a spool cannot be read")
    evening.verdicts = [Verdict.proved("all"), Verdict.failed("a segment is lost")]
    assert_refused(NotAsDeclared, "a segment is lost")
    monkeypatch.setattr(parking.backup, "back_up", Answers(PrimetimeError("no such bucket")))
    assert_refused(PrimetimeError, "no such bucket")
    change_freeze.freeze(evening.group.services, evening.declare(AWAKE), True)
    assert_refused(Frozen, "so parking is refused", during_show=True)
    assert_refused(Frozen, "so parking is refused")
    change_freeze.freeze(evening.group.services, evening.declare(AWAKE), False)
    tags = tagged("volume", {OWNER: "evening", NAME: "collector"})
    evening.group.services.ec2.connection.invoke("CreateVolume", AvailabilityZone=f"{REGION}a", Size=1, **tags)
    assert_refused(NotAsDeclared, "the spools of lost members may hold events")


@pytest.mark.parametrize("phase", [Phase.EMPTYING, Phase.STOPPING, Phase.PARKED])
def test_a_parking_that_dies_before_a_phase_continues_in_either_direction(evening, monkeypatch, phase):
    write = parking_record.write

    def die(services, topology, written):
        if written is phase:
            raise Crash
        write(services, topology, written)

    for text, state in (AWAKE, (Phase.WAKING, 3, 2)), (PARKED, (Phase.PARKED, 0, 0)):
        evening.log.clear()
        with monkeypatch.context() as patch, pytest.raises(Crash):
            patch.setattr(parking_record, "write", die)
            evening.up(PARKED)
        assert re.search("is not finished|up wakes it", "".join(plan(evening.declare(AWAKE)).lines))
        evening.up(text)
        assert evening.state() == state and "backup with 0 of 2" in evening.log


def test_a_parked_cluster_can_be_deleted_without_waking(evening):
    evening.up(PARKED)
    evening.up(unprotected := PARKED.replace("protect_data: true\n", ""))
    assert down(evening.declare(unprotected), DownOptions(yes=True, purge=True)).left == []
    with pytest.raises(UsageError, match="does not exist, so it cannot be parked"):
        evening.up(unprotected)


def test_no_host_wakes_before_an_expired_certificate_is_replaced(evening, monkeypatch):
    def issue(*_):
        bundle = pem.read("".join(declaration.long_certificate("vote.show.test")))
        secrets.store(evening.declare(https)).set({certificate.SECRET: bundle.line})
        return bundle

    https = AWAKE + "settings:\n  collector_certificate: given\n  collector_names: [vote.show.test]\n"
    acme = https + "  collector_acme_dns: route53\n"
    evening.up(PARKED)
    with monkeypatch.context() as patch:
        patch.setattr(declaration, "datetime", SimpleNamespace(now=lambda zone: datetime.now(zone) - timedelta(91)))
        issue()
    monkeypatch.setattr(certificate, "_issue_if_due", Answers(PrimetimeError("the issuer is down")))
    for text in (https, acme):
        with pytest.raises(UsageError, match=r"expired on .*, so no host was started.*certificate set"):
            evening.up(text)
    assert evening.state() == (Phase.PARKED, 0, 0)
    monkeypatch.setattr(certificate, "_issue_if_due", issue)
    certificate.require_valid(evening.declare(acme), SILENT)
    certificate.require_valid(evening.declare(https), SILENT)


def test_a_member_in_standby_is_refused_before_any_change(evening, moto):
    scaling, services = boto3.client("autoscaling", region_name=REGION, endpoint_url=moto.url), evening.group.services
    member = min(evening.group.serving())
    scaling.enter_standby(
        AutoScalingGroupName="evening-collector", InstanceIds=[member], ShouldDecrementDesiredCapacity=False
    )
    evening.group.turn()
    before, topology = evening.state(), evening.declare(AWAKE)
    without = replace(
        topology, cloud=replace(topology.cloud, groups=tuple(each for each in topology.cloud.groups if not each.scales))
    )
    for command in (
        lambda: evening.up(PARKED),
        lambda: up_down.down(services, "evening", print, guarded=["collector"]),
        lambda: undeclared.remove(services, without, ["collector"], print),
    ):
        with pytest.raises(PrimetimeError, match=f"exit-standby .* {member}"):
            command()
    assert (evening.state(), evening.log) == (before, [])


def test_a_protected_member_without_a_guard_is_refused_before_any_change(evening):
    member, unguarded = min(evening.group.serving()), PARKED.replace("shipper, guard", "shipper")
    evening.group.services.scaling.ex_protect_members("evening-collector", [member], True)
    assert plan(evening.declare(PARKED)).refused == []
    with pytest.raises(PrimetimeError, match=f"--no-protected-from-scale-in .* {member}"):
        evening.up(unguarded)
    assert (evening.state(), evening.log) == ((Phase.AWAKE, 3, 2), [])


def test_a_removal_that_fails_later_says_that_votes_are_refused(evening, account):
    notices.listen((sent := []).append)
    account.proxy.answers["UpdateAutoScalingGroup"] = lambda _: (400, query_error("ValidationError").encode())
    with pytest.raises(PrimetimeError):
        up_down.down(evening.group.services, "evening", print, guarded=["collector"])
    assert "the removal of evening has begun, so expect votes to be refused" in sent


def test_a_failed_parking_a_reservation_and_a_near_show_are_reported(evening, account, capsys):
    notices.listen((sent := []).append)
    account.proxy.answers["UpdateAutoScalingGroup"] = lambda _: (400, query_error("ValidationError").encode())
    with pytest.raises(PrimetimeError):
        evening.up(PARKED)
    assert not evening.serving() and any("all votes are refused" in text for text in sent)
    del account.proxy.answers["UpdateAutoScalingGroup"]
    reserved = (FIXTURES / "DescribeCapacityReservation.xml").read_bytes()
    account.proxy.answers["DescribeCapacityReservation"] = lambda _: (200, reserved)
    assert "8,250 reserved units outside a show, for about 49.50" in evening.up(PARKED).lines[0]
    assert plan(evening.declare(PARKED)).details["shows_at_risk"] == []
    evening.declare(with_show(timedelta(hours=40)) + KEY)
    for command, code in ("plan", 0), ("status", 3):
        capsys.readouterr()
        assert _run([command, "-t", str(evening.file)], Console()) == code
        assert re.search(r"(?s)warning: quiz needs its machines.*8,250 reserved", capsys.readouterr().out)


def test_the_trial_cancels_its_show_parks_and_wakes(evening):
    def run(*words):
        evening.up(evening.file.read_text(), during_show="--during-show" in words)
        states.append(evening.state())
        return {"probes": ["moto's hosts take none"]}

    text, services, states = with_show(timedelta(minutes=10)), evening.group.services, []
    evening.up(text, during_show=True)
    trial = Trial(services, yaml.safe_load(text), declaration.SMALL, datetime.now(UTC) + timedelta(hours=3), print)
    trial.run, trial.declare = run, lambda **keys: evening.declare(yaml.safe_dump(trial.data | keys, sort_keys=False))
    services.scaling.ex_put_scheduled_action(trial.group, ScheduledAction(EXPIRY_ACTION, 0, 0, 0, trial.expires))
    steps.park_and_wake(trial)
    assert states == [(Phase.AWAKE, 3, 2), (Phase.PARKED, 0, 0), (Phase.WAKING, 3, 2)]
    assert list(services.scaling.ex_list_scheduled_actions()) == [(trial.group, EXPIRY_ACTION)]
