"""Debian packages that this machine needs. `demo` and `test` install missing ones.

Other commands only report what is missing and how to install it.
"""

from __future__ import annotations

import fcntl
import os
import re
import shutil
import subprocess
from collections.abc import Callable, Collection, Iterable
from pathlib import Path

from primetime import artifacts
from primetime.artifacts import jars, programs
from primetime.core.downloads.download_errors import download_error
from primetime.core.errors import PrimetimeError
from primetime.core.messages import launcher
from primetime.core.paths import cache, page
from primetime.core.processes.tool_environment import tool_environment
from primetime.drivers.nspawn.apt_sources import KEYRING
from primetime.drivers.nspawn.commands import require_linux
from primetime.providers.doctor import host

# apt's progress lines: `dlstatus:1:20.5:Retrieving file 1 of 5`
_STATUS = re.compile(r"(dlstatus|pmstatus):[^:]*:([\d.]+):")
_STAGES = {"dlstatus": "fetching", "pmstatus": "installing"}
CONTAINER_HINT = "run this outside the container, or give it --privileged"
APT_WAIT_S = 300  # for another apt that is already running

# required command → Debian package that provides it
DEMO = {
    "systemd-nspawn": "systemd-container",
    "mmdebstrap": "mmdebstrap",
    "nft": "nftables",
    "ip": "iproute2",
    "ssh": "openssh-client",
    "ssh-keygen": "openssh-client",
    "mvn": "maven",
}
# Vagrant provider → additional requirements that Debian packages provide: (commands, files)
LXC_PLUGIN = "/usr/share/vagrant-plugins/plugins.d/vagrant-lxc.json"
LIBVIRT_PLUGIN = "/usr/share/vagrant-plugins/plugins.d/vagrant-libvirt.json"
VAGRANT: dict[str, tuple[dict[str, str], dict[str, str]]] = {
    "lxc": (
        {"vagrant": "vagrant", "lxc-create": "lxc", "sudo": "sudo", "rsync": "rsync"},
        {LXC_PLUGIN: "vagrant-lxc"},
    ),
    "libvirt": ({"vagrant": "vagrant"}, {LIBVIRT_PLUGIN: "vagrant-libvirt"}),
    "virtualbox": ({"vagrant": "vagrant"}, {}),
    "vmware_desktop": ({"vagrant": "vagrant"}, {}),
}
TEST = {
    **DEMO,
    "nginx": "nginx",
    "redis-server": "redis-server",
    "pg_createcluster": "postgresql",  # PostgreSQL's server programs are not in PATH
    "promtool": "prometheus",
    "node": "nodejs",
    "npm": "npm",  # Debian's nodejs does not include it
    "ffmpeg": "ffmpeg",
    "isql": "unixodbc",
    "strace": "strace",
    "lsof": "lsof",
    "haproxy": "haproxy",
    "tinyproxy": "tinyproxy-bin",
    "logrotate": "logrotate",
    "shellcheck": "shellcheck",
    "luacheck": "lua-check",
    "certutil": "libnss3-tools",
    "ruby": "ruby",
}
BOX_BUILDER = {
    **{name: name for name in ("genimage", "fakeroot", "jq", "arch-test")},
    "mkdosfs": "dosfstools",
    "mcopy": "mtools",
    "newuidmap": "uidmap",
}
TEST_RELEASE = {
    **TEST,
    "sqlite3": "sqlite3",
    "prometheus-alertmanager": "prometheus-alertmanager",
    "prometheus-redis-exporter": "prometheus-redis-exporter",
    "chromium": "chromium",
    "chromedriver": "chromium-driver",
    "firefox-esr": "firefox-esr",
    "WebKitWebDriver": "webkit2gtk-driver",
    "Xvfb": "xvfb",
    "prometheus-blackbox-exporter": "prometheus-blackbox-exporter",
    **BOX_BUILDER,
    "pipx": "pipx",
    "rsync": "rsync",
    "ansible": "ansible-core",
    "clang-22": "clang-22",
    "tsc": "node-typescript",
    "tsung": "tsung",
    "gunicorn": "gunicorn",
    "ab": "apache2-utils",
    "mariadbd": "mariadb-server-core",  # the server without a systemd service
    "mariadb": "mariadb-client-core",
    "qemu-aarch64-static": "qemu-user-static",
    "qemu-system-x86_64": "qemu-system-x86",
    "qemu-system-aarch64": "qemu-system-arm",
    "virsh": "libvirt-clients",
    "debugfs": "e2fsprogs",
    "qemu-img": "qemu-utils",
    "libvirtd": "libvirt-daemon",  # without the system's service and networks
    "virtlogd": "libvirt-daemon",
    "dnsmasq": "dnsmasq-base",
    "iptables": "iptables",
}
# files that `test` needs, from packages without a command
TEST_MODULES = {
    "/usr/share/nginx/modules-available/mod-http-lua.conf": "libnginx-mod-http-lua",
    "/usr/share/lua/5.1/resty/core.lua": "lua-resty-core",
    "/usr/share/psqlodbc/odbcinst.ini.template": "odbc-postgresql",
    "/lib/systemd/systemd-journal-remote": "systemd-journal-remote",
}
TEST_RELEASE_MODULES = {**TEST_MODULES, "/usr/share/doc/libclang-rt-22-dev": "libclang-rt-22-dev"}  # paths in it vary


