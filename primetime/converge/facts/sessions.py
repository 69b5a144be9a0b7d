"""pyinfra's ssh connector over OpenSSH, so that a converge logs in exactly as `ssh` does.

Each command and each file has a session on the login that the host shares with the rest of the command (logins.py).
"""

from __future__ import annotations

import os
import re
import secrets
import shlex
import subprocess
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import gevent
from pyinfra.api.command import StringCommand
from pyinfra.api.host import Host
from pyinfra.api.state import State
from pyinfra.api.util import get_file_io
from pyinfra.connectors.ssh import SSHConnector
from pyinfra.connectors.util import (
    CommandOutput,
    make_unix_command,
    make_unix_command_for_host,
    read_output_buffers,
    write_stdin,
)

from primetime.core import ssh
from primetime.core.processes import private_script
from primetime.core.ssh.logins import reason
from primetime.drivers.ssh.on_server import APT_CONFIG

# For the converge alone. needrestart would restart the owner's services after each installation.
_SERVER_ENVIRONMENT = f"export APT_CONFIG={APT_CONFIG} NEEDRESTART_SUSPEND=1 LANGUAGE=C; "
_POSIX_SHELL = re.compile(r"(\S*/)?(ba|da|z|k)?sh( .*)?")
_LOGIN_DATA = ("ssh_hostname", "ssh_user", "ssh_key", "ssh_known_hosts_file", "ssh_strict_host_key_checking")


def read_upload(filename_or_io: Any, size: int = -1) -> bytes:
    """The content of a file that an operation uploads, or its beginning."""
    with get_file_io(filename_or_io) as file:
        content = file.read(size)
    return content.encode() if isinstance(content, str) else bytes(content)


def as_private_script(
    state: State, host: Host, command: StringCommand, arguments: dict[str, Any], source: str = ""
) -> private_script.Piped:
    """pyinfra's command line with its sudo, su and shell, but without the command and its variables.

    `source` is as for `private_script.piped`. It runs as the user of `_find_reader`.
    """
    arguments = dict(arguments)
    su_password = arguments.pop("_su_password", None)
    if su_password and arguments.get("_su_user"):  # pyinfra pipes it into a su of root, which never asks for it
        arguments["_sudo"] = False
    if source or arguments.get("_doas") or arguments.get("_dzdo"):  # it could not be hidden, and root needs none
        arguments["_sudo_password"] = None
    if not _has_posix_shell(arguments):
        return private_script.piped(_make_line(state, host, command, arguments), source)
    context = {name: arguments.pop(name, None) for name in ("_env", "_chdir")}
    script = make_unix_command(command, _shell_executable=None, **context).get_raw_value()
    if su_password and arguments.get("_su_user"):
        script = f"printf '%s\\n' {shlex.quote(su_password)} | eval {shlex.quote(script)}"
    inner = private_script.piped(script, source)
    line = _make_line(state, host, StringCommand(inner.line), arguments)
    if not arguments.get("_sudo_password"):
        return inner._replace(line=line)
    outer = private_script.piped(line)
    return outer._replace(text=outer.text + inner.text)


def _make_line(state: State, host: Host, command: StringCommand, arguments: dict[str, Any]) -> str:
    """Without `env`, the shell itself sets the variable with sudo's password."""
    line: str = make_unix_command_for_host(state, host, command, **arguments).get_raw_value()
    return line.removeprefix("env ") if line.startswith("env SUDO_ASKPASS=") else line


def _has_posix_shell(arguments: dict[str, Any]) -> bool:
    """Whether pyinfra starts a shell that can read the script."""
    return bool(_POSIX_SHELL.fullmatch(str(arguments.get("_shell_executable", "sh"))))


def _find_reader(arguments: dict[str, Any]) -> str:
    """The user who reads the script of a command with these arguments."""
    users = [arguments.get("_su_user")]
    users += [arguments.get(f"{tool}_user") for tool in ("_sudo", "_dzdo", "_doas") if arguments.get(tool)]
    return str(next(filter(None, users), "root")) if _has_posix_shell(arguments) else "root"


