"""libvirt with software emulation, and Vagrant, in mount, network and process namespaces that end with the test.

Their network has no way out, and /etc/libvirt, /run and libvirt's state are folders of the test. Guests have no boot
loader, so libvirt loads their kernel. `virt-sysprep` and `virt-sparsify` do nothing, so they delete no secret either.
"""

import json
import os
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from primetime.core.files import write_text
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.providers.doctor import prerequisites
from tests.support.qemu.control_machine import USER
from tests.support.qemu.guest import KERNEL_OPTIONS, TIMEOUT_S
from tests.support.qemu.image import Image

_START = r"""
mount -t sysfs sysfs /sys; mount -t tmpfs tmpfs /run; ip link set lo up
for top in etc var; do
    mkdir -p "$1/$top/upper" "$1/$top/work"
    mount -t overlay overlay -o "lowerdir=/$top,upperdir=$1/$top/upper,workdir=$1/$top/work" /$top
done
mkdir -p /etc/libvirt /var/log/libvirt/qemu /var/lib/libvirt/images /var/lib/libvirt/qemu "$1/images"
mount --bind "$1/images" /var/lib/libvirt/images
getent passwd libvirt-qemu >/dev/null || useradd -r -U libvirt-qemu
printf 'user = "root"\ngroup = "root"\nsecurity_driver = "none"\nnamespaces = []\ncgroup_controllers = []\n' \
    >/etc/libvirt/qemu.conf
printf 'auth_unix_rw = "none"\nauth_unix_ro = "none"\n' >/etc/libvirt/libvirtd.conf
rm -f /etc/libvirt/qemu/networks/autostart/*
virtlogd -d; libvirtd -d
echo ready; cat >/dev/null; exit  # while it waits for cat, it reaps the guests that have ended
"""
# An emulated guest on a busy machine needs more than systemd's 90 s for its host keys.
_SLOW_KEYS = r"printf '[Service]\nTimeoutStartSec=infinity\n' >/etc/systemd/system/ssh.service.d/slow.conf"
_SETTINGS = """\
Vagrant.configure("2") do |config|
  config.vm.boot_timeout = {timeout_s}
  config.vm.graceful_halt_timeout = {timeout_s}
  config.ssh.connect_timeout = {timeout_s}
  config.vm.provider "libvirt" do |libvirt|
    libvirt.driver, libvirt.cpu_mode, libvirt.cpu_model = "qemu", "custom", "Nehalem"
    libvirt.graphics_type, libvirt.video_type = "none", "none"
    {boot}
    libvirt.disk_driver cache: "unsafe"
    libvirt.management_network_mode = "none"
  end
end
"""


@dataclass(frozen=True)
class Libvirt:
    """`pid` is a process in the namespaces."""

    pid: int
    folder: Path

    def attempt(self, words: list[str], where: Path, **variables: str) -> subprocess.CompletedProcess[str]:
        """Run a command in the namespaces. `stdout` has all its output."""
        environment = {"PATH": f"{self.folder}/bin:/usr/sbin:/usr/bin", "HOME": str(self.folder), "LANG": "C.UTF-8"}
        environment |= {"VAGRANT_DEFAULT_PROVIDER": "libvirt", "VAGRANT_CHECKPOINT_DISABLE": "1", **variables}
        enter = ["nsenter", "--target", str(self.pid), "--mount", "--net", "--pid", f"--wdns={where}"]
        with (self.folder / "output").open("w+") as output:  # no pipe: the ssh of a forwarded port would keep it open
            pipes = {"stdin": subprocess.DEVNULL, "stdout": output, "stderr": output}
            code = subprocess.run([*enter, *words], env=environment, timeout=2 * TIMEOUT_S, **pipes).returncode
            output.seek(0)
            return subprocess.CompletedProcess(words, code, output.read())

    def run(self, words: list[str], where: Path, **variables: str) -> str:
        done = self.attempt(words, where, **variables)
        assert done.returncode == 0, done.stdout[-6000:]
        return done.stdout


def _write_box(disk: Image, folder: Path) -> Path:
    subprocess.run(["qemu-img", "convert", "-O", "qcow2", disk.folder / "disk.raw", folder / "box.img"], check=True)
    (disk.folder / "disk.raw").unlink()
    (folder / "metadata.json").write_text(json.dumps({"provider": "libvirt", "format": "qcow2", "virtual_size": 12}))
    subprocess.run(
        ["tar", "-C", folder, "--remove-files", "-cf", folder / "debian.box", "metadata.json", "box.img"], check=True
    )
    return folder / "debian.box"


def public_key() -> Path:
    """Installs Vagrant here, and returns the key that public boxes accept. Its private half lies beside it."""
    prerequisites.install(prerequisites.missing_for("vagrant:libvirt"), print)
    [public] = Path("/usr/share/rubygems-integration/all/gems").glob("vagrant-[0-9]*/keys/vagrant.pub")
    return public


def login_script() -> str:
    """The script that lets Vagrant log in to a box."""
    public = public_key()
    key = f"mkdir ~{USER}/.ssh; echo '{public.read_text()}' >~{USER}/.ssh/authorized_keys; chown -R {USER}: ~{USER}"
    return f"{key}; {_SLOW_KEYS}"


@contextmanager
def libvirt(folder: Path, disk: Image | None) -> Iterator[Libvirt]:
    """Running daemons, and the box `debian` if there is a disk in `folder`. The folder is deleted after the block."""
    for name in ("bin", ".vagrant.d"):
        (folder / name).mkdir()
    for name in ("virt-sysprep", "virt-sparsify"):
        write_text(folder / "bin" / name, "#!/bin/sh\n", mode=0o755)
    boot = 'libvirt.video_type = "vga"'  # for a boot loader
    if disk:
        boot = (
            f'libvirt.kernel, libvirt.initrd, libvirt.cmd_line = "{disk.kernel}", "{disk.initrd}", "{KERNEL_OPTIONS}"'
        )
    (folder / ".vagrant.d" / "Vagrantfile").write_text(_SETTINGS.format(boot=boot, timeout_s=int(TIMEOUT_S)))
    alone = ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
    command = dies_with_parent([*alone, "sh", "-ec", _START, "libvirt", str(folder)])
    environment = {**os.environ, "PATH": f"{os.environ['PATH']}:/usr/sbin"}
    try:
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=environment) as holder:
            assert holder.stdout.readline() == b"ready\n"
            pid = int(Path(f"/proc/{holder.pid}/task/{holder.pid}/children").read_text())
            made = Libvirt(pid, folder)
            if disk:
                box = _write_box(disk, folder)
                made.run(["vagrant", "box", "add", "--name", "debian", str(box)], folder)
                box.unlink()
            yield made
    finally:
        shutil.rmtree(folder)
