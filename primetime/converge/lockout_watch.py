"""Tries a new login after a project's operations, and undoes the changes that have locked primetime out.

The login is also tried before `server.reboot`. If the converge is interrupted, the host restores its files by itself.
A new member on EC2 has no key, so it reads sshd's effective settings and `authorized_keys` instead. It undoes a change
that excludes root, logs a warning, and goes into service. If `base_keep_root_login` is removed, its exception stays
until sshd has none of the restrictions that made it necessary.
"""

from __future__ import annotations

import secrets
import shlex
import time
from contextlib import suppress

from pyinfra.api import StringCommand
from pyinfra.api.command import PyinfraCommand
from pyinfra.api.host import Host

from primetime.converge import pyinfra_patches
from primetime.converge.dry_run.prediction import text_of
from primetime.converge.each_host import on_each
from primetime.converge.engine.report import BASE_DEPLOY, name_in_deploy
from primetime.converge.facts.fast_ssh import FastSSH, NamedLocalConnector
from primetime.converge.guest import new_login
from primetime.converge.project_code.state import ProjectState
from primetime.converge.removal.deletion_command import Withdrawal
from primetime.core.errors import PrimetimeError
from primetime.core.paths import program_beside
from primetime.drivers.ssh.site import LOCK

LOGIN_ATTEMPTS = 4  # sshd refuses connections for a moment while it reloads
OPERATION = name_in_deploy(BASE_DEPLOY, "Try a login after the change of sshd")
_PROGRAM = program_beside(__file__, "lockout_watch.sh")


class LockoutWatch:
    """Saves a host's means of login before the first command that may change them."""

    def __init__(self, state: ProjectState) -> None:
        self._state = state
        self._folder = f"/run/primetime-login-{secrets.token_hex(4)}"
        self._saved: set[Host] = set()

    def before_command(self, host: Host, command: PyinfraCommand) -> None:
        """Raises PrimetimeError if the state cannot be saved, or if no login would follow a reboot."""
        if self._reboots(host, command):  # ends the only connection that can undo something
            if host in self._saved and (problem := self._confirm(host)):
                raise PrimetimeError(problem)
        elif host not in self._saved and self._may_lock_out(host, command):
            self._save(host)

    def end(self) -> list[dict[str, str]]:
        """Confirm the changes by a new login, or undo them. Returns a failure for each host with undone changes."""
        problems = on_each([host for host in self._state.inventory if host in self._saved], self._confirm)
        return [{"host": str(host.name), "operation": OPERATION, "said": why} for host, why in problems.items() if why]

    def _reboots(self, host: Host, command: PyinfraCommand) -> bool:
        """The operation's name counts too, because pyinfra puts its `reboot` into a longer line."""
        data = self._state.ops[host].get(host.current_op_hash or host.executing_op_hash or "")
        is_operation = data is not None and pyinfra_patches.full_name(data).endswith(".server.reboot")
        return is_operation or text_of(command) in ("reboot", "systemctl reboot")

    def _may_lock_out(self, host: Host, command: PyinfraCommand) -> bool:
        """Base tries its own changes, and an undo must not bring back a key that it revokes."""
        operation = host.current_op_hash or host.executing_op_hash
        if not operation:
            return False
        if isinstance(command, Withdrawal):
            return not command.stops  # units go before base
        if self._state.is_plain:
            return True
        return "/etc/ssh/" in text_of(command) and self._state.origins.of(host, operation).group != "base"

    def _save(self, host: Host) -> None:
        """Also start a unit that restores the state when the converge's lock or open shell ends without a login.

        A firewall may cut the connection without ending it, so a second unit watches for that.
        """
        abandon = f"test ! -d {self._folder} || bash {self._folder}/program abandon {self._folder}"
        if host.data.get("is_guest"):
            waiting = f"flock {LOCK} sh -c {shlex.quote(abandon)}"
        else:
            pid = host.connector.shell_pid if isinstance(host.connector, FastSSH) else "$PPID"
            waiting = f'sh -c "while test -d /proc/{pid} -a -d {self._folder}; do sleep 1; done; {abandon}"'
        watching = f"bash {self._folder}/program watch {self._folder} $SSH_CONNECTION"
        units = "".join(f" && systemd-run --quiet --collect {command}" for command in (waiting, watching))
        is_saved, output = self._run(host, "save", units)
        if not is_saved:
            raise PrimetimeError(f"{host.name}: the configuration of sshd cannot be saved: {' '.join(output)}")
        self._saved.add(host)

    def _confirm(self, host: Host) -> str:
        self._saved.remove(host)
        undone = self._undo(host, "cut")
        is_loaded, output = self._run(host, "reload")
        if cause := self._try_login(host) if is_loaded else "".join(output[:1]) or "sshd cannot reload":
            undone += self._undo(host, "restore")
            undone += self._undo(host, "unblock") if self._try_login(host) else []
        self._run(host, "forget")
        if not (cause or undone):
            return ""
        problem = f"no new login is possible ({cause})" if cause else "the converge's connection was cut"
        problem += f", so the change of {', '.join(undone)} is undone" if undone else ""
        if "/etc/ssh" in undone and not (host.data.get("is_guest") or host.data.get("base_keep_root_login")):
            problem += (
                "\nprimetime logs in to this host as root, with a key. To allow that despite PermitRootLogin or "
                "AllowUsers, add this line to group_data/all.py: base_keep_root_login = True"
            )
        if isinstance(host.connector, NamedLocalConnector):  # a new member can serve all the same
            self._state.warnings.append(problem)
            return ""
        return problem

    def _undo(self, host: Host, action: str) -> list[str]:
        is_done, undone = self._run(host, action)
        return undone if is_done else []

    def _try_login(self, host: Host) -> str:
        """The reason why a new login fails, or an empty string."""
        if isinstance(host.connector, NamedLocalConnector):
            is_open, output = self._run(host, "inspect")
            return "" if is_open else ", ".join(output) or "sshd refuses its configuration"
        for attempt in range(LOGIN_ATTEMPTS):
            time.sleep(attempt)
            if not (problem := new_login(host, "true")):
                break
        return problem

    def _run(self, host: Host, action: str, then: str = "") -> tuple[bool, list[str]]:
        """Whether an action of the program has succeeded, and its output."""
        line = shlex.join(["bash", "-c", _PROGRAM, "lockout_watch", action, self._folder]) + then
        with suppress(OSError):
            is_done, output = host.run_shell_command(StringCommand(line), _shell_executable=None)
            return is_done, output.stdout_lines if is_done else output.output_lines
        return False, ["the connection was lost"]
