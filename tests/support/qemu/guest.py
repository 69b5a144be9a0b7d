"""A virtual machine in QEMU, with software emulation, so it needs no KVM.

Its network is QEMU's own, in restricted mode: QEMU refuses or drops everything that the guest sends, except to the
addresses in `Network.services`. Those end on this machine's loopback. With a `Cable`, it is on a bridge of local hosts.

A power cut loses the guest's page cache. It does not lose writes that have reached the disk without a flush.
"""

import contextlib
import shlex
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from bench.ports import free_port
from primetime.core.files import write_text
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.core.ssh.config import key_pair
from tests.support.qemu.image import ROOT_LABEL, Image
from tests.support.waiting import stretch

TIMEOUT_S = 3600.0  # emulation on a busy machine
MAC = "52:54:00:12:34:56"
SSH = 22
# Under emulation, programs start a third faster at fixed addresses.
KERNEL_OPTIONS = f"root=LABEL={ROOT_LABEL} rw net.ifnames=0 mitigations=off norandmaps init_on_alloc=0 quiet"
_RELAY = Path(__file__).with_name("relay.py")
_CPU = "qemu64,+ssse3,+sse4.1,+sse4.2,+popcnt"


@dataclass(frozen=True)
class Network:
    """The guest gets `address` by DHCP, without a default route. This machine's connections come from `gateway`.

    `services`: (address in `cidr`, TCP port) as the guest sees it → port on 127.0.0.1.
    `ports`: the guest's TCP ports that this machine can reach, beside ssh.
    """

    cidr: str = "10.0.2.0/24"
    address: str = "10.0.2.15"
    gateway: str = "10.0.2.2"
    name_server: str = "10.0.2.3"
    services: Mapping[tuple[str, int], int] = field(default_factory=dict)
    ports: Sequence[int] = ()


@dataclass(frozen=True)
class Cable:
    """A connection to a bridge. The guest's image must configure `address`."""

    bridge: str
    address: str


@dataclass(frozen=True)
class Hardware:
    """`volumes`: NVMe serial number → raw file, beside the root disk. `smbios`: fields of the system's record."""

    memory_mb: int = 2048
    root_serial: str = "root"
    volumes: Mapping[str, Path] = field(default_factory=dict)
    smbios: Mapping[str, str] = field(default_factory=dict)


