"""A control machine in namespaces of its own, whose firewall a test may change. It has no link to this machine.

Docker, ufw, firewalld and iptables are Debian's own programs. They run in a root file system of their own, but in the
same network namespace. Hosts cannot boot here: the control groups and inotify's limits are plain files.
"""

import json
import os
import shlex
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from primetime.core import distributions
from primetime.core.paths import child_environment
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.core.ssh.remote_shell import RemoteShell
from primetime.drivers.nspawn import images, prepared
from tests.support.suite.capabilities import require

NAME = "test-isolated"
_TOPOLOGY = f"""name: {NAME}
provider: nspawn
image: bookworm
shows: [quiz]
partial: true
groups:
  cache: {{roles: [redis], memory_mb: 128, count: 1}}
"""
_PACKAGES = ("docker.io", "firewalld", "iptables", "ufw")
_ALONE = ("unshare", "--net", "--mount", "--pid", "--cgroup", "--mount-proc", "--fork", "--kill-child")
_SETUP = """
mount --bind state /var/lib
mount -t tmpfs tmpfs /run
mount -t sysfs sysfs /sys
mount -t tmpfs tmpfs /sys/fs/cgroup
echo cpu memory >/sys/fs/cgroup/cgroup.controllers
mount -t tmpfs tmpfs /proc/sys/fs/inotify
echo 65536 | tee /proc/sys/fs/inotify/max_user_instances >/proc/sys/fs/inotify/max_user_watches
echo 0 >/proc/sys/net/ipv4/ip_forward
ip link set lo up
"""
_TOOLS = """
mkdir /run/tools /run/layer /run/image
mount --bind {layer} /run/layer
mount --bind {image} /run/image
cd /run/tools
mkdir upper work root bin
mount -t overlay overlay -o lowerdir=/run/layer:/run/image,upperdir=upper,workdir=work root
for folder in proc sys dev; do mount --rbind /$folder root/$folder; done
mount -t cgroup2 -o ro none root/sys/fs/cgroup  # dockerd does not start without it
mount -t tmpfs tmpfs root/run
sed -i 's/^IPT_SYSCTL=.*/IPT_SYSCTL=/' root/etc/default/ufw
for tool in iptables-nft iptables-legacy firewall-cmd firewalld ufw dockerd dbus-daemon update-alternatives; do
    printf '#!/bin/sh\\nexec chroot /run/tools/root %s "$@"\\n' $tool >bin/$tool
    chmod +x bin/$tool
done
mkdir root/run/dbus
"""


@dataclass(frozen=True)
class IsolatedMachine:
    shell: RemoteShell

    def attempt(self, script: str) -> tuple[int, str, str]:
        code, output, errors = self.shell.run(f"set -e\n{script}")
        return code, output.decode(), errors.decode()

    def run(self, script: str) -> str:
        """The output of a script, which must succeed."""
        code, output, errors = self.attempt(script)
        assert code == 0, f"{script}\n{output}\n{errors}"
        return output

    def primetime(self, verb: str) -> dict[str, Any]:
        """The JSON result of a command, with its error output in `stderr`."""
        _, output, errors = self.attempt(f"{shlex.quote(sys.executable)} -m primetime {verb} --json -t ./{NAME}.yml")
        return {**json.loads(output.splitlines()[-1]), "stderr": errors}

    def python(self, code: str) -> str:
        """The output of a program that has the topology's `driver` and `network`."""
        head = (
            "from primetime.core import notices; notices.listen(print)\n"
            "from primetime.drivers.nspawn import driver, firewalls, leftovers, packet_probe, state\n"
            f"driver, network = driver.NspawnNodeDriver({NAME!r}), state.Network({NAME!r})\n"
        )
        return self.run(shlex.join([sys.executable, "-c", head + code])).strip()

    def forwarding(self) -> dict[str, str]:
        """The result of doctor's test packets."""
        [finding] = [check for check in self.primetime("doctor")["checks"] if check["check"] == "forwarding"]
        return dict(finding)

    def install_firewalls(self) -> None:
        image = images.ensure(distributions.DEFAULT)
        [layer] = prepared.ensure(image.folder, _PACKAGES, [], [], print)
        self.run(_TOOLS.format(layer=shlex.quote(layer), image=shlex.quote(str(image.root))))


@contextmanager
def isolated_machine(folder: Path) -> Iterator[IsolatedMachine]:
    """The machine, with forwarding off and without rules. All its processes end with the block."""
    require("namespaces", "nft")
    (folder / "state").mkdir()
    (folder / f"{NAME}.yml").write_text(_TOPOLOGY)
    variables = {"PRIMETIME_HOME": str(folder / "home"), "PATH": f"/run/tools/bin:{os.environ['PATH']}:/usr/sbin"}
    command, pipe = dies_with_parent([*_ALONE, "sh"]), subprocess.PIPE
    environment = {**child_environment(), **variables}
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, cwd=folder, env=environment, bufsize=0) as process:
        assert process.stdin and process.stdout
        output = process.stdout.fileno()
        machine = IsolatedMachine(RemoteShell(process.stdin.write, lambda: os.read(output, 65536)))
        try:
            machine.run(_SETUP)
            yield machine
        except BaseException:
            process.kill()
            raise
