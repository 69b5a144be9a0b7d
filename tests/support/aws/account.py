"""An AWS account that enforces policies: the operator has the output of `export iam-policy`, an instance its role."""

import contextlib
import json
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from botocore.credentials import Credentials
from moto.core import DEFAULT_ACCOUNT_ID

from primetime.core.paths import REPO
from primetime.drivers.aws import credentials
from primetime.drivers.aws.errors import AlreadyExists
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.boot import config_bundle
from primetime.providers.ec2.hosts import live
from primetime.providers.ec2.resources import step_context
from primetime.providers.ec2.resources.existing import Aws, aws
from primetime.topology import Topology, parse
from primetime.topology.ec2 import names as ec2_names
from primetime.topology.secrets import topology as secrets
from tests.support.aws.authority import Authority
from tests.support.aws.moto_server import IMAGE, REGION, Moto
from tests.support.aws.proxy import Proxy, proxy_before
from tests.support.simulated_ec2.hooks import acting

OPERATOR, ADMINISTRATOR = "operator", "administrator"
TEXT = f"""\
name: evening
provider: ec2
region: {REGION}
zones: [{REGION}a, {REGION}b]
network: 10.40.0.0/20
image: {IMAGE}
controllers: [203.0.113.7/32]
shows: [quiz]
partial: true
groups:
  collector:
    {{roles: [collector, shipper, guard], size: c6i.large, cores: 2, memory_mb: 4096, min: 2, max: 4, spool_gb: 20}}
  master: {{roles: [hdfs/namenode], size: m6i.large, cores: 2, memory_mb: 8192, count: 1, disk_gb: 20}}
"""


@dataclass
class StrictAccount:
    """Chooses the caller of all drivers that are created afterwards."""

    proxy: Proxy
    authority: Authority
    folder: Path
    patch: pytest.MonkeyPatch

    def declare(self, text: str = TEXT) -> Topology:
        """Write a topology's file, grant the operator the policy that the command prints, and set given secrets."""
        file = self.folder / "topology.yml"
        file.write_text(text)
        words = ["export", "iam-policy", "-t", str(file), "--account", DEFAULT_ACCOUNT_ID]
        done = subprocess.run([sys.executable, "-m", "primetime", *words], cwd=REPO, capture_output=True, text=True)
        assert done.returncode == 0, done.stderr
        assert "amounts to administrator access" in done.stderr
        self.authority.users[OPERATOR] = json.loads(done.stdout)
        topology, parameters = parse(text, str(file)), self.as_user(OPERATOR).parameters
        for name, (_, secret) in secrets.declared(topology).items():
            if not secret.random_bytes:
                with contextlib.suppress(AlreadyExists):
                    parameters.put_parameter(ec2_names.parameters(topology.name) + name, "given", {})
        return topology

    def up(self, text: str = TEXT) -> Topology:
        """Declare a topology, and create it as the operator."""
        topology = self.declare(text)
        up_down.up(self.as_user(OPERATOR), topology, lambda _: None, wait=False)
        return topology

    def as_user(self, key: str) -> Aws:
        self.patch.setattr(credentials, "shared", lambda: Credentials(key, "secret"))
        return aws(REGION)

    def as_instance(self, topology: Topology, group: str) -> tuple[Aws, str]:
        """The services as the first instance of a group sees them, and its id."""
        instance = next(each.id for each in live.machines(self.as_user(ADMINISTRATOR), topology) if each.group == group)
        self.authority.instances[instance] = ec2_names.role(REGION, topology.name, group)
        return self.as_user(instance), instance


@pytest.fixture
def account(moto: Moto, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[StrictAccount]:
    """An empty account. Bundles have a few bytes, and waits are short."""

    def files(topology: Topology, making: Path, progress: Any) -> list[config_bundle.File]:
        (making / "tree.tar").write_text("a tree")
        return [config_bundle.File("tree", making / "tree.tar")]

    monkeypatch.setattr(config_bundle, "files", files)
    monkeypatch.setattr(step_context, "FIRST_RETRY_S", 0.01)
    monkeypatch.setattr(step_context, "PROPAGATION_S", 10.0)
    with proxy_before(moto.url) as proxy, acting():
        monkeypatch.setenv("AWS_ENDPOINT_URL", proxy.url)
        everything = {"Statement": [{"Effect": "Allow", "Action": "*", "Resource": "*"}]}
        proxy.authority = Authority({ADMINISTRATOR: everything})
        yield StrictAccount(proxy, proxy.authority, tmp_path, monkeypatch)
