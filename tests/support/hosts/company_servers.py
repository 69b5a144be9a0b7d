"""Servers that something else has made: bare hosts behind a jump host, with a sudo user and sshd on port 2222.

They have sshd's default limits, no package lists, and lines of their own in /etc/hosts. They accept the operator's key
only from the jump host. Unlike real servers, they share the kernel and the clock of this machine.
"""

from __future__ import annotations

import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from primetime.drivers.nspawn import machine
from primetime.drivers.nspawn.state import Network
from tests.conftest import Cli

PORT = 2222
GATE, FIRST, SECOND = "gate-1", "rack-1", "rack-2"
STOP_SSHD = "systemctl stop ssh; ss -Htnp sport = :2222 | grep -oP 'pid=\\K\\d+' | xargs -r kill || true"
_TOPOLOGY = """name: {name}
provider: nspawn
image: bookworm
network: {prefix}.0/24
shows: [quiz]
partial: true
groups:
  gate: {{roles: [redis], memory_mb: 256, count: 1, addresses: [{prefix}.10]}}
  rack: {{roles: [redis], memory_mb: 768, count: 2, addresses: [{prefix}.21, {prefix}.22]}}
"""
_ACCOUNT = "useradd -m -p '*' -s /bin/bash ops; mkdir ~ops/.ssh; echo '{key}' >~ops/.ssh/authorized_keys"
_SERVER = """
apt-get -qq install --no-install-recommends sudo >/dev/null
rm -rf /var/lib/apt/lists/*_*
echo 'ops ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/ops
echo '10.9.9.9 wiki.corp.example' >>/etc/hosts
sed -i /^Max/d /etc/ssh/sshd_config.d/*
printf 'Port {port}\\nPermitRootLogin no\\n' >/etc/ssh/sshd_config.d/corp.conf
systemctl restart ssh
"""
# Logs and apt's downloads are left out: they are the server's history.
_STATE = r"""
find /etc /opt /srv /usr/local /home /root /var/lib /var/spool /var/cache /tmp -xdev \
    \( -path /var/lib/apt -o -path /var/lib/dpkg -o -path /var/lib/systemd -o -path /var/cache/apt \
       -o -path /var/cache/debconf -o -path '/tmp/systemd-private-*' -o -path /var/lib/sudo -o -name '*-' \) -prune \
    -o -printf '%p %y %m %u %g %l\n'
find /etc -type f ! -name '*-' ! -name ld.so.cache -exec md5sum {} +
dpkg-query -W -f '${Package} ${db:Status-Abbrev}\n'
apt-mark showmanual | sed 's/^/manual /'
systemctl list-units --plain --no-legend --state running,failed --type service | cut -d' ' -f1
nft list ruleset
cat /etc/passwd /etc/group
sysctl net.core.somaxconn net.ipv4.tcp_max_syn_backlog
"""


@dataclass(frozen=True)
class Company:
    """Addresses are `prefix` with .10 for the jump host, and .21 and .22. `folder` has the operator's ssh files."""

    name: str
    prefix: str
    folder: Path

    @property
    def ssh_config(self) -> Path:
        """The operator's own configuration, which knows the jump host as gate.example.org."""
        return self.folder / "config"

    def command(self, node: str, script: str) -> list[str]:
        """Arguments that run a script as root at a host's console, so without ssh and its firewall."""
        pid = machine.leader(Network(self.name).node(node))
        while Path(f"/proc/{pid}/ns/net").readlink() == Path("/proc/self/ns/net").readlink():
            pid = int(subprocess.check_output(["pgrep", "--oldest", "--parent", str(pid)]))
        clean = ["env", "-i", "PATH=/usr/sbin:/usr/bin", "DEBIAN_FRONTEND=noninteractive"]
        return ["nsenter", "--all", "--target", str(pid), *clean, "sh", "-ec", script]

    def console(self, node: str, script: str) -> str:
        """The output of such a script."""
        done = subprocess.run(self.command(node, script), stdin=subprocess.DEVNULL, capture_output=True, text=True)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout.strip()

    def state(self, node: str) -> set[str]:
        """A line for each file, package, running service, firewall rule and account of a host."""
        return set(self.console(node, _STATE).splitlines())

    def build(self) -> None:
        """Start the hosts, and give the operator an account on each."""
        self.racks.topology.write_text(_TOPOLOGY.format(name=self.name, prefix=self.prefix))
        self.racks.run("up", "--yes", "--plain")
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", self.folder / "key"], check=True)
        key = (self.folder / "key.pub").read_text().strip()
        self.console(GATE, _ACCOUNT.format(key=key))
        server = _ACCOUNT.format(key=f'from="{self.prefix}.10" {key}') + _SERVER.format(port=PORT)
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda node: self.console(node, server), (FIRST, SECOND)))
        names = {GATE: f"{self.prefix}.10", FIRST: f"[{self.prefix}.21]:{PORT}", SECOND: f"[{self.prefix}.22]:{PORT}"}
        keys = [
            f"{name} {self.console(node, 'cat /etc/ssh/ssh_host_ed25519_key.pub')}\n" for node, name in names.items()
        ]
        (self.folder / "known_hosts").write_text("".join(keys))
        self.ssh_config.write_text(
            f"Host gate.example.org\n  HostName {self.prefix}.10\n  User ops\n"
            f"Host s2.example.org\n  HostName {self.prefix}.22\n"
            f"Host *\n  IdentityFile {self.folder}/key\n  UserKnownHostsFile {self.folder}/known_hosts\n"
        )

    @property
    def racks(self) -> Cli:
        return Cli(self.folder / "racks.yml")


@contextmanager
def company(name: str, prefix: str, folder: Path) -> Iterator[Company]:
    """Two servers and their jump host, for the time of the block."""
    made = Company(name, prefix, folder)
    try:
        made.build()
        yield made
    finally:
        assert made.racks.json("down", "--yes")["left"] == []
