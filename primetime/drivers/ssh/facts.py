"""Runs on a server, as root, and reads the facts for `doctor`. It imports only the standard library of Python 3.10."""

from __future__ import annotations

import os
import platform
import pwd
import re
import shutil
import socket
import statistics
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from typing import Any

DATA, BUNDLES = "/var/lib", "/opt/primetime"
PROGRAMS = ("systemd-run", "journalctl", "flock", "unshare", "runuser", "ss", "sysctl", "ps", "pgrep")
SYNCS = 7
PEER_S = 3.0
ECHO_REQUEST = b"\x08\x00\xf7\xff\x00\x00\x00\x00"  # ICMP, with its checksum


def gather(peers: list[str], ssh_port: int, folders: list[str], kernel_command: str, state: str) -> dict[str, Any]:
    """All facts. It changes nothing, and writes only a temporary file."""
    began_s = time.time()
    release = platform.freedesktop_os_release()
    with ThreadPoolExecutor(64) as pool:
        reached = dict(zip(peers, pool.map(lambda peer: _reaches(peer, ssh_port), peers), strict=True))
    units = _output("systemctl", "list-units", "--plain", "--no-legend", "--type=service", "--state=active")
    statuses = _output("dpkg-query", "--show", "--showformat=${db:Status-Status} ${Package} ${Provides}\n")
    installed = dict(re.findall(r"(?m)^installed (\S+) (.*)", statuses))
    journal = _output("du", "-sm", f"/var/log/journal/{_output('cat', '/etc/machine-id').strip()}")
    journald = _output("systemd-analyze", "cat-config", "systemd/journald.conf")
    return {
        "release": release.get("VERSION_CODENAME") or release.get("PRETTY_NAME", "unknown"),
        "memory_mb": os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") >> 20,
        **read_disks(folders),
        "addresses": re.findall(r"inet ([\d.]+)", _output("ip", "-4", "-o", "address")),
        "listeners": listeners(),
        "services": [line.split()[0].removesuffix(".service") for line in units.splitlines()],
        "has_own_clock": _output("systemd-detect-virt", "--container").strip() == "none",
        "other_firewalls": _other_firewalls(),
        "connections": _connections(),
        "packages": list(installed),
        "clocks": [name for name, provides in installed.items() if "time-daemon" in provides],
        "before": _output("cat", f"{state}/before"),
        "kernel": _output("sh", "-c", kernel_command),
        "journal_mb": int(journal.split()[0]) if journal else 0,
        "journald": dict(re.findall(r"(?m)^(\w+) *= *(\S*)", journald)),
        "upgrades": _output("apt-config", "dump", "--format=%v", "APT::Periodic::Unattended-Upgrade"),
        "hosts": _output("cat", "/etc/hosts"),
        "users": [user.pw_name for user in pwd.getpwall() if user.pw_uid >= 100],  # lower ones are on every server
        "filled": [name for name in folders if _has_content(name)],
        "lacks": _lacks(folders),
        "java": os.path.realpath("/usr/bin/java") if Path("/usr/bin/java").exists() else "",
        "unreached": [peer for peer in peers if not reached[peer]],
        "began_s": began_s,
        "ended_s": time.time(),
    }


def _has_content(folder: str) -> bool:
    return any(path.name != "lost+found" for path in Path(folder).glob("*"))


def read_disks(folders: list[str]) -> dict[str, Any]:
    """The file systems of the roles' data and programs, after that of the system, and what stands in their way."""
    by_device: dict[int, list[str]] = {}
    for name in (DATA, BUNDLES, *folders):
        by_device.setdefault(_nearest(name).stat().st_dev, []).append(name)
    disks = [
        {
            "folders": names,
            "has_data": any(name in folders for name in names),
            "free_mb": shutil.disk_usage(_nearest(names[0])).free >> 20,
            "sync_ms": _sync_ms(_nearest(names[0])),
        }
        for names in by_device.values()
    ]
    absent = _mount_points("--fstab") - _mount_points("--kernel")
    real = {str(path): os.path.realpath(path) for name in folders for path in (Path(name), *Path(name).parents)}
    unmounted = []
    for point in absent:
        if any(Path(path).is_relative_to(point) for path in real.values()):
            unmounted.append(point)
    links = {name: path for name, path in real.items() if Path(name).is_symlink()}
    return {"disks": disks, "unmounted": sorted(unmounted), "links": links}


