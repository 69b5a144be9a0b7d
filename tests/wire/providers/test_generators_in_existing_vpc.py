"""Generators in a company's account: its private subnets, its tags and its jump host."""

from pathlib import Path

from primetime.drivers.aws.parameters import untagged
from primetime.providers.ec2 import generators
from primetime.providers.ec2.hosts import live
from primetime.topology.ec2 import names as ec2_names
from tests.support.aws.account import OPERATOR, TEXT, StrictAccount
from tests.support.aws.company import JUMP_ADDRESS, NETWORK, company
from tests.support.aws.moto_server import Moto


def test_generators_use_the_company_s_subnets_tags_and_jump_host(account: StrictAccount, moto: Moto) -> None:
    account.patch.setenv("PRIMETIME_HOME", str(account.folder / "home"))
    theirs, text = company(moto.url), TEXT.replace("10.40.0.0/20", NETWORK).replace("203.0.113.7", JUMP_ADDRESS)
    topology = account.up(text + theirs.keys() + "access: {jump: ops@jump.example.test}\ntags: {team: tv}\n")
    services, key = account.as_user(OPERATOR), account.folder / "key"
    key.write_text("ssh-ed25519 AAAA")

    def upload_host_keys(_: str) -> None:
        for instance in generators.existing(services, topology.name):
            services.keep(topology.name, ec2_names.host_key("collector", instance), key)

    with generators.running(services, live.inventory(topology, services), 2, upload_host_keys) as found:
        instances = generators._describe_instances(services, topology.name).values()
        assert {each["SubnetId"] for each in instances} == set(theirs.private)
        for each in instances:
            assert untagged(each["Tags"])["team"] == "tv"
            host = f"Host generator-{each['InstanceId']}\n  HostName {each['PrivateIpAddress']}\n  ProxyCommand "
            assert host in Path(found.ssh_config).read_text()
    assert (generators.existing(services, topology.name), account.authority.refused) == ({}, [])
