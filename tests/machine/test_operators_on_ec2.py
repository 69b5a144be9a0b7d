"""`operators` replace the shared key of an instance. moto has the instance, and a local host plays it."""

from pathlib import Path

import pytest
import yaml

from primetime.core.ssh import logins
from primetime.core.ssh.config import key_pair
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.boot import config_bundle
from primetime.providers.ec2.hosts.live import machines
from primetime.providers.ec2.hosts.ssh import private_key
from primetime.topology import parse
from primetime.topology.ec2 import names as ec2_names
from tests.conftest import Cli
from tests.support.aws.company import ZONES, company
from tests.support.aws.moto_server import OWN, REGION, Moto
from tests.support.team import Person, new_key

pytestmark = pytest.mark.release

NAME, PREFIX = "test-own-keys", "10.47.184"
LOCAL = f"""name: test-own-keys-host
provider: nspawn
image: bookworm
network: {PREFIX}.0/24
shows: [quiz]
partial: true
groups:
  cache: {{roles: [redis], memory_mb: 512, count: 1, addresses: [{PREFIX}.20]}}
"""
ON_EC2 = f"""name: {NAME}
provider: ec2
region: {REGION}
zones: [{", ".join(ZONES)}]
network: {PREFIX}.0/24
image: {OWN}
controllers: [{PREFIX}.1/32]
shows: [quiz]
partial: true
groups:
  cache: {{roles: [redis], size: t3.nano, cores: 2, memory_mb: 512, count: 1, addresses: [{PREFIX}.20]}}
"""


def test_only_listed_keys_log_in_until_the_list_is_removed(
    moto_server: Moto, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    moto_server.reset()
    for name, value in moto_server.environment().items():
        monkeypatch.setenv(name, value)
    monkeypatch.setattr(config_bundle, "files", lambda *_: [])
    subnets = [f"{PREFIX}.{start}/26" for start in range(0, 256, 64)]
    text = ON_EC2 + company(moto_server.url, f"{PREFIX}.0/24", subnets[:2], subnets[2:]).keys()
    first, second, local = Person(tmp_path / "first"), Person(tmp_path / "second"), Cli(tmp_path / "local.yml")

    def declare(**operators: str) -> None:
        for person in (first, second):
            person.topology.parent.mkdir(parents=True, exist_ok=True)
            (person.project / "primetime.toml").touch()
            person.topology.write_text(text + (yaml.safe_dump({"operators": operators}) if operators else ""))

    topology = parse(text, "production.yml")
    services = up_down.services(topology)
    up_down.up(services, topology, lambda _: None, wait=False)
    secret = services.parameters.get_parameter(ec2_names.parameters(NAME) + ec2_names.SSH)
    shared = key_pair(private_key(secret), ec2_names.key_comment(NAME))[1]
    local.topology.write_text(LOCAL)
    try:
        local.run("up", "--yes")
        boot = f"echo '{shared}' >>.ssh/authorized_keys; cat /etc/ssh/ssh_host_ed25519_key.pub"
        (tmp_path / "host.pub").write_text(local.ssh("cache-1", boot))
        services.keep(NAME, ec2_names.host_key("cache", machines(services, topology)[0].id), tmp_path / "host.pub")

        declare(stranger=new_key(tmp_path / "other"))
        assert "you have none of the keys" in first.run("up", "--yes", code=2)
        assert "so the earlier ones stay" in first.run("converge", code=1)

        declare(first=first.key, second=second.key)
        first.run("converge")
        assert second.json("converge")["changed"] == 0

        declare(first=first.key)
        assert first.json("converge")["changed"] == 1
        logins.close_cluster(second.folder / "home" / "ec2" / NAME)  # in the place of ten idle minutes
        assert "Permission denied" in second.run("ssh", "cache-1", "--", "true", code=255)  # with the shared key too

        declare()
        assert first.json("converge")["changed"] == 1
        second.run("ssh", "cache-1", "--", "true")
        assert [each["exit_code"] for each in second.json("history")["history"]] == [1, 0, 0, 0, 0]
    finally:
        assert local.json("down", "--yes", "--purge")["left"] == []
