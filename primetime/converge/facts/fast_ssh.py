"""A faster version of pyinfra's ssh connector, for the built-in roles. Within `plain`, it is that of sessions.py.

- One open remote shell per host replaces a session per command. It also takes small files, in one round trip.
  On a server, sudo starts that shell once.
- Facts are cached until a command that may change them (invalidation.py). One `systemctl` reads all facts of a unit.
- systemd reads its files again once, at the end, and not for each of our units that is enabled.

Facts that were needed last time are also requested in advance (prefetch.py), most of them by one command
(batching.py). A write takes the requests of the next operation along, which saves that operation a round trip.
"""

from __future__ import annotations

import base64
import re
import shlex
import threading
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from itertools import dropwhile
from typing import Any, NamedTuple

from pyinfra.api.command import StringCommand
from pyinfra.api.exceptions import ConnectError
from pyinfra.api.host import Host
from pyinfra.api.state import State
from pyinfra.connectors.local import LocalConnector
from pyinfra.connectors.util import CommandOutput, OutputLine, extract_control_arguments, make_unix_command_for_host

from primetime.converge.facts.batching import CombinedRequest, combine, file_of, parent_folder_requests
from primetime.converge.facts.commands import SHOW_UNITS, select_properties, unit_of
from primetime.converge.facts.exit_codes import AcceptedCodes
from primetime.converge.facts.invalidation import IsValid, after_change, after_command
from primetime.converge.facts.sessions import OpenSSHSessions, as_private_script, read_upload
from primetime.core import ssh
from primetime.core.ssh.proxy import END_S, ProxyProcess
from primetime.core.ssh.remote_shell import RemoteShell

MAX_INLINE_BYTES = 64 * 1024  # larger files are faster in a session of their own
MAX_BATCHED_FILES = 100  # facts about files that are read together

LOGIN_ATTEMPTS = 4  # logins to a busy host
_BUSY = "during banner exchange"  # ssh's words if the host has accepted the connection, and sshd is late

# The open shell does not support these arguments, so such commands get their own session.
OWN_CHANNEL_ARGUMENTS = ("_timeout", "_stdin", "_get_pty", "_sudo", "_su_user", "_doas")
_IS_TEXT = re.compile(rb"[\t\n -~]*").fullmatch
_ENABLE = re.compile(r"systemctl enable (?=primetime-[\w@.-]+$)")  # no other unit of a converge wants one of these

CommandResult = tuple[int, list[str], list[str]]  # exit code, lines of standard output, and of standard error
_MISSING_FILE: CommandResult = (0, [], [])  # the attributes of a file that does not exist


class Write(NamedTuple):
    """A command line that changes a host, and the facts that outlast it."""

    line: str
    is_valid: IsValid


def _output(out: list[str], err: list[str]) -> CommandOutput:
    return CommandOutput([OutputLine("stdout", text) for text in out] + [OutputLine("stderr", text) for text in err])


def _decode_result(code: int, out: bytes, err: bytes) -> CommandResult:
    return code, _lines(out), _lines(err)


def _lines(data: bytes) -> list[str]:
    return data.decode(errors="replace").removesuffix("\n").split("\n") if data else []


def _text(command: StringCommand | str) -> str:
    return command if isinstance(command, str) else command.get_raw_value()


def small_upload(filename_or_io: Any, path: str) -> str:
    """A command line that writes a file, or an empty string if it is too large for that.

    printf is part of the shell, so the content appears in no list of processes.
    """
    content = read_upload(filename_or_io, MAX_INLINE_BYTES + 1)
    if len(content) > MAX_INLINE_BYTES:
        return ""
    if _IS_TEXT(content):  # needs no process; after a failure, cat names the cause
        write = 'printf %s "$1" 2>/dev/null >"$2" || printf %s "$1" | cat >"$2"'
        return f"set -- {shlex.join([content.decode(), path])}; {write}"
    return f"printf %s '{base64.b64encode(content).decode()}' | base64 -d >{shlex.quote(path)}"


