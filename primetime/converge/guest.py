"""Makes a converge of servers reversible: saves the originals for `down`, and undoes changes that lock ssh out.

A host has `is_guest` if it is a server of the provider ssh, which primetime has not created.
"""

from __future__ import annotations

import posixpath
import shlex
import subprocess
import time
from collections.abc import Iterable
from contextlib import suppress

from pyinfra.api import StringCommand
from pyinfra.api.command import PyinfraCommand
from pyinfra.api.host import Host
from pyinfra.api.state import State

from primetime.converge import pyinfra_patches
from primetime.converge.dry_run.prediction import Prediction, text_of
from primetime.converge.removal.record import is_within
from primetime.core import ssh
from primetime.core.errors import PrimetimeError
from primetime.core.ssh_forward import reason
from primetime.drivers.ssh import lock, on_server
from primetime.drivers.ssh.login import Server
from primetime.drivers.ssh.site import OURS, Found, in_parallel
from primetime.rolespec.settings import data_dirs

SSHD_FOLDER = "/etc/ssh"
LOGIN_ATTEMPTS = 3  # sshd refuses connections for a moment while it reloads
# Operations that place configuration or programs. Any other may create a folder for data, which must outlive `down`.
_CONFIG_OPERATIONS = ("put", "template", "file", "link", "line", "replace", "block", "download", "secret_file")
_SSHD_BACKUP = f"{on_server.STATE}/sshd"
_RESTORE_SSHD = (
    f"test ! -d {_SSHD_BACKUP} || {{ find {SSHD_FOLDER} -mindepth 1 -delete && cp -a {_SSHD_BACKUP}/. {SSHD_FOLDER} && "
    f"systemctl reset-failed ssh && systemctl restart ssh && rm -r {_SSHD_BACKUP}; }}"
)
# The lock becomes free when the command ends in any way, or loses its connection.
_BACK_UP_SSHD = (
    f"rm -rf {_SSHD_BACKUP} {_SSHD_BACKUP}.new && cp -a {SSHD_FOLDER} {_SSHD_BACKUP}.new && "
    f"mv {_SSHD_BACKUP}.new {_SSHD_BACKUP} && "
    f"systemd-run --quiet --collect flock {lock.PATH} sh -c {shlex.quote(_RESTORE_SSHD)}"
)


class ServerSafetyNet:
    """Saves the originals on servers, and rolls back a broken sshd. It does nothing on other hosts."""

    def __init__(self, state: State, predictions: Iterable[Prediction]) -> None:
        changing = [each for each in predictions if each.outcome != "same"]
        names = {each.host for each in changing}
        of_sshd = {each.host for each in changing if any(map(_touches_sshd, each.commands))}
        self._state = state
        self._hosts = [host for host in state.active_hosts if host.data.get("is_guest") and host.name in names]
        self._changing_sshd = [host for host in self._hosts if host.name in of_sshd]

    def begin(self) -> None:
        """Save the originals, before the first change. Raises PrimetimeError if one cannot be saved."""
        wanted = {host: _declared(self._state, host) for host in self._hosts}
        in_parallel(lambda host: _server(host).call(on_server, "keep", wanted=wanted[host]), self._hosts)
        in_parallel(lambda host: _server(host).run(_BACK_UP_SSHD), self._changing_sshd)

    def before_command(self, host: Host, command: PyinfraCommand) -> None:
        """Save the originals before a command that was not predicted."""
        if not host.data.get("is_guest"):
            return
        if host not in self._hosts:
            _server(host).call(on_server, "keep", wanted=_declared(self._state, host))
            self._hosts.append(host)
        if host not in self._changing_sshd and _touches_sshd(command):
            _server(host).run(_BACK_UP_SSHD)
            self._changing_sshd.append(host)

    def end(self) -> list[dict[str, str]]:
        """Confirm changes of sshd by a new login, or undo them. Returns a failure for each that was undone."""
        problems = zip(self._changing_sshd, in_parallel(_confirm_sshd, self._changing_sshd), strict=True)
        return [
            {"host": str(host.name), "operation": "Base | Try a login after the change of sshd", "said": problem}
            for host, problem in problems
            if problem
        ]


def new_login(host: Host, line: str, connect_s: int | None = None) -> str:
    """Run a command line in a new ssh connection. Returns the reason if that fails."""
    program, *words = ssh.plain_command(host.data.ssh_config, str(host.name), line, connect_s)
    done = subprocess.run([program, "-oControlPath=none", *words], stdin=subprocess.DEVNULL, capture_output=True)
    return (reason(done.stderr.decode(errors="replace")) or f"exit code {done.returncode}") if done.returncode else ""


def _touches_sshd(command: PyinfraCommand) -> bool:
    return f"{SSHD_FOLDER}/sshd" in text_of(command)


def _server(host: Host) -> Found:
    return Found(Server(str(host.name), host.data.address), host.data.ssh_config, OURS)


def _confirm_sshd(host: Host) -> str:
    problem = "sshd does not accept its configuration"
    with suppress(OSError, PrimetimeError):  # without a connection, the server restores the files by itself
        if host.run_shell_command(StringCommand("systemctl try-reload-or-restart ssh"))[0]:
            for _ in range(LOGIN_ATTEMPTS):
                time.sleep(1)
                if not (problem := new_login(host, f"rm -r {_SSHD_BACKUP}")):
                    return ""
        host.run_shell_command(StringCommand(_RESTORE_SSHD))
    return f"no new login is possible ({problem}), so the change of {SSHD_FOLDER} is undone"


def _declared(state: State, host: Host) -> dict[str, list[str]]:
    """The things that a host's operations name in their arguments, by kind. The effects of commands are unknown."""
    found: dict[str, list[str]] = {kind: [] for kind in ("paths", "units", "packages", "users", "groups", "sysctls")}
    data = list(data_dirs(host.groups))
    for operation in state.ops[host].values():
        function, given = pyinfra_patches.call_of(operation)
        path = str(given.get("dest") or given.get("path") or given.get("into"))
        if path.startswith("/") and not is_within(path := posixpath.normpath(path), "/run"):
            is_of_system = is_within(path, "/etc") or is_within(path, "/usr/share/man")
            (found["paths"] if function in _CONFIG_OPERATIONS or is_of_system else data).append(path)
        elif function == "service" and "service" in given:
            found["units"].append(given["service"])
        elif function == "packages":
            names = [given["packages"]] if isinstance(given.get("packages"), str) else given.get("packages") or ()
            found["packages"] += [name.partition("=")[0] for name in names if isinstance(name, str)]
        elif function in ("system_user", "user") and "user" in given:
            found["users"].append(given["user"])
        elif function in ("system_group", "group") and "group" in given:
            found["groups"].append(given["group"])
        elif function == "kernel_settings":
            found["sysctls"] += given.get("wanted", ())
    found["paths"] = [
        path for path in found["paths"] if path != str(on_server.HOSTS) and not any(is_within(path, of) for of in data)
    ]
    return {**found, "data": data}
