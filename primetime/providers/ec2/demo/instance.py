"""Installs the demo on a new instance, over an ssh login whose keys exist only for that."""

from __future__ import annotations

import os
import re
import shlex
import subprocess
import tarfile
from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from primetime.core import ssh
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.files import write_text
from primetime.core.messages.progress import Progress
from primetime.core.paths import PACKAGE, REPO, project
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.core.ssh import config as ssh_config
from primetime.core.waiting import FACTOR_VARIABLE, wait_until
from primetime.providers.ec2.demo import expiry_timer
from primetime.providers.ec2.demo.resources import EXPIRES
from primetime.topology import Topology

NODE = "demo"
BOOT_S = 600.0
LAST_LINES = 15
TREE = (
    *("bin", "clients", "deploy.py", "docs", "examples", "group_data", "inventories", "jars", "requirements"),
    *("roles", "templates", "vm"),
)
_LEFT_OUT = re.compile(r"\..*|.*\.box|__pycache__|node_modules|venv|_share")
# The timer comes first, so that it also ends an instance whose other steps fail.
_USER_DATA = """\
#!/bin/sh
set -e
mkdir -p /var/lib/primetime-demo-expiry && cd /var/lib/primetime-demo-expiry
printf %s {timer} >timer.py
printf %s {expires} >end
cat >/etc/systemd/system/primetime-demo-expiry.service <<END
[Unit]
StartLimitIntervalSec=0
RequiresMountsFor=$PWD
[Service]
ExecStart=/usr/bin/python3 -I $PWD/timer.py {tag} $PWD/end
Restart=always
RestartSec=5
[Install]
WantedBy=multi-user.target
END
systemctl enable --now primetime-demo-expiry
umask 077
mkdir -p /root/.ssh && printf %s {login} >/root/.ssh/authorized_keys
printf %s {private} >/etc/ssh/ssh_host_ed25519_key
printf %s {public} >/etc/ssh/ssh_host_ed25519_key.pub
systemctl restart ssh
"""


@dataclass(frozen=True)
class Login:
    """The (private, public) keys of root and of the instance. ssh's files are in `folder`."""

    folder: Path
    own: tuple[str, str]
    host: tuple[str, str]

    @classmethod
    def new(cls, folder: Path) -> Login:
        own, host = (ssh_config.key_pair(Ed25519PrivateKey.generate(), "primetime-demo") for _ in range(2))
        return cls(folder, own, host)

    def user_data(self, expires: datetime) -> str:
        values = {"timer": Path(expiry_timer.__file__).read_text(), "expires": expires.isoformat(), "tag": EXPIRES}
        values |= {"login": self.own[1], "private": self.host[0], "public": self.host[1]}
        return _USER_DATA.format(**{name: shlex.quote(value) for name, value in values.items()})

    def wait(self, address: str) -> str:
        """Wait until the instance has its keys, and return ssh's configuration."""
        config, key, problems = self.folder / "ssh_config", self.folder / "key", deque[str](maxlen=1)
        write_text(key, self.own[0], mode=0o600)
        host = ssh_config.Host(NODE, address, ssh_config.host_key(self.host[1]))
        ssh_config.write_config(config, self.folder / "known_hosts", key, [host], ["ServerAliveCountMax 60"])

        def succeeds() -> bool:
            try:
                ssh.Host(str(config), NODE).run("true")
            except PrimetimeError as error:
                problems.append(str(error))
                return False
            return True

        hint = "check that the subnet is public, and that this machine may connect to port 22"
        wait_until(succeeds, BOOT_S, lambda: f"no login at {address} ({problems[0]}): {hint}", every_s=2)
        return str(config)


def pack(topology: Topology, tar: Path) -> None:
    """Write primetime and the project folder to a tar. UsageError if the topology is in neither."""
    if Path(topology.file).parent not in (REPO / "inventories", project() / "inventories"):
        hint = "move it to inventories/ of a project folder"
        raise UsageError(f"{topology.given} is outside of the files that the instance gets", hint=hint)

    def wanted(member: tarfile.TarInfo) -> tarfile.TarInfo | None:
        return None if _LEFT_OUT.fullmatch(Path(member.name).name) else member

    with tarfile.open(tar, "w:gz", compresslevel=1, dereference=True) as archive:
        for top in (PACKAGE, *(REPO / name for name in TREE)):
            archive.add(top, f"primetime/{top.name}", filter=wanted)
        if project() != REPO:
            archive.add(project(), "project", filter=wanted)


def install(
    config: str, address: str, tar: Path, topology: Topology, options: Sequence[str], progress: Progress
) -> str:
    """Start the demo with these options of `demo`. Returns the address of its live page, with the token."""
    variables = [f"PRIMETIME_TOPOLOGY={Path(topology.file).stem}", f"PRIMETIME_DEMO_OPTIONS={shlex.join(options)}"]
    variables.append("PRIMETIME_LAUNCHER=ec2")
    variables += [f"{FACTOR_VARIABLE}={os.environ[FACTOR_VARIABLE]}"] if FACTOR_VARIABLE in os.environ else []
    stage = ["--port", "443", "--share", "0.0.0.0", "--public", f"https://{address}"]
    provision = shlex.join(["env", *variables, "sh", "../primetime/vm/provision.sh", *stage])
    script = f'cd "$(mktemp -d)" && tar -xzm --no-same-owner && mkdir -p project && cd project && {provision}'
    command, last, page = dies_with_parent(ssh.command(config, NODE, script)), deque[str](maxlen=LAST_LINES), ""
    with (
        tar.open("rb") as files,
        subprocess.Popen(command, stdin=files, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process,
    ):
        for line in map(str.strip, process.stdout or ()):
            if with_token := re.search(rf"https://{re.escape(address)}/#\S+", line):
                page = with_token[0]
            else:
                last.append(line)
                progress(line)
    if process.returncode or not page:
        raise PrimetimeError("\n".join(["the demo has not started on its instance:", *last]))
    return page