class Guest:
    """A guest with its disk and console log in `folder`. `ports`: the guest's port → port on 127.0.0.1."""

    def __init__(self, folder: Path, image: Image, network: Network | Cable, hardware: Hardware) -> None:
        self._folder, self._image, self._network, self._hardware = folder, image, network, hardware
        self._process: subprocess.Popen[bytes] | None = None
        if isinstance(network, Cable):
            self._address, self.ports = network.address, {SSH: SSH}
        else:
            self._address, self.ports = "127.0.0.1", {port: free_port() for port in (SSH, *network.ports)}
        private, public = key_pair(Ed25519PrivateKey.generate(), "test")
        write_text(folder / "key", private, mode=0o600)
        self.disk = image.copy_disk(folder / "root.raw", {"/root/.ssh/authorized_keys": public.strip() + "\n"})

    def power_on(self) -> None:
        """Start QEMU. It ends with the calling thread."""
        hardware, disks = self._hardware, {self._hardware.root_serial: self.disk, **self._hardware.volumes}
        command = ["qemu-system-x86_64", "-accel", "tcg", "-cpu", _CPU, "-m", str(hardware.memory_mb), "-nodefaults"]
        command += ["-display", "none", "-serial", "stdio", "-device", "virtio-rng-pci"]
        command += ["-kernel", str(self._image.kernel), "-initrd", str(self._image.initrd)]
        command += ["-append", f"{KERNEL_OPTIONS} console=ttyS0"]
        if hardware.smbios:
            command += ["-smbios", ",".join(["type=1", *(f"{key}={value}" for key, value in hardware.smbios.items())])]
        for number, (serial, path) in enumerate(disks.items()):
            # `unsafe` ignores flushes: this machine's page cache outlives QEMU, and stands for the disk
            command += ["-drive", f"file={path},format=raw,if=none,id=disk{number},cache=unsafe"]
            command += ["-device", f"nvme,drive=disk{number},serial={serial}"]
        command += ["-netdev", self._netdev(), "-device", f"virtio-net-pci,netdev=net,mac={MAC},romfile="]
        with (self._folder / "console.log").open("ab") as log:
            self._process = subprocess.Popen(
                dies_with_parent(command), stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )

    def _netdev(self) -> str:
        network = self._network
        if isinstance(network, Cable):  # the device ends with QEMU
            write_text(
                plug := self._folder / "plug", f'#!/bin/sh\nip link set "$1" master {network.bridge} up\n', mode=0o700
            )
            return f"tap,id=net,script={plug},downscript=no"
        options = ["user", "id=net", "restrict=on", "ipv6=off", f"net={network.cidr}", f"host={network.gateway}"]
        options += [f"dns={network.name_server}", f"dhcpstart={network.address}"]
        options += [f"hostfwd=tcp:127.0.0.1:{outer}-{network.address}:{inner}" for inner, outer in self.ports.items()]
        for (address, port), local in network.services.items():
            relay = shlex.join([sys.executable, "-I", "-S", str(_RELAY), str(local)])
            options.append(f"guestfwd=tcp:{address}:{port}-cmd:{relay}")
        return ",".join(options)

    def cut_power(self) -> None:
        """Kill QEMU. The guest gets no notice."""
        if self._process:
            self._process.kill()
            self._process.wait()
            self._process = None

    def console(self) -> str:
        """The end of the serial console's output."""
        return (self._folder / "console.log").read_text(errors="replace")[-6000:]

    def wait_until(self, claim: Callable[[], bool], what: str) -> None:
        """Wait while the guest runs. The assertion names `what` did not happen, with the console's last lines."""
        until = time.monotonic() + stretch(TIMEOUT_S)
        while not claim():
            assert self._process and self._process.poll() is None, f"QEMU ended before {what}:\n{self.console()}"
            assert time.monotonic() < until, f"not within {stretch(TIMEOUT_S):.0f} s: {what}:\n{self.console()}"
            time.sleep(3)

    def wait_for_ssh(self) -> None:
        self.wait_until(lambda: self.attempt("true").returncode == 0, "ssh answers")

    def ssh(self, *words: str, options: Sequence[str] = ()) -> list[str]:
        """The command line of ssh as root. A guest makes its own host key, and only this machine reaches it."""
        command = ["ssh", "-F", "/dev/null", "-i", str(self._folder / "key"), "-p", str(self.ports[SSH]), *options]
        settings = ("BatchMode=yes", "StrictHostKeyChecking=no", "UserKnownHostsFile=/dev/null", "LogLevel=ERROR")
        for setting in (*settings, "ConnectTimeout=60", "ExitOnForwardFailure=yes"):
            command += ["-o", setting]
        return [*command, f"root@{self._address}", *words]

    def attempt(self, command: str) -> subprocess.CompletedProcess[str]:
        """Run a shell command that may fail."""
        words = self.ssh(command)
        return subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=TIMEOUT_S)

    def run(self, command: str) -> str:
        """Standard output of a shell command that must succeed."""
        done = self.attempt(command)
        assert done.returncode == 0, f"{command} exited {done.returncode}: {done.stdout}{done.stderr}"
        return done.stdout

    @contextmanager
    def serving(self, ports: Mapping[int, int]) -> Iterator[None]:
        """In the block, ports of the guest's loopback lead to ports of this machine's."""
        forwards = [word for inner, outer in ports.items() for word in ("-R", f"127.0.0.1:{inner}:127.0.0.1:{outer}")]
        with subprocess.Popen(
            dies_with_parent(self.ssh(options=["-N", *forwards])), stdin=subprocess.DEVNULL
        ) as process:
            try:
                yield
            finally:
                process.terminate()


@contextmanager
def running(folder: Path, image: Image, network: Network | Cable, hardware: Hardware) -> Iterator[Guest]:
    """A guest that is booting. After the block it is off, and its root disk is deleted."""
    guest = Guest(folder, image, network, hardware)
    try:
        guest.power_on()
        yield guest
    finally:
        guest.cut_power()
        with contextlib.suppress(FileNotFoundError):
            guest.disk.unlink()