def _mount_points(table: str) -> set[str]:
    lines = _output("findmnt", table, "--list", "--noheadings", "--output", "TARGET").splitlines()
    return {os.path.normpath(line) for line in lines}


def _nearest(name: str) -> Path:
    """The folder, or the existing one in which it will be created."""
    return next(path for path in (Path(name), *Path(name).parents) if path.exists())


def _sync_ms(folder: Path) -> float | None:
    """The median time of a small write that reaches the disk; None if the disk refuses it."""
    times = []
    try:
        with tempfile.TemporaryFile(dir=folder, buffering=0) as file:
            for _ in range(SYNCS):
                start = time.perf_counter()
                file.write(os.urandom(4096))
                os.fdatasync(file.fileno())
                times.append(time.perf_counter() - start)
    except OSError:
        return None
    return statistics.median(times) * 1000


def listeners() -> list[tuple[str, str, int, str]]:
    """(transport, address, port, systemd unit or else program) of each listening socket."""
    rows = ((line.split(), line) for line in _output("ss", "-Hlntup").splitlines())
    return sorted({(words[0], *_address(words[4]), _owner(line)) for words, line in rows})


def _connections() -> list[tuple[str, str, int, str]]:
    """The same of the far end of each connection that the server has begun."""
    listening = {(transport, port) for transport, _, port, _ in listeners()}
    rows = ((line.split(), line) for line in _output("ss", "-Hntup").splitlines())
    begun = [row for row in rows if row[0][1] == "ESTAB" and (row[0][0], _address(row[0][4])[1]) not in listening]
    return sorted({(words[0], *_address(words[5]), _owner(line)) for words, line in begun})


def _address(text: str) -> tuple[str, int]:
    address, _, port = text.rpartition(":")
    return address.partition("%")[0].strip("[]").removeprefix("::ffff:"), int(port) if port.isdigit() else 0


def _owner(line: str) -> str:
    if not (process := re.search(r'\(\("(.*?)",pid=(\d+)', line)):
        return "the kernel"
    with suppress(OSError, IndexError):
        return str(re.findall(r"/([^/\n]+)\.service", Path(f"/proc/{process[2]}/cgroup").read_text())[-1])
    return process[1]


def _lacks(folders: list[str]) -> list[str]:
    """A sentence for each missing program, and each mount that does not allow its use."""
    sentences = [f"{name} is missing" for name in PROGRAMS if not shutil.which(name)]
    for name in ("/etc/primetime", BUNDLES, "/tmp", *folders):
        nearest = _nearest(name)
        flags = os.statvfs(nearest).f_flag
        sentences += [f"{nearest} is read-only"] if flags & os.ST_RDONLY else []
        sentences += [f"{nearest} is mounted with noexec"] if name == BUNDLES and flags & os.ST_NOEXEC else []
    if shutil.which("nft") and not _output("sh", "-c", "nft --check add table inet primetime_trial && echo yes"):
        sentences.append("the kernel refuses nftables")
    return list(dict.fromkeys(sentences))


def _other_firewalls() -> list[str]:
    """Tables of others that drop incoming or outgoing packets by default."""
    tables = re.findall(r"(?ms)^table (\S+ \S+) \{(.*?)^\}", _output("nft", "list", "chains"))
    dropping = [name for name, text in tables if re.search("hook (in|out)put.*policy drop", text)]
    return [name for name in dropping if "primetime" not in name]


def _reaches(peer: str, ssh_port: int) -> bool:
    """By ping, which primetime's firewall admits, or else by ssh's port, for networks that drop pings."""
    with suppress(OSError), socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_ICMP) as ping:
        ping.settimeout(PEER_S)
        ping.connect((peer, 0))
        ping.send(ECHO_REQUEST)
        return bool(ping.recv(256))
    try:
        socket.create_connection((peer, ssh_port), PEER_S).close()
    except OSError as error:
        return isinstance(error, ConnectionRefusedError)
    return True


def _output(*words: str) -> str:
    if not shutil.which(words[0]):
        return ""
    return subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace").stdout
