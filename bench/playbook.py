"""Runs collector_playbook.yml by Ansible with Mitogen, with the files that a converge has written to the hosts."""

import hashlib
import io
import json
import os
import subprocess
import sys
import tarfile
import time
from pathlib import Path
from typing import Any

from bench.revisions import COMMAND_S
from primetime.core import ssh
from primetime.core.build_once import build_once
from primetime.core.downloads.pip import run_pip
from primetime.core.errors import PrimetimeError
from primetime.core.paths import REPO, cache
from primetime.inventory.model import Inventory
from roles.base.settings import Base
from roles.collector.settings import Collector

LOCK = REPO / "requirements" / "ansible.lock"
PLAYBOOK = Path(__file__).with_name("collector_playbook.yml")
WRITTEN = (
    *("/etc/hosts", "/etc/apt/apt.conf.d/60primetime", "/etc/sysctl.d/60-primetime.conf", "/etc/primetime"),
    *("/etc/systemd/journald.conf.d", "/etc/systemd/system/primetime-*.service", "/etc/apt/primetime-keep-packages"),
    *("/opt/primetime/bin", "/etc/ssh/sshd_config.d/00-primetime.conf"),
)


def _installed() -> Path:
    def install(scratch: Path) -> Path:
        run_pip(["install", "--require-hashes", "--target", str(scratch / "site")], LOCK, scratch)
        return scratch / "site"

    key = hashlib.sha256(sys.version.encode() + LOCK.read_bytes()).hexdigest()[:12]
    return build_once(cache() / "ansible" / key, install)


def _fetch_files(config: str, node: str, folder: Path) -> dict[str, Any]:
    """Copy a converged host's files into a folder, and return the host's variables."""
    packing = ssh.command(config, node, f"tar -c {' '.join(WRITTEN)} --no-recursion {Collector.spool_path}")
    variables: dict[str, Any] = {"rendered": str(folder), "files": [], "folders": []}
    with tarfile.open(fileobj=io.BytesIO(subprocess.run(packing, capture_output=True, check=True).stdout)) as tar:
        for each in tar:
            entry = {"path": f"/{each.name}", "user": each.uname, "group": each.gname, "mode": f"0{each.mode:o}"}
            variables["folders" if each.isdir() else "files"].append(entry)
            if content := tar.extractfile(each):
                (folder / each.name).parent.mkdir(parents=True, exist_ok=True)
                (folder / each.name).write_bytes(content.read())
    return variables


class Playbook:
    """Create it while the hosts are converged. `folder` takes all files of Ansible."""

    def __init__(self, inventory: Inventory, folder: Path) -> None:
        site = _installed()
        [config] = {where.ssh_config for where in inventory.located.values()}
        hosts = {name: _fetch_files(config, name, folder / name) for name in inventory.located}
        shared = {"packages": [*Base.packages, *Collector.packages], "ansible_python_interpreter": "/usr/bin/python3"}
        self._hosts = folder / "hosts.json"
        self._hosts.write_text(json.dumps({"all": {"hosts": hosts, "vars": shared}}))
        settings = {
            "HOME": folder,
            "STRATEGY": "mitogen_linear",
            "STRATEGY_PLUGINS": site / "ansible_mitogen/plugins/strategy",
            "PIPELINING": True,
            "FORKS": len(hosts),
            "SSH_ARGS": f"-F {config}",
            "TIMEOUT": 120,
            "DISPLAY_OK_HOSTS": False,
        }
        self._environment = {**os.environ, "PYTHONPATH": str(site), "LC_ALL": "C.UTF-8"}
        self._environment |= {f"ANSIBLE_{name}": str(value) for name, value in settings.items()}

    def run(self, *, changes: bool) -> float:
        """Returns its seconds. PrimetimeError if it fails, or if `changes` is not what it reports."""
        command = [sys.executable, "-m", "ansible", "playbook", "-i", str(self._hosts), str(PLAYBOOK)]
        began = time.monotonic()
        done = subprocess.run(
            command, env=self._environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=COMMAND_S
        )
        if done.returncode or changes != ("\nchanged: " in done.stdout):
            raise PrimetimeError(f"Ansible's result is not valid: {done.stdout[-2000:]}{done.stderr[-2000:]}")
        return time.monotonic() - began
