"""A new member configures itself while a fixed node is terminated, with the permissions of its role."""

import pytest

from primetime.core.errors import UsageError
from primetime.inventory.host_data import groups_of
from primetime.providers.ec2.hosts import live, lost_nodes
from primetime.topology.ec2 import names as ec2_names
from tests.support.aws.account import ADMINISTRATOR, TEXT, StrictAccount

CACHES = TEXT + "  cache: {roles: [redis], size: m6i.large, cores: 2, memory_mb: 8192, count: 2}\n"


def test_only_a_member_leaves_out_a_node_and_only_one_that_has_existed(account: StrictAccount) -> None:
    topology = account.up(CACHES)
    administrator = account.as_user(ADMINISTRATOR)
    machines = {each.name: each for each in live.machines(administrator, topology)}
    lost, ask = machines["cache-2"].id, administrator.ec2.connection.invoke
    ask("ModifyInstanceAttribute", InstanceId=lost, DisableApiTermination={"Value": False})
    ask("TerminateInstances", InstanceIds=[lost])

    def redis_hosts_seen_by(group: str) -> list[str]:
        services, instance = account.as_instance(topology, group)
        account.patch.setattr(lost_nodes, "_is_this_machine", lambda machine: machine.id == instance)
        name = next(each.name for each in machines.values() if each.id == instance)
        [(_, data)] = groups_of(live.inventory(topology, services, here=True), name)["all"]
        return [peer["name"] for peer in data["cluster"]["redis"]]

    with pytest.raises(UsageError, match="cache-2 not running"):  # it has never booted
        redis_hosts_seen_by("collector")
    (account.folder / "key").write_text("ssh-ed25519 AAAA")
    account.as_user(ADMINISTRATOR).keep(topology.name, ec2_names.host_key("cache", lost), account.folder / "key")
    assert redis_hosts_seen_by("collector") == ["cache-1"]
    with pytest.raises(UsageError, match="cache-2 not running"):
        redis_hosts_seen_by("master")
    assert account.authority.refused == []


def test_a_machine_recognises_itself_by_its_address() -> None:
    own, other = (live.Machine("i-1", "a", "a", address, "") for address in ("127.0.0.1", "192.0.2.1"))
    assert (lost_nodes._is_this_machine(own), lost_nodes._is_this_machine(other)) == (True, False)
