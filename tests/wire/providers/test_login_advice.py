"""The step for a server that admits no login follows from what the real ssh says."""

from contextlib import closing

import pytest

from primetime.core import connections
from primetime.drivers.ssh import surveys
from primetime.providers.base import provider_for
from primetime.topology import load
from tests.support.servers.ssh_servers import SshServers

pytestmark = pytest.mark.needs("ssh")


def stop_sshd(servers):
    servers.close()


def forget_host_key(servers):
    (servers.folder / "known_hosts").write_text("")


def revoke_key(servers):
    servers.is_key_revoked = True


@pytest.mark.parametrize(
    ("cause", "step"),
    [
        (stop_sshd, "start sshd at its console"),
        (forget_host_key, "put it into your known_hosts"),
        (revoke_key, "ssh needs a key"),
    ],
)
def test_status_names_the_step_for_the_cause(cause, step, tmp_path, monkeypatch):
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    monkeypatch.setattr(surveys, "_surveys", {})
    monkeypatch.setattr(connections, "_routes", {})
    with closing(SshServers(tmp_path, roles={"redis": ["redis"]})) as servers:
        cause(servers)
        status = provider_for(load(str(servers.file))).status(lambda _: None)
    assert step in status.lines[-1]
