"""A team's slips on servers, judged by real logins. `--seed` draws another order."""

import random
import subprocess

import pytest

from primetime.drivers.ssh.on_server import STATE
from tests.conftest import Cli
from tests.support import seeds
from tests.support.docs.shown_output import assert_shown
from tests.support.hosts.company_servers import PORT, SECOND, company
from tests.support.slipping_team import FILE, TeamWalk
from tests.support.team import commit, new_key

pytestmark = pytest.mark.release

PREFIX, KEYS = "10.47.179", "~ops/.ssh/authorized_keys"


class OnServers(TeamWalk):
    def __init__(self, folder, servers):
        self.servers, self.hosts, self.printed = servers, [{"address": f"{PREFIX}.21"}], ""
        data = {
            **{"name": "test-slips", "provider": "ssh", "network": f"{PREFIX}.0/24", "shows": ["quiz"]},
            **{"controllers": [f"{PREFIX}.10/32"], "partial": True},
            "ssh": {"user": "ops", "port": PORT, "jump": "gate.example.org", "config": str(servers.ssh_config)},
            "operators": {"first": (servers.folder / "key.pub").read_text().strip(), "former": new_key(folder / "key")},
            "groups": {"box": {"roles": ["base"], "memory_mb": 256, "hosts": self.hosts}},
        }
        super().__init__(folder, data, random.Random(seeds.seed))

    def run(self, clone, line):
        done = Cli(clone / FILE).run(*line.split(), check=False)
        self.printed += done.stderr
        return done.returncode, done.stderr + done.stdout

    def admits_former(self):
        """On a server that has the cluster's state."""
        servers = self.servers
        options = ["IdentitiesOnly=yes", "BatchMode=yes", f"UserKnownHostsFile={servers.folder / 'known_hosts'}"]
        options.append(f"ProxyCommand=ssh -F {servers.ssh_config} -W %h:%p gate.example.org")
        ssh = ["ssh", "-F/dev/null", f"-p{PORT}", f"-i{self.folder / 'key'}", *(f"-o{option}" for option in options)]
        logins = ([*ssh, f"ops@{address}", f"sudo test -e {STATE}"] for address in servers.servers.values())
        return any(subprocess.run(login, input="", capture_output=True).returncode == 0 for login in logins)

    def add_host(self):
        self.servers.console(SECOND, f"echo '{self.data['operators']['former']} in-image' >>{KEYS}")
        self.hosts.append({"address": f"{PREFIX}.22"})
        self.write()
        commit(self.current)
        self.run(self.current, "up --yes")
        self.check("up with a server from the old image")
        self.servers.console(SECOND, f"sed -i /in-image/d {KEYS}")
        self.apply()
        if "# revoked: " not in self.servers.console(SECOND, f"cat {KEYS}"):
            self.faults.append("the new server does not know the revoked key")


def test_only_a_step_that_asks_for_it_admits_a_key_or_lifts_a_protection(tmp_path, tmp_path_factory, monkeypatch):
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    with company("test-slips-company", PREFIX, tmp_path_factory.mktemp("company")) as servers:
        walk = OnServers(tmp_path, servers)
        walk.walk()
    assert_shown("docs/run/security.md", walk.printed, "can still log in")