_reading = threading.local()  # with gevent, of each greenlet


class ReadingFlag:
    """Whether a fact is being read, so that the connector's command changes nothing.

    Each thread has its own flag: a deploy may read facts of other hosts than its own. With a common one, a fact would
    turn into a command when another thread's fact ends, and get the output of a prefetched request.
    """

    def __get__(self, connector: Any, owner: Any = None) -> bool:
        return id(connector) in getattr(_reading, "connectors", ())

    def __set__(self, connector: Any, value: bool) -> None:
        others = getattr(_reading, "connectors", frozenset[int]()) - {id(connector)}
        _reading.connectors = others | {id(connector)} if value else others


class NamedLocalConnector(LocalConnector):
    """pyinfra's @local connector, with the node's name."""

    reading = ReadingFlag()
    last_codes = AcceptedCodes()  # of the last command that was no fact

    def __init__(self, state: State, host: Host) -> None:
        super().__init__(state, host)
        self.facts_by_operation: dict[str | None, list[str]] = defaultdict(list)

    def run_shell_command(
        self, command: StringCommand, print_output: bool = False, print_input: bool = False, **arguments: Any
    ) -> tuple[bool, CommandOutput]:
        if self.reading:
            self.facts_by_operation[self.host.current_op_hash].append(_text(command))
        else:
            self.last_codes = arguments["_success_exit_codes"] = AcceptedCodes(arguments.get("_success_exit_codes"))
        control = extract_control_arguments(arguments)  # type: ignore[arg-type]
        line, script = as_private_script(self.state, self.host, command, arguments)
        control["_stdin"] = [script, *_input_lines(control.get("_stdin"))]
        control["_shell_executable"] = None  # type: ignore[typeddict-item]
        return super().run_shell_command(StringCommand(line), print_output, print_input, **control)


def _input_lines(given: Any) -> list[str]:
    """pyinfra's `_stdin` is a text, a list of lines, or a file."""
    if hasattr(given, "readlines"):
        return list(given.readlines())
    return [given] if given and isinstance(given, str) else list(given or ())


