"""Parking and waking against moto, with the exported policy.

moto's instances do not boot, so ssh, the ledger and the backup have stand-ins that record their order.
tests/machine/test_first_show_on_ec2.py has the real ones.
"""

from __future__ import annotations

import re
import socket
import subprocess
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from pathlib import Path
from types import SimpleNamespace

import boto3
import pytest

from primetime.certificates import pem
from primetime.cli import _run
from primetime.core import ssh
from primetime.core.console import Console
from primetime.core.errors import NotAsDeclared, PrimetimeError, UsageError
from primetime.core.progress import SILENT
from primetime.core.refusals import Frozen, ShowOnAir
from primetime.core.verdict import Verdict
from primetime.drivers.aws.query_protocol import tagged
from primetime.drivers.aws.tags import NAME, OWNER
from primetime.inventory import availability
from primetime.inventory.ec2 import live, parking_record
from primetime.inventory.ec2.parking_record import Phase
from primetime.inventory.ec2.resources import find
from primetime.machines.ec2 import change_freeze, undeclared
from primetime.machines.ec2 import parking as ec2_parking
from primetime.machines.provider import DownOptions, UpOptions
from primetime.project.aws_trial import declaration
from primetime.topology import Topology, parse
from primetime.topology.secrets import topology as secrets
from primetime.workflows import certificate, cluster, parking
from primetime.workflows.policy import Overrides
from tests.support.aws.account import OPERATOR, TEXT
from tests.support.aws.answers import Answers
from tests.support.aws.moto_server import REGION
from tests.support.aws.rolling import SimulatedGroup
from tests.support.aws.show_day import Crash

pytestmark = pytest.mark.long


def with_show(ahead: timedelta) -> str:
    show = f"name: quiz, start: '{datetime.now(UTC) + ahead:%Y-%m-%d %H:%M}', time_zone: UTC, lasts: 1h"
    text = TEXT.replace("[quiz]", f"[{{{show}, updates: 5e5, within: 5s}}]")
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
        created = cluster.up(self.declare(text), options, overrides=Overrides(**overrides), reporter=reporter)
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
        return SimpleNamespace(report=SimpleNamespace(verdict=verdict, waiting=list))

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

    before, planned = resources(), cluster.plan(evening.declare(PARKED))
    assert evening.up(PARKED).changed == len(planned.steps) == 4
    assert evening.log == [
        *("ledger with 2 of 2", "ledger with 0 of 2", "backup with 0 of 2", "ledger with 0 of 0"),
        *(f"primetime-{unit} with 0 of 0" for unit in ("hbase-thrift", "hbase-master", "hdfs-namenode")),
    ]
    assert evening.state() == (Phase.PARKED, 0, 0) and evening.group.group()["MaxSize"] == 0
    assert (cluster.plan(evening.declare(PARKED)).steps, evening.up(PARKED).changed) == ([], 0)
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
    assert "evening is parked, and up wakes it" in cluster.plan(evening.declare(AWAKE)).lines
    evening.up(AWAKE)
    assert (evening.state(), resources()) == ((Phase.WAKING, 3, 2), before)


def test_a_refused_parking_leaves_the_collectors_serving(evening, monkeypatch):
    def assert_refused(error, text, topology=PARKED, **overrides):
        with pytest.raises(error, match=text):
            evening.up(topology, **overrides)
        assert evening.state() == (Phase.AWAKE, 3, 2)

    assert_refused(ShowOnAir, "so parking is refused", with_show(timedelta()) + KEY, during_show=True)
    refusals = str(cluster.plan(evening.declare(with_show(timedelta()) + KEY)).refused)
    assert "no option allows parking" in refusals and "--during-show" not in refusals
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
    assert_refused(Frozen, "no option allows parking")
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
        assert re.search("is not finished|up wakes it", "".join(cluster.plan(evening.declare(AWAKE)).lines))
        evening.up(text)
        assert evening.state() == state and "backup with 0 of 2" in evening.log


def test_a_parked_cluster_can_be_deleted_without_waking(evening):
    evening.up(PARKED)
    evening.up(unprotected := PARKED.replace("protect_data: true\n", ""))
    assert cluster.down(evening.declare(unprotected), DownOptions(yes=True)).left == []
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