def _write_input(script: str, given: Any, stdin: Any) -> None:
    with suppress(BrokenPipeError), stdin:  # the command need not read it
        stdin.write(os.fsencode(script))
        write_stdin(given, stdin)


def _decoded(stream: Any) -> Iterator[str]:
    return (line.decode(errors="replace") for line in stream)


class OpenSSHSessions(SSHConnector):
    """Replaces paramiko's channels by ssh processes."""

    def with_environment(self, line: str) -> str:
        return _SERVER_ENVIRONMENT + line if self.host.data.get("is_guest") else line

    def _ssh_command(self, line: str, *options: str) -> list[str]:
        return ssh.command(self.host.data.ssh_config, str(self.host.name), self.with_environment(line), options=options)

    def run_shell_command(
        self, command: StringCommand, print_output: bool = False, print_input: bool = False, **arguments: Any
    ) -> tuple[bool, CommandOutput]:
        given = arguments.pop("_stdin", None) or []
        within_s = arguments.pop("_timeout", None)
        accepted = arguments.pop("_success_exit_codes", None) or [0]
        has_terminal = arguments.pop("_get_pty", False)
        if has_terminal:
            line, script = self._store_script(command, arguments), ""
        else:
            line, script = as_private_script(self.state, self.host, command, arguments)
        argv = self._ssh_command(line, *(["-tt"] if has_terminal else []))
        with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
            writer = gevent.spawn(_write_input, script, given, process.stdin)
            try:
                out = _decoded(process.stdout)
                err = _decoded(process.stderr)
                output = read_output_buffers(out, err, within_s, print_output, self.host.print_prefix)
                return process.wait() in accepted, output
            finally:
                process.kill()
                writer.kill()

    def _store_script(self, command: StringCommand, arguments: dict[str, Any]) -> str:
        """Put the script into a file that its shell deletes, since a terminal would echo it. Returns the line."""
        file = f"/dev/shm/primetime-{secrets.token_hex(8)}"
        line, script = as_private_script(self.state, self.host, command, arguments, f"cat {file}; rm -f {file}")
        owner = shlex.quote(_find_reader(arguments).removeprefix("#"))
        # Without that user, sudo or su reports it.
        store = f"umask 077; set -C; cat >{file} && {{ chown {owner} {file} || rm {file}; }}"
        self._transfer(store, input=os.fsencode(script))
        return line

    def _put_file(self, filename_or_io: Any, remote_location: str) -> None:
        line = f"cat >{shlex.quote(remote_location)}"
        if not isinstance(filename_or_io, str | Path):
            self._transfer(line, input=read_upload(filename_or_io))
            return
        with Path(filename_or_io).open("rb") as file:  # ssh reads it, so that no host costs a copy in memory
            self._transfer(line, stdin=file)

    def _get_file(self, remote_filename: str, filename_or_io: Any) -> None:
        content = self._transfer(f"cat {shlex.quote(remote_filename)}", input=b"")
        with get_file_io(filename_or_io, "wb") as file:
            file.write(content)

    def _transfer(self, line: str, **source: Any) -> bytes:
        done = subprocess.run(self._ssh_command(line), capture_output=True, **source)
        if done.returncode:
            raise OSError(reason(done.stderr.decode(errors="replace")) or "the file transfer failed")
        return bytes(done.stdout)

    def rsync(self, *args: Any, **arguments: Any) -> Any:
        """rsync starts its own ssh, which finds a proxy or a server's login only in the ssh configuration."""
        config = self.host.data.ssh_config
        direct: Any = SSHConnector(self.state, self.host)
        direct.data |= dict.fromkeys(_LOGIN_DATA) | {"ssh_config_file": config}
        arguments["_sudo"] = arguments.get("_sudo") or config.endswith(ssh.SUDO_ENDING)
        return direct.rsync(*args, **arguments)