class FastSSH(OpenSSHSessions):
    """An ssh connector with one open shell, and a cache of facts."""

    _shell: RemoteShell | None = None
    _shell_process: ProxyProcess | None = None
    shell_pid = ""  # on the host; that process ends with the converge
    _is_plain = False
    _needs_daemon_reload = False  # whether a unit was enabled, and systemd has not read that yet
    later_operations: Sequence[str] = ()  # those that follow the running one on this host
    reading = ReadingFlag()
    last_codes = AcceptedCodes()  # of the last command that was no fact

    def __init__(self, state: State, host: Host) -> None:
        super().__init__(state, host)
        self.facts_by_operation: dict[str | None, list[str]] = defaultdict(list)  # operation → its facts' commands
        self.fact_requests: dict[str, None] = {}  # all such commands, in order

    def connect(self) -> None:
        self._facts: dict[str, CommandResult] = {}
        self._pending: dict[str, CombinedRequest | str] = {}  # commands that read facts, without an answer yet
        # roles may use several hosts in parallel, but a shell runs one command at a time
        self._shell_lock = threading.Lock()
        for attempt in range(1, LOGIN_ATTEMPTS + 1):
            try:
                self._open_shell()
                return
            except OSError as error:
                message = self._close_shell() or str(error)
                if attempt == LOGIN_ATTEMPTS or _BUSY not in message:
                    raise ConnectError(f"Could not connect ({message})") from error

    def _open_shell(self) -> None:
        config = self.host.data.ssh_config
        name = str(self.host.name)
        ssh.start_login(config, name, is_patient=True)
        process = ProxyProcess(ssh.plain_command(config, name, self.with_environment("exec sh")))
        self._shell_process = process
        shell = RemoteShell(process.socket.sendall, lambda: process.socket.recv(65536))
        _, after_greeting, _ = shell.run('echo " $$"')
        self.shell_pid = after_greeting.split()[-1].decode()
        self._shell = shell

    def _close_shell(self, within_s: float = END_S) -> str:
        """End the shell's ssh, if there is one, and return its last message."""
        process = self._shell_process
        self._shell_process = None
        self._shell = None
        return process.close(within_s) if process else ""

    @contextmanager
    def plain(self) -> Iterator[None]:
        """Leave commands, facts and files to sessions of their own, as pyinfra would."""
        self.finish()
        self._is_plain = True
        try:
            yield
        finally:
            self._is_plain = False

    def finish(self) -> None:
        """After the host's last built-in operation: have systemd read which units are enabled."""
        if self._shell and self._needs_daemon_reload:
            self._needs_daemon_reload = False
            with suppress(OSError):  # the next converge would enable the units again
                self.run_shell_command(StringCommand("systemctl daemon-reload"), _shell_executable=None)

    def disconnect(self) -> None:
        self.finish()
        self._close_shell(within_s=0)  # the shell ends by itself, and waiting would take a round trip

    def prefetch(self, lines: Iterable[str]) -> None:
        """Request facts in advance, so that the host reads them one after another without waiting."""
        with self._shell_lock:
            self._request(lines)

    def _request(self, lines: Iterable[str]) -> None:
        assert self._shell is not None
        for each in combine(lines):
            line = each if isinstance(each, str) else each.command
            if line not in self._pending:
                self._pending[line] = each
                self._shell.tell(line)

    def run_shell_command(
        self, command: StringCommand, print_output: bool = False, print_input: bool = False, **arguments: Any
    ) -> tuple[bool, CommandOutput]:
        if self.reading:
            self.facts_by_operation[self.host.current_op_hash].append(_text(command))
        else:
            self._retain_facts(after_command(_text(command)))
            self.last_codes = arguments["_success_exit_codes"] = AcceptedCodes(arguments.get("_success_exit_codes"))
        has_other_shell = arguments.get("_shell_executable") not in (None, "sh")
        if self._is_plain or has_other_shell or any(arguments.get(name) for name in OWN_CHANNEL_ARGUMENTS):
            return super().run_shell_command(command, print_output, print_input, **arguments)
        accepted = arguments.pop("_success_exit_codes", None) or [0]
        for name in OWN_CHANNEL_ARGUMENTS:
            arguments.pop(name, None)
        arguments["_shell_executable"] = None  # pyinfra's default is sh, which the open shell is anyway
        line = make_unix_command_for_host(self.state, self.host, command, **arguments).get_raw_value()
        code, out, err = self._read_or_reuse(line) if self.reading else self._run_command(line)
        return code in accepted, _output(out, err)

    def write_all(self, writes: Sequence[Write]) -> tuple[bool, CommandOutput]:
        """Run commands in one round trip, until one fails."""
        assert self._shell is not None
        self.last_codes = AcceptedCodes()
        self._retain_facts(lambda request, lines: all(each.is_valid(request, lines) for each in writes))
        with self._shell_lock:
            self._shell.tell(" && ".join(f"{{ {each.line}\n}}" for each in writes))
            self._request(self._list_next_requests())  # the shell answers them after the writes
            code, out, err = _decode_result(*self._shell.answer())
        return code in self.last_codes, _output(out, err)

    def _list_next_requests(self) -> list[str]:
        """The facts that the next operation has read through the open shell before, and will have to read again."""
        of_later = (self.facts_by_operation.get(name) for name in self.later_operations)
        requests = []
        for line in next(filter(None, of_later), ()):
            if line in self.fact_requests and line not in self._facts:
                unit = unit_of(line)
                requests += [f"{SHOW_UNITS} {unit}"] if unit else [line, *parent_folder_requests(line)]
        return [line for line in dict.fromkeys(requests) if line not in self._facts][:MAX_BATCHED_FILES]

    def put_file(self, filename_or_io: Any, remote_filename: str, *args: Any, **kwargs: Any) -> bool:
        self._retain_facts(after_change([remote_filename]))
        return bool(super().put_file(filename_or_io, remote_filename, *args, **kwargs))

    def _put_file(self, filename_or_io: Any, remote_location: str) -> None:
        if self._is_plain or not (line := small_upload(filename_or_io, remote_location)):
            super()._put_file(filename_or_io, remote_location)
            return
        assert self._shell is not None
        with self._shell_lock:
            code, _, error = self._shell.run(line)
        if code:
            raise OSError(error.decode(errors="replace").strip() or f"{remote_location} could not be written")

    def rsync(self, *args: Any, **arguments: Any) -> Any:
        self._retain_facts(lambda request, lines: False)
        return super().rsync(*args, **arguments)

    @property
    def reuses_facts(self) -> bool:
        """Whether `read_fact` may stand in for pyinfra's way to a fact."""
        return not self._is_plain

    def read_fact(self, line: str) -> CommandResult:
        """The result of a fact's command that has no arguments for the connector."""
        self.facts_by_operation[self.host.current_op_hash].append(line)
        return self._read_or_reuse(line)

    def _run_command(self, line: str) -> CommandResult:
        assert self._shell is not None
        line, enabled = _ENABLE.subn("systemctl enable --no-reload ", line)
        self._needs_daemon_reload |= bool(enabled)
        with self._shell_lock:
            return _decode_result(*self._shell.run(line))

    def _read_or_reuse(self, line: str) -> CommandResult:
        """Read a fact, or return the cached one if nothing has changed since."""
        self.fact_requests[line] = None
        if line in self._facts:
            return self._facts[line]
        with self._shell_lock:
            return self._cached(line) or self._read(line)

    def _cached(self, line: str) -> CommandResult | None:
        while line not in self._facts and self._pending:
            self._receive_prefetched()
        return self._facts.get(line)

    def _read(self, line: str) -> CommandResult:
        """Read a fact, together with those that are usually needed next."""
        if any(self._facts.get(each) == _MISSING_FILE for each in parent_folder_requests(line)):
            return _MISSING_FILE
        if file_of(line):
            self._request_files(line)
        elif unit := unit_of(line):
            code, out, _ = self._run_once(f"{SHOW_UNITS} {unit}")
            if code == 0:
                self._facts[line] = 0, select_properties(line, out), []
        return self._run_once(line)

    def _request_files(self, line: str) -> None:
        """Request a fact about a file, its folders, and the files that its operation has needed after it before."""
        requests = self.facts_by_operation[self.host.current_op_hash] if self.host.current_op_hash else [line]
        following = list(filter(file_of, dropwhile(line.__ne__, dict.fromkeys(requests))))
        unknown = [each for each in (*following, *parent_folder_requests(line)) if each not in self._facts][
            :MAX_BATCHED_FILES
        ]
        self._request(unknown if len(unknown) > 1 else ())

    def _run_once(self, line: str) -> CommandResult:
        assert self._shell is not None
        self._facts[line] = self._cached(line) or _decode_result(*self._shell.run(line))
        return self._facts[line]

    def _receive_prefetched(self) -> None:
        """Read the response to the oldest pending request into the cache."""
        assert self._shell is not None
        line, request = next(iter(self._pending.items()))
        answer = _decode_result(*self._shell.answer())
        if isinstance(request, str):
            self._facts[line] = answer
        else:
            self._facts |= {fact: (0, lines, []) for fact, lines in request.split(answer[1]).items()}
        del self._pending[line]

    def _retain_facts(self, is_valid: IsValid) -> None:
        """Before a change, drop all cached facts except those that stay valid."""
        with self._shell_lock:
            while self._pending:
                self._receive_prefetched()
            self._facts = {line: result for line, result in self._facts.items() if is_valid(line, result[1])}
