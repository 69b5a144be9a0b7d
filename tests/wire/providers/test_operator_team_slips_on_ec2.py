"""A team's slips on moto, judged by the bundle of the next member. `--seed` draws another order."""

import random

import boto3
import pytest
import yaml

from primetime import cli
from primetime.core import notices
from primetime.core.terminal.console import Console
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.boot import config_bundle
from tests.support import seeds
from tests.support.aws.bundles import bundled_topology, only_topology
from tests.support.aws.moto_server import REGION
from tests.support.aws.rolling import GROUP, SimulatedGroup
from tests.support.aws.show_day import EVENING
from tests.support.aws.topologies import QUIET
from tests.support.simulated_ec2.hooks import acting
from tests.support.slipping_team import FILE, TeamWalk
from tests.support.team import new_key

pytestmark = pytest.mark.release


class OnEc2(TeamWalk):
    applying = ("up --yes --no-wait",)

    def __init__(self, folder, capsys):
        self.capsys = capsys
        self.group = SimulatedGroup(up_down.services(EVENING), boto3.client("autoscaling", REGION))
        operators = {"first": new_key(folder / ".ssh/id_ed25519"), "former": new_key(folder / "key")}
        super().__init__(folder, yaml.safe_load(QUIET) | {"operators": operators}, random.Random(seeds.seed))

    def run(self, clone, line):
        self.group.asked = 0
        code = cli._run([*line.split(), "-t", str(clone / FILE)], Console())
        notices.listen(lambda _: None)
        self.group.turn()
        return code, "".join(self.capsys.readouterr())

    def admits_former(self):
        return "former" in bundled_topology(GROUP)["operators"]

    def observe(self):
        return super().observe() | {"lacks the show": "final" not in bundled_topology(GROUP)["shows"]}

    def add_host(self):
        self.must(self.behind, "scale collector 3 --no-wait")


def test_only_a_step_that_asks_for_it_admits_a_key_or_lifts_a_protection(moto, tmp_path, monkeypatch, capsys):
    for name, value in {"HOME": tmp_path, "PRIMETIME_HOME": tmp_path / "home", "SSH_AUTH_SOCK": ""}.items():
        monkeypatch.setenv(name, str(value))
    walk = OnEc2(tmp_path, capsys)
    monkeypatch.setattr(config_bundle, "files", only_topology)
    monkeypatch.setattr("primetime.providers.ec2.scaling.roll.SOAK_S", 0.0)
    monkeypatch.setattr("primetime.providers.ec2.scaling.roll.pause", walk.group.turn)
    with acting():
        walk.walk()
