"""nginx, Redis, Java and Maven for this machine, unpacked into the cache without root.

This machine's apt downloads its distribution's packages, so its mirrors, proxies and keys apply, and it checks
signatures and digests. A set has all libraries except the C library, whatever is installed. Nothing is installed, and
no script of a package runs. A set's folder can be moved: `bin/` has the commands, and `root/` the packages' files.
"""

from __future__ import annotations

import hashlib
import os
import platform
import shutil
import subprocess
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import unquote

from primetime.core import files
from primetime.core.build_once import build_once
from primetime.core.distributions import DISTRIBUTIONS
from primetime.core.downloads.download_errors import download_error
from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.core.paths import cache, page
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.core.processes.tool_environment import tool_environment
from primetime.rolespec.settings import packages

NGINX_MODULES = "root/usr/lib/nginx/modules"
_NEWEST_RELEASE = "trixie"  # whose names of packages are tried on an unknown release
_DISTRIBUTION_FIRST = Path(__file__).with_name("distribution_first.pref")
TOO_OLD = ("buster", "bullseye", "focal", "jammy")  # they lack Redis 7, and Ubuntu 22.04 also nginx's Lua module
_COMMAND = """#!/bin/sh
root=${{0%/*}}/../root
export LD_LIBRARY_PATH="$root/usr/lib/{machine}-linux-gnu:$root/lib/{machine}-linux-gnu:$root/usr/lib"
export LUA_PATH="$root/usr/share/lua/5.1/?.lua"
exec "$root/{program}" "$@"
"""
# The machine's hooks would update its own databases.
_NO_HOOKS = "".join(f"#clear APT::Update::{hook};\n" for hook in ("Pre-Invoke", "Post-Invoke", "Post-Invoke-Success"))


def obstacle() -> str:
    """Return why programs cannot be fetched on this machine, or an empty string."""
    system = os_release()
    if "debian" not in (system.get("ID"), *system.get("ID_LIKE", "").split()):
        return f"this is {system.get('NAME', platform.system())}, not Debian or Ubuntu"
    missing = [tool for tool in ("apt-get", "dpkg-deb") if not shutil.which(tool)]
    return f"{missing[0]} is missing" if missing else ""


def too_old() -> str:
    """Return why this machine's release cannot run the demo, or an empty string."""
    name = os_release().get("PRETTY_NAME", _release())
    return f"{name} is too old: it takes Debian 12, Ubuntu 24.04 or newer" if _release() in TOO_OLD else ""


def container_hint() -> str:
    return f"use the container of {page('start/demo.md')}"


def _release() -> str:
    return os_release().get("UBUNTU_CODENAME") or os_release().get("VERSION_CODENAME", "")


def os_release() -> dict[str, str]:
    try:
        return platform.freedesktop_os_release() if platform.system() == "Linux" else {}
    except OSError:
        return {}


