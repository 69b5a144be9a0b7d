"""The keys of docs/run/first-show.md are switched on and off on a running cluster: moto, with the exported policy."""

import os
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from typing import Any

import boto3
import pytest
import yaml

from primetime.core.errors import NotAsDeclared
from primetime.core.guards.refusals import DataProtected
from primetime.core.terminal.console import Console
from primetime.drivers.aws.errors import PermissionMissing
from primetime.inventory.records import guard_record
from primetime.providers.base import DownOptions, UpOptions
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.resources.lookup import find
from primetime.topology import Topology
from primetime.workflows.lifecycle.down import down, remove_nodes
from primetime.workflows.lifecycle.up import up
from tests.support.aws.account import ADMINISTRATOR, OPERATOR, StrictAccount, account
from tests.support.aws.moto_server import REGION, Moto
from tests.support.docs.first_show_page import EC2, KEY, NAME, OPTIONAL_KEYS, filled_in, without
from tests.support.simulated_ec2.balancer import listeners
from tests.support.team import new_key

pytestmark = pytest.mark.release

__all__ = ["account"]


@dataclass
class Team:
    account: StrictAccount
    moto: Moto
    page: dict[str, Any]
    topology: Topology | None = None

    def client(self, service: str) -> Any:
        return boto3.client(service, region_name=REGION, endpoint_url=self.moto.url)

    def create(self, data: dict[str, Any]) -> dict[Any, Any]:
        """The state of a cluster that is created so in a new account."""
        self.moto.reset()
        self.client("route53").create_hosted_zone(Name="example.org", CallerReference="1")
        self.up(data)
        return self.state()

    def up(self, data: dict[str, Any], policy: Any = None) -> None:
        """With the policy of this topology, and `policy` beside it."""
        self.topology = self.account.declare(yaml.safe_dump(data, sort_keys=False))
        self.account.authority.users[OPERATOR]["Statement"] += policy["Statement"] if policy else []
        up(self.topology, UpOptions(yes=True, wait=False))

    def switch(self, data: dict[str, Any]) -> dict[Any, Any]:
        """The state after a change that has kept every instance and volume. It follows the advice of a refusal."""
        before, earlier = self.machines(), self.account.authority.users[OPERATOR]
        try:
            self.up(data)
        except PermissionMissing as refusal:
            assert refusal.permission.startswith("route53:") and "keep the earlier policy" in str(refusal)
            self.up(data, earlier)
            self.up(data)
        assert up_down.make_plan(self.account.as_user(OPERATOR), self.topology).clear
        assert before <= self.machines()
        return self.state()

    def machines(self) -> set[str]:
        volumes = self.client("ec2").describe_volumes()["Volumes"]
        return {f"{use['InstanceId']} {use['VolumeId']}" for volume in volumes for use in volume["Attachments"]}

    def state(self) -> dict[Any, Any]:
        """Without what AWS chooses, and without what stays: earlier bundles, secrets and recorded keys."""
        found = find(self.account.as_user(ADMINISTRATOR), NAME)
        guards = guard_record.read(self.topology)
        [zone] = self.client("route53").list_hosted_zones()["HostedZones"]
        records = self.client("route53").list_resource_record_sets(HostedZoneId=zone["Id"])["ResourceRecordSets"]
        return {
            key: {name: value for name, value in thing.values.items() if name not in ("address", "subnet", "public")}
            for key, thing in found.items()
            if thing.kind not in ("bundle", "parameter")
        } | {
            "ports": {listener.port: listener.to_port for listener in listeners()},
            "records": sorted((record["Name"], record["Type"]) for record in records),
            "guards": replace(guards, id="", operators=guards.operators if guards.has_operators else {}),
        }


@pytest.fixture
def team(account, moto, tmp_path, monkeypatch):
    (tmp_path / "ssh").write_text("#!/bin/sh\nexit 255\n")  # moto invents the addresses of its instances
    (tmp_path / "ssh").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.setenv("PRIMETIME_CACHE", str(tmp_path / "cache"))
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("SSH_AUTH_SOCK", raising=False)
    account.proxy.answers["GetServiceQuota"] = lambda asked: (200, b'{"Quota": {"Value": 640}}')
    own = {KEY: new_key(tmp_path / ".ssh/id_ed25519"), "2027-03-06": f"{datetime.now(UTC) + timedelta(days=3):%F}"}
    return Team(account, moto, filled_in(EC2, own))


def test_all_keys_at_once(team):
    complete, bare = team.create(team.page), team.create(without(team.page, *OPTIONAL_KEYS))
    assert (bare["ports"], complete["ports"]) == ({80: 8080, 8080: 8080}, {443: 8443, 8443: 8443})
    assert team.switch(team.page) == complete
    assert team.switch(without(team.page, *OPTIONAL_KEYS)) == bare


def test_other_values_of_the_keys(team):
    team.create(team.page)
    other = without(team.page) | {"dns": "quiz.example.org", "controllers": ["203.0.113.8/32"], "shows": ["drill"]}
    other["settings"] |= {"collector_names": ["quiz.example.org"], "collector_port": 8081, "collector_https_port": 8444}
    other["groups"]["collector"] |= {"max": 10, "size": ["c6a.large", "c6i.large"]}
    assert team.switch(other) == team.create(other)


def test_a_group_grows_while_all_hosts_stay_in_their_zones(team):
    before = team.create(team.page)
    team.page["groups"]["store"]["count"] = 5
    after = team.switch(team.page)
    assert all(after[key] == values for key, values in before.items() if key[0] == "node")
    assert after["node", "store-4"]["zone"] != after["node", "store-5"]["zone"]


def test_another_network_is_refused_with_a_way_that_keeps_the_data(team):
    before = team.create(team.page)
    for change in ({"network": "10.41.0.0/20"}, {"zones": team.page["zones"][:2]}):
        with pytest.raises(NotAsDeclared, match=r"take a backup, .*ec2.md#create-it-again"):
            team.up(team.page | change)
        assert team.state() == before
    team.up(without(team.page, "protect_data"))
    assert down(team.topology, DownOptions(yes=True, purge=True, leave_spools=True)).left == []
    team.up(team.page | {"network": "10.41.0.0/20"})
    assert team.state()["network", NAME] == {"cidr": "10.41.0.0/20"}


def test_down_lists_no_losses_if_only_the_cluster_s_record_protects_the_data(team, capsys):
    team.create(team.page)
    edited = replace(team.topology, protect_data=False)
    capsys.readouterr()
    with pytest.raises(DataProtected):
        down(edited, DownOptions(ask=pytest.fail), reporter=Console())
    with pytest.raises(DataProtected):
        remove_nodes(edited, ["store-3"], DownOptions(purge=True), reporter=Console())
    assert capsys.readouterr().out == ""
