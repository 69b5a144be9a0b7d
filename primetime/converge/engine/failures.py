"""Collects the failures of a converge.

For each operation, pyinfra's callbacks arrive in this order:

1. `begin_operation` for each host.
2. `note_error` for each host on which it fails. The operation does not have its output yet.
3. `collect` and `note_unreachable`, when it has ended on all hosts. If the last host has failed, pyinfra leaves this
   step out, so the converge calls `collect` once more at its end.

An operation that a function runs inside another one is nested. Its output explains the outer one's failure.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from typing import Any, NamedTuple

from pyinfra.api import StringCommand
from pyinfra.api.host import Host
from pyinfra.api.state import State

from primetime.converge import pyinfra_patches
from primetime.converge.each_host import on_each
from primetime.converge.engine import quoting
from primetime.converge.engine.last_errors import LastErrors
from primetime.converge.engine.skip_dependents import fails_host
from primetime.converge.facts.fast_ssh import FastSSH, NamedLocalConnector
from primetime.converge.operation_names import operation_name
from primetime.converge.project_code.state import is_of_project
from primetime.converge.put_back import after_failure
from primetime.converge.put_back.watch import DID_NOT_RUN, is_watched
from primetime.core.downloads.download_errors import is_network_failure
from primetime.core.errors import PrimetimeError

_NO_NETWORK = "a download has failed: check this host's DNS, route and proxy, and converge again"
_NOT_PUT_BACK = "Nothing was put back: only a restart or reload by systemd.service has a way back."


class _Error(NamedTuple):
    """An operation's error on a host, with the exit code of the last command there, if that has failed."""

    op_hash: str
    exit_code: int | None


class Failures:
    """`found` has the fields of each Failure. `read_secrets` is called before any output is quoted."""

    def __init__(self, read_secrets: Callable[[], None]) -> None:
        self.found: list[dict[str, Any]] = []
        self._read_secrets = read_secrets
        self._failing: dict[Host, _Error] = {}
        self._nested: dict[str, _Error] = {}  # by name, since pyinfra passes a proxy of their host
        self._last_errors = LastErrors()

    def begin_operation(self, state: State, host: Host) -> None:
        """Forget the ignored errors of earlier operations."""
        if host not in state.failed_hosts:
            self._last_errors.forget(str(host.name))
            self._nested.pop(host.name, None)

    def note_error(self, state: State, host: Host, op_hash: str) -> None:
        error = _Error(op_hash, _last_exit_code(host))
        if fails_host(state, host, op_hash):
            self._failing.setdefault(host, error)
        elif not state.ops[host][op_hash].global_arguments["_ignore_errors"]:
            self._nested.setdefault(host.name, error)

    def collect(self, state: State, ended: str = "") -> None:
        """Read the output of a failed operation that has `ended`, or of all failed ones."""
        failed = [host for host, error in self._failing.items() if ended in ("", error.op_hash)]
        errors = {host: self._failing.pop(host) for host in failed}
        for host, error in errors.items():
            lines, exit_code = self._quote(state, host, self._nested.get(host.name, error))
            self.add(host, operation_name(state, error.op_hash), lines, exit_code)

    def note_unreachable(self, state: State, during: str, op_hash: str = "") -> None:
        """Record hosts that failed outside of an operation, because they were unreachable."""
        reported = {failure["host"] for failure in self.found}
        if op_hash:  # a host may be ahead of the others, and `collect` will name the operation in which it has failed
            reported |= {host.name for host in self._failing}
        for host in sorted(state.failed_hosts, key=lambda host: str(host.name)):
            if host.name not in reported and (not op_hash or op_hash in state.ops[host]):
                self.add(host, during, [])

    def put_back(self, state: State) -> None:
        """Undo the changes that services on the failed hosts have not taken, and add that to the failures."""
        failures = {failure["host"]: failure for failure in self.found}
        hosts = [host for host in state.inventory if host.name in failures]
        for host, notes in on_each(hosts, lambda host: list(after_failure.put_back(host))).items():
            failures[host.name]["said"] = "\n".join(filter(None, [failures[host.name]["said"], *notes]))

    def add(self, host: Host, operation: str, lines: list[str], exit_code: int | None = None) -> None:
        """Record a failure with these lines, or else with the host's last errors in the log."""
        said = "\n".join(lines or self._last_errors.lines_of(str(host.name)))
        failure = {"host": str(host.name), "operation": operation, "said": said}
        self.found.append(failure if exit_code is None else {**failure, "exit_code": exit_code})

    def _quote(self, state: State, host: Host, error: _Error) -> tuple[list[str], int | None]:
        """The lines and the exit code of a failed command; none if something else has failed, such as a function."""
        data = state.ops[host].get(error.op_hash)
        if not (data and isinstance(pyinfra_patches.last_command(data.operation_meta), StringCommand)):
            return [], None
        with suppress(PrimetimeError):  # a secret that cannot be read has reached no host in this converge
            self._read_secrets()
        meta = data.operation_meta
        output = [*meta.stdout_lines, *meta.stderr_lines]
        lines = quoting.streams(meta.stdout_lines, meta.stderr_lines)
        if error.exit_code is None:  # the log names a timeout or a lost connection
            lines += [line for line in self._last_errors.lines_of(str(host.name)) if line not in map(str.strip, output)]
        units = quoting.failed_units(output)
        for unit in units:
            quoted = "\n".join(lines)
            new = [line for line in _read_journal(host, unit) if line not in quoted]
            if new:
                lines += [f"journal of {unit}:", *(f"    {line}" for line in new)]
        if is_of_project(state, error.op_hash) and any(not is_watched(host, unit) for unit in units):
            lines.append(_NOT_PUT_BACK)
        if is_of_project(state, error.op_hash) and DID_NOT_RUN in output:
            lines += after_failure.advise_on_order(host, error.op_hash)
        if is_network_failure("\n".join(output)):
            lines.append(_NO_NETWORK)
        return lines, error.exit_code


def _last_exit_code(host: Host) -> int | None:
    """That of the host's last command, if it has failed. Only our own connectors keep it."""
    if isinstance(host.connector, FastSSH | NamedLocalConnector):
        return host.connector.last_codes.rejected
    return None


def _read_journal(host: Host, unit: str) -> list[str]:
    with suppress(OSError):
        _, output = host.run_shell_command(StringCommand(quoting.journal_command(unit)))
        return quoting.journal(output.stdout_lines)
    return []