@dataclass(frozen=True)
class ProgramSet:
    """The packages of some inventory groups. `commands` maps a command to a pattern for its file."""

    title: str
    groups: tuple[str, ...]
    commands: Mapping[str, str]
    more_packages: tuple[str, ...] = ()

    @property
    def packages(self) -> list[str]:
        release = _release()
        return sorted(
            {*packages(self.groups, release if release in DISTRIBUTIONS else _NEWEST_RELEASE), *self.more_packages}
        )

    @property
    def folder(self) -> Path:
        recipe = (os_release().get("VERSION_CODENAME"), platform.machine(), self.packages, self.commands, _COMMAND)
        return cache() / "programs" / hashlib.sha256(repr(recipe).encode()).hexdigest()[:12]

    def obstacle(self) -> str:
        """Return why this set cannot be fetched on this machine, or an empty string."""
        return obstacle() or (too_old() if self is SERVERS else "")

    def ensure(self, progress: Progress = lambda _: None) -> Path:
        """Return the set's folder, and fetch it if it is not cached. Raises PrimetimeError."""
        return build_once(self.folder, lambda scratch: self._build(scratch, progress))

    def versions(self) -> dict[str, str]:
        """Return {package: version}; empty if the set is not cached."""
        return dict(files.read_json(self.folder / "versions.json") or {})

    def _build(self, scratch: Path, progress: Progress) -> Path:
        if reason := self.obstacle():
            raise PrimetimeError(f"cannot fetch {self.title}: {reason}", container_hint())
        progress(f"fetching {self.title}")
        debs = {deb.name.partition("_")[0]: deb for deb in self._download(scratch)}
        debs.pop("libc6", None)  # it must be the one of this machine's loader
        progress(f"unpacking {self.title}")
        folder = scratch / "set"
        root = folder / "root"
        root.mkdir(parents=True)
        with ThreadPoolExecutor(os.cpu_count()) as pool:
            list(pool.map(lambda deb: _unpack(deb, root), debs.values()))
        for unused in ("doc", "locale", "man"):
            shutil.rmtree(root / "usr/share" / unused, ignore_errors=True)
        _make_links_relative(root)
        (folder / "bin").mkdir()
        for name, pattern in self.commands.items():
            program = min(root.glob(pattern)).relative_to(root)
            (folder / "bin" / name).write_text(_COMMAND.format(machine=platform.machine(), program=program))
            (folder / "bin" / name).chmod(0o755)
        files.write_json(
            folder / "versions.json", {name: unquote(deb.name.split("_")[1]) for name, deb in debs.items()}
        )
        return folder

    def _download(self, scratch: Path) -> list[Path]:
        """Try this machine's package lists, those in the cache, and updated ones. At last, prefer the distribution."""
        lists = cache() / "programs" / "lists"
        for folder in (lists, scratch / "archives"):
            (folder / "partial").mkdir(parents=True, exist_ok=True)
        (scratch / "status").touch()
        (scratch / "apt.conf").write_text(_NO_HOOKS)
        download = ["install", "--download-only", "--no-install-recommends", *self.packages]
        own_lists = f"-oDir::State::lists={lists}"
        update = ""
        for number, options in enumerate(
            ([], [own_lists], [own_lists], [own_lists, f"-oDir::Etc::Preferences={_DISTRIBUTION_FIRST}"])
        ):
            if number == 2:
                update = _apt(scratch, own_lists, "update").stderr  # may fail for a source that is not needed
            if not (last := _apt(scratch, *options, *download)).returncode:
                return sorted((scratch / "archives").glob("*.deb"))
            for deb in (scratch / "archives").glob("*.deb"):  # the next try may choose other versions
                deb.unlink()
        lacks_lists = "Unable to locate" in last.stderr
        output = last.stdout.partition("unmet dependencies:")[2] + (update if lacks_lists else "") + last.stderr
        raise download_error(f"apt could not fetch {self.title}", output)


def _apt(scratch: Path, *words: str) -> subprocess.CompletedProcess[str]:
    """Run apt-get as if no package were installed."""
    options = {
        "Dir::State::status": scratch / "status",
        "Dir::State::extended_states": scratch / "extended_states",
        "Dir::Cache": scratch,
        "Dir::Cache::archives": scratch / "archives",
        "Debug::NoLocking": "true",
        "APT::Get::AllowUnauthenticated": "false",
        "APT::Sandbox::User": "root",  # the cache may be in a folder that only root can read
        "APT::Install-Suggests": "false",
        "APT::Get::Simulate": "false",
        "Acquire::Languages": "none",
    }
    command = [
        "apt-get",
        "-qy",
        "-c",
        str(scratch / "apt.conf"),
        *(f"-o{key}={value}" for key, value in options.items()),
    ]
    return _run(*command, *words)


def _unpack(deb: Path, root: Path) -> None:
    if (result := _run("dpkg-deb", "-x", str(deb), str(root))).returncode:
        raise PrimetimeError(f"cannot unpack {deb.name} in {cache()}: {result.stderr.strip()[-300:]}")


def _run(*command: str) -> subprocess.CompletedProcess[str]:
    environment = tool_environment(LC_ALL="C", TAR_OPTIONS="--no-same-owner")
    return subprocess.run(
        dies_with_parent(command), env=environment, capture_output=True, text=True, stdin=subprocess.DEVNULL
    )


def _make_links_relative(root: Path) -> None:
    for link in [path for path in root.rglob("*") if path.is_symlink()]:
        if (target := link.readlink()).is_absolute():
            link.unlink()
            link.symlink_to(os.path.relpath(root / target.relative_to("/"), link.parent))


SERVERS = ProgramSet(
    "nginx and Redis",
    ("collector", "redis"),
    {
        "nginx": "usr/sbin/nginx",
        **{name: f"usr/bin/{name}" for name in ("redis-server", "redis-cli", "redis-check-aof")},
    },
)
JAVA = ProgramSet("Java and Maven", ("hbase",), {"java": "usr/lib/jvm/*/bin/java"}, ("maven",))
