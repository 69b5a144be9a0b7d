"""Writes the ssh configuration of a server: the topology's `ssh` key, completed by the operator's own configuration."""

from __future__ import annotations

import hashlib
import os
import re
import shlex
import subprocess
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from primetime.core import ssh
from primetime.core.errors import UsageError
from primetime.core.files import write_text
from primetime.core.paths import home
from primetime.core.ssh import proxy as ssh_proxy
from primetime.core.ssh.config import quoted, quoted_path
from primetime.core.waiting import stretch

NO_LOGIN = "cannot be reached as root"  # the start of a server's problem; ssh's error follows
_FIXED = ("StrictHostKeyChecking yes", "BatchMode yes", "LogLevel ERROR", "ServerAliveCountMax 4")
# Options of `ssh -G` that decide about a login. Others, such as RemoteCommand, are for the operator's own sessions.
_FILES = (
    "identityfile",
    "certificatefile",
    "identityagent",
    "pkcs11provider",
    "securitykeyprovider",
    "revokedhostkeys",
)
_OPTIONS = (
    *("hostname", "user", "port", "addressfamily", "bindaddress", "identitiesonly", "gssapiauthentication"),
    *("hostkeyalias", "knownhostscommand"),
)
_FILE_LISTS = ("userknownhostsfile", "globalknownhostsfile")
# These are copied only if they differ from ssh's default. With HostKeyAlgorithms, it would not prefer the known key.
_IF_CHANGED = (
    *("kexalgorithms", "ciphers", "macs", "hostkeyalgorithms", "casignaturealgorithms", "requiredrsasize"),
    *("pubkeyacceptedalgorithms", "pubkeyauthentication", "preferredauthentications", "hostbasedauthentication"),
    *("gssapikeyexchange", "gssapitrustdns", "gssapiserveridentity", "gssapiclientidentity"),
    *("verifyhostkeydns", "checkhostip", "bindinterface", "ipqos", "compression", "rekeylimit"),
)


@dataclass(frozen=True)
class Login:
    """The topology's `ssh` key, with absolute paths. Empty values come from the operator's ssh configuration."""

    user: str = ""
    port: int = 0
    key: str = ""
    known_hosts: str = ""
    jump: str = ""  # [USER@]HOST[:PORT]
    config: str = ""  # instead of ~/.ssh/config


@dataclass(frozen=True)
class Server:
    """A server as a node of a topology. Other servers use `address`; ssh uses `reached_at` if it is set."""

    name: str
    address: str
    reached_at: str = ""

    def __str__(self) -> str:
        return f"{self.name} ({self.reached_at or self.address})"


def folder_of(topology: str) -> Path:
    """The folder on this machine for a topology's servers."""
    return home() / "servers" / topology


def config_for(topology: str, login: Login, server: Server) -> str:
    """The path of an ssh configuration in which the server's name is a host. UsageError if a file is missing."""
    folder = folder_of(topology)
    folder.mkdir(parents=True, exist_ok=True, mode=0o700)
    target = server.reached_at or server.address
    options = _resolved(login, target)
    lines = [f"{key} {value}" for key, value in options if key in _OPTIONS]
    lines += [f"{key} {quoted(value)}" for key, value in options if key in _FILES]
    lines += [f"{key} {_quoted_paths(value)}" for key, value in options if key in _FILE_LISTS]
    lines += [f"{key} {value}" for key, value in options if key in _IF_CHANGED and (key, value) not in _defaults()]
    lines = [f"UserKnownHostsFile {quoted_path(login.known_hosts)}", *lines] if login.known_hosts else lines
    lines = [*lines, *_proxy(login, dict(options), target, folder), *_FIXED]
    lines += [f"ConnectTimeout {stretch(60):.0f}", f"ServerAliveInterval {stretch(15):.0f}"]
    digest = _digest(str(folder), *lines)
    ending = ssh.ROOT_ENDING if dict(options)["user"] == "root" else ssh.SUDO_ENDING
    return _written(folder / f"{server.name}-{digest}{ending}", [f"Host {server.name}", *lines])


@cache
def _resolved(login: Login, target: str) -> tuple[tuple[str, str], ...]:
    """All options with which ssh would log in to `target`."""
    for name in ("key", "known_hosts", "config"):
        if (path := getattr(login, name)) and not Path(path).is_file():
            raise UsageError(f"ssh: {name} is {path}, which is not a file", hint="create it, or correct the topology")
    values = {"-F": login.config, "-l": login.user, "-p": str(login.port or ""), "-i": login.key}
    options = []
    for option, value in values.items():
        if value:
            options += [option, value]
    if login.key:
        options.append("-oIdentitiesOnly=yes")
    return _list_options(*options, target)


@cache
def _defaults() -> tuple[tuple[str, str], ...]:
    return _list_options("-F", os.devnull, "any")


def _list_options(*words: str) -> tuple[tuple[str, str], ...]:
    done = subprocess.run(["ssh", "-G", *words], stdin=subprocess.DEVNULL, capture_output=True, text=True)
    if done.returncode:
        raise UsageError(f"ssh cannot read its configuration: {' '.join(done.stderr.split())}", hint="correct it")
    return tuple((key, value) for key, _, value in (line.partition(" ") for line in done.stdout.splitlines()))


def _quoted_paths(listed: str) -> str:
    """`ssh -G` joins paths with spaces, and quotes none."""
    return " ".join(map(quoted, re.split(r" (?=[/~])", listed)))


def _proxy(login: Login, options: dict[str, str], target: str, folder: Path) -> list[str]:
    if not (jump := login.jump or options.get("proxyjump")):
        command = options.get("proxycommand", "")
        passes_socket = f"ProxyUseFdpass {options.get('proxyusefdpass', 'no')}"
        return [f"ProxyCommand {command.replace('%n', target)}", passes_socket] if command else []
    address, port, config = options["hostname"], int(options["port"]), _jump_config(login, folder)
    address = f"[{address}]" if ":" in address else address
    earlier, _, last = jump.rpartition(",")
    if earlier:
        words = ["ssh", "-F", config, "-oBatchMode=yes", "-J", earlier, "-W", f"{address}:{port}", f"ssh://{last}"]
    else:  # ssh prints an address in brackets
        words = list(ssh_proxy.through_jump_host(re.sub(r"[][]", "", jump), address, port, folder, config))
    return [f"ProxyCommand {shlex.join(words).replace('%', '%%')}"]


def _jump_config(login: Login, folder: Path) -> str:
    """The operator's configuration, which also has the topology's key and known hosts."""
    lines = [f"IdentityFile {quoted_path(login.key)}"] if login.key else []
    lines += (
        [f"GlobalKnownHostsFile {quoted_path(login.known_hosts)} /etc/ssh/ssh_known_hosts"] if login.known_hosts else []
    )
    lines += [f"Include {quoted(login.config) if login.config else '~/.ssh/config /etc/ssh/ssh_config'}"]
    return _written(folder / f"jump-config-{_digest(*lines)}", lines)


def _written(path: Path, lines: list[str]) -> str:
    """A file's name has the hash of its content, so that no command changes the file of another one."""
    if not path.exists():
        write_text(path, "".join(f"{line}\n" for line in lines), mode=0o600)
    return str(path)


def _digest(*texts: str) -> str:
    return hashlib.sha256("\n".join(texts).encode()).hexdigest()[:12]