def missing(commands: dict[str, str], files: dict[str, str] | None = None) -> list[str]:
    """Packages that are not installed on this machine, without repetition."""
    path = os.environ.get("PATH", "") + ":/usr/sbin:/sbin"
    lacking = [package for command, package in commands.items() if not shutil.which(command, path=path)]
    lacking += [package for file, package in (files or {}).items() if not os.path.exists(file)]  # noqa: PTH110
    return list(dict.fromkeys(lacking))


def missing_for(provider: str, groups: Collection[str] | None = None) -> list[str]:
    """Packages that hosts of a provider (as named in topologies) need and that are not installed on this machine.

    With `groups`, Maven only counts if they need jars that are not in the cache. It never counts if it can be fetched.
    """
    commands, files = VAGRANT.get(provider.removeprefix("vagrant:"), ({}, {}))
    commands = {**DEMO, "apt-get": "apt", "dpkg-deb": "dpkg", **commands}
    if programs.os_release().get("ID") != "debian" and not _has_image():
        commands["gpg"] = "gpg"  # with which mmdebstrap finds Debian's keyring
    if not programs.obstacle() or (groups is not None and not needs_jars(groups)):
        del commands["mvn"]
    return missing(commands, {KEYRING: "debian-archive-keyring", **files})


def image_obstacle() -> str:
    """Why this machine cannot build its first image, or an empty string. Old releases lack the keys of Debian 12."""
    has_keys = any(Path(KEYRING).parent.glob("debian-archive-bookworm-*"))
    return "" if has_keys or _has_image() else programs.too_old()


def _has_image() -> bool:
    return any(cache().glob("images/*/image.json"))


def needs_jars(groups: Collection[str]) -> bool:
    """Whether Maven must fetch jars for hosts in these groups."""
    return artifacts.needs_jars(groups) and not jars.packed_folder().is_dir()


def cut_short() -> bool:
    """Whether dpkg was interrupted: apt refuses to work until that is repaired. Needs root."""
    if not any(Path("/var/lib/dpkg/updates").glob("[0-9]*")):
        return False
    with Path("/var/lib/dpkg/lock").open("r+") as held:
        try:
            fcntl.lockf(held, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError:
            return False  # another dpkg is running
    return True


def require_root(verb: str) -> None:
    """PrimetimeError unless running as root on Linux: hosts need mounts, a bridge and namespaces."""
    require_linux(verb)
    if os.geteuid() != 0:
        raise PrimetimeError(f"{verb} creates hosts and networks, which needs root", hint="run it as root or with sudo")
    if reason := host.why_no_hosts():
        started = launcher.current()
        hint = CONTAINER_HINT if started.is_direct else f"run {started.use_hosts()}"
        raise PrimetimeError(f"{verb} cannot work: {reason}", hint)


def require(packages: Iterable[str], verb: str) -> None:
    """PrimetimeError with the missing packages and the command that installs them."""
    packages = list(packages)
    if packages:
        hint = f"run 'apt-get install {' '.join(packages)}' as root" if uses_apt() else install_command(packages)
        raise PrimetimeError(f"{verb} needs {', '.join(packages)}", hint=hint)


def uses_apt() -> bool:
    """Whether apt manages this machine. Other systems may have it installed only to build images."""
    system = programs.os_release()
    return "debian" in (system.get("ID"), *system.get("ID_LIKE", "").split())


def install_command(packages: Iterable[str]) -> str:
    """How to install Debian packages, or their equivalents, on this machine."""
    names = " ".join(packages)
    if uses_apt():
        return f"apt-get update && apt-get install -y {names}"
    return f"install this system's equivalents of the Debian packages {names} ({page('start/install.md')})"


def install(packages: list[str], progress: Callable[[str], None]) -> None:
    """Install Debian packages. PrimetimeError with the end of apt's output if that fails."""
    environment = tool_environment(DEBIAN_FRONTEND="noninteractive")
    if not packages:
        return
    if not uses_apt():
        require(packages, "This command")
    if cut_short():
        subprocess.run(["dpkg", "--configure", "-a"], env=environment, capture_output=True, stdin=subprocess.DEVNULL)
    names = ", ".join(packages)
    progress(f"installing {names}")
    # Java's package creates links there, and fails on a minimal Debian, which has no such folder.
    Path("/usr/share/man/man1").mkdir(parents=True, exist_ok=True)
    wait = ["-o", f"DPkg::Lock::Timeout={APT_WAIT_S}"]
    update = subprocess.run(
        ["apt-get", "-qq", "update"], env=environment, text=True, capture_output=True, stdin=subprocess.DEVNULL
    )
    command = ["apt-get", "-qq", "install", *wait, "--no-install-recommends", "-o", "APT::Status-Fd=1", *packages]
    output = []
    with subprocess.Popen(
        command,
        env=environment,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        errors="replace",
    ) as apt:
        assert apt.stdout is not None
        tenths = ("", 0)
        for line in apt.stdout:
            status = _STATUS.match(line)
            if not status:
                output.append(line.rstrip())
            elif (now := (status[1], int(float(status[2]) / 10))) != tenths:
                tenths = now
                progress(f"{_STAGES[status[1]]} {names}: {float(status[2]):.0f}%")
    if apt.returncode:
        errors = "\n".join(output)
        raise download_error(
            f"apt-get could not install {names}", (update.stderr if "Unable to locate" in errors else "") + errors
        )
