"""The servers of a topology: whose each one is, and the records that they keep (docs/formats/servers.md).

This module does not import libcloud, since every command needs it.
"""

from __future__ import annotations

import json
import re
import shlex
import subprocess
import threading
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict, dataclass, field, replace
from functools import cache, partial
from pathlib import Path
from types import ModuleType
from typing import Any, TypeVar

from primetime.core import deletion, ssh, urgency
from primetime.core.distributions import READ_RELEASE
from primetime.core.errors import PrimetimeError
from primetime.core.ssh_forward import reason
from primetime.core.waiting import scale_by_load
from primetime.drivers.ssh import on_server
from primetime.drivers.ssh.login import NO_LOGIN, Login, Server, config_for
from primetime.rolespec.built_in import BUILT_IN

T = TypeVar("T")
R = TypeVar("R")

PYTHON = "python3 -IS -"
AT_ONCE = 32
CONNECT_S, SURVEY_S = 10, 30.0
PROGRAM_S = 1800.0  # includes waiting for another apt
RETRY_S = 30.0  # each attempt to reach a silent server takes the whole timeout
SERVERS = "servers"  # the record of all claimed servers
FREE, OURS, RELEASED, FOREIGN, UNREACHABLE = "free", "ours", "released", "foreign", "unreachable"
DAMAGED = f"has a damaged file in {on_server.STATE}"

# A data folder counts as occupied only with content, since an empty disk may be mounted there.
_SURVEY = f"""
echo "architecture $(dpkg --print-architecture 2>/dev/null)"
echo "release $( {READ_RELEASE})"
echo "connection $SSH_CONNECTION"
echo "python $(command -v python3)"
test ! -e /etc/primetime/version || echo "converged yes"
echo addresses $(ip -4 -o address 2>/dev/null | sed -n 's,.* inet \\([0-9.]*\\).*,\\1,p')
echo occupied $(ls -d {" ".join(deletion.OUR_FOLDERS)} 2>/dev/null; test -e {on_server.STATE}/claim ||
    for path in /{" /".join(on_server.OUR_DATA)}; do
        test -d "$path" && ! ls -A "$path/" 2>&1 | grep -qvxF lost+found || ls -d "$path" 2>/dev/null
    done)
for name in claim records; do
    test ! -e {on_server.STATE}/$name || {{ printf '%s ' $name; cat {on_server.STATE}/$name; }} || exit
done
"""
_unreachable: dict[str, tuple[float, str]] = {}  # ssh configuration → the time and the error of a timeout


@dataclass(frozen=True)
class ReachedServer:
    """The state of a server. `problem` explains FOREIGN and UNREACHABLE. RELEASED servers still have data."""

    server: Server
    config: str
    state: str
    problem: str = ""
    architecture: str = "amd64"
    connection: str = ""  # SSH_CONNECTION: address and port of the client, then of the server
    has_python: bool = False
    is_converged: bool = False
    records: Mapping[str, tuple[int, str]] = field(default_factory=dict)  # name → serial number, text
    claim: Mapping[str, Any] = field(default_factory=dict)  # if that makes it FOREIGN
    release: str = ""  # of its distribution
    claimed_address: str = ""  # of the node in that claim, according to the server's own records
    addresses: Sequence[str] = ()  # of its interfaces

    @property
    def has_own_address(self) -> bool:
        return self.server.address in self.addresses

    @property
    def keeps_state(self) -> bool:
        """Whether it has a copy of the cluster's history and secrets. They stay as long as its data does."""
        return self.state in (OURS, RELEASED)

    def run(self, line: str, content: str = "") -> str:
        """The output of a command line, run as root with `content` as its input. Raises PrimetimeError."""
        code, out, error = _attempt(ssh.command(self.config, self.server.name, line), content, PROGRAM_S)
        if code:
            raise PrimetimeError(f"{self.server}: {error}")
        return out

    def call(self, program: ModuleType, function: str, **arguments: Any) -> Any:
        """Call a function of a module on the server. The modules of primetime that it imports are sent too."""
        return json.loads(self.run(PYTHON, source_of_call(program, function, **arguments)).splitlines()[-1])

    def release_roles(self, topology: str, purge: bool, dry: bool = False) -> on_server.Release:
        """Remove the roles from the server and restore it, or with `dry` only list what that would delete and keep."""
        release: on_server.Release = self.call(
            on_server, "release", topology=topology, node=self.server.name, purge=purge, built_in=BUILT_IN, dry=dry
        )
        return release


def source_of_call(program: ModuleType, function: str, **arguments: Any) -> str:
    """The input for PYTHON that calls a function of a module, and prints the result as JSON."""
    call = f"print(json.dumps({function}(**json.loads({json.dumps(arguments)!r}))))"
    return f"{_standalone_source(program)}\nimport json\n{call}\n"


def _standalone_source(module: ModuleType) -> str:
    """A module's text, in which each line `from primetime.PACKAGE import MODULES` is replaced by their texts."""

    def inline(line: re.Match[str]) -> str:
        sources = {name: _standalone_source(getattr(module, name)) for name in line[1].split(", ")}
        return "; ".join(
            f"{name} = type(__import__('sys'))({name!r}); exec({source!r}, vars({name}))"
            for name, source in sources.items()
        )

    return re.sub(r"(?m)^from primetime\.\S+ import (.+)", inline, Path(str(module.__file__)).read_text())


def in_parallel(work: Callable[[T], R], items: Iterable[T]) -> list[R]:
    """The results in the order of `items`. An error is raised when all work has ended."""
    with ThreadPoolExecutor(AT_ONCE) as pool:
        futures = [pool.submit(work, item) for item in items]
    return [future.result() for future in futures]


@dataclass(frozen=True)
class Site:
    """The declared servers of a topology, and how to log in to them."""

    topology: str
    login: Login
    servers: Sequence[Server]

    def survey(self, servers: Iterable[Server] | None = None) -> list[ReachedServer]:
        """The state of these servers, by default of the declared ones."""
        configs = {each: config_for(self.topology, self.login, each) for each in servers or self.servers}
        states = in_parallel(lambda server: self._survey(server, configs[server]), configs)
        is_cut_off = servers is None and all(each.state == UNREACHABLE for each in states)
        return self.survey() if is_cut_off and urgency.relax() else states

    def survey_all(self) -> list[ReachedServer]:
        """The declared servers, then those that were claimed under a name that is no longer declared."""
        declared = self.survey()
        names = {server.name for server in self.servers}
        others = [server for server in recorded_servers(declared) if server.name not in names]
        return declared + (
            [each for each in self.survey(others) if each.state in (OURS, UNREACHABLE)] if others else []
        )

    def read(self, name: str) -> str:
        """The newest text of a record; empty if there is none. PrimetimeError if no server answers."""
        return newest(self._keepers()).get(name, (0, ""))[1]

    def write(self, name: str, text: str) -> None:
        """Store a record on all servers that answer. They also get other records that they have missed."""
        with _writing():  # the operations of several hosts write at the same time
            self._write(name, text)

    def _write(self, name: str, text: str) -> None:
        keepers = self._keepers()
        records = newest(keepers)
        serial, old = records.get(name, (0, None))
        if text != old:  # the time decides if the servers with the last change do not answer now
            records[name] = (max(serial + 1, int(time.time())), text)
        _store(keepers, records)

    def record_servers(self, servers: Iterable[Server]) -> None:
        """Replace the list of claimed servers."""
        self.write(SERVERS, json.dumps([asdict(server) for server in sorted(servers, key=lambda each: each.name)]))

    def _keepers(self) -> list[ReachedServer]:
        found = self.survey()
        if keepers := [each for each in found if each.state == OURS]:
            return keepers
        raise PrimetimeError(
            f"{self.topology} keeps its records on its servers, but no claimed server answers",
            hint=next((f"{each.server} {each.problem}" for each in found if each.problem), "claim them with up"),
        )

    def _survey(self, server: Server, config: str) -> ReachedServer:
        def log_in() -> ReachedServer | None:
            state = self._log_in(server, config)
            return None if state.state == UNREACHABLE and ssh.is_no_answer(state.problem) else state

        if not urgency.is_urgent():
            return self._log_in(server, config)
        silence = ReachedServer(server, config, UNREACHABLE, f"{NO_LOGIN} (timed out)")
        return urgency.attempt(config, server.name, log_in, ssh.login_limit()) or silence

    def _log_in(self, server: Server, config: str) -> ReachedServer:
        at, error = _unreachable.get(config, (0.0, ""))
        if not error or time.monotonic() - at > RETRY_S:
            line, within_s = f"sh -c {shlex.quote(_SURVEY)}", scale_by_load(SURVEY_S)
            within_s = ssh.login_limit() if urgency.is_urgent() else within_s
            command = partial(ssh.command, config, server.name, line, round(scale_by_load(CONNECT_S)))
            code, out, error = _attempt(command(), "", within_s)
            if code and not ssh.is_no_answer(error):  # a shared connection hides the errors of its jump host
                code, out, error = _attempt(command(options=["-oControlPath=none"]), "", within_s)
            if not code:
                return self._parse_answer(server, config, out)
            if "timed out" in error and not urgency.is_urgent():
                _unreachable[config] = (time.monotonic(), error)
        return ReachedServer(server, config, UNREACHABLE, f"{NO_LOGIN} ({error})")

    def _parse_answer(self, server: Server, config: str, output: str) -> ReachedServer:
        lines = {key: value for key, _, value in (line.partition(" ") for line in output.splitlines())}
        found = ReachedServer(
            server,
            config,
            FREE,
            architecture=lines.get("architecture", ""),
            connection=lines.get("connection", ""),
            has_python=bool(lines.get("python")),
            is_converged="converged" in lines,
            release=lines.get("release", ""),
            addresses=lines.get("addresses", "").split(),
        )
        try:
            claim, records = (json.loads(lines.get(name, "{}")) for name in ("claim", "records"))
        except ValueError:
            return replace(found, state=FOREIGN, problem=DAMAGED)
        if not claim:  # `down` would delete these
            paths = [path for path in lines.get("occupied", "").split() if path != str(on_server.STATE)]
            return replace(found, state=FOREIGN, problem=f"has {', '.join(paths)} of others") if paths else found
        if problem := on_server.conflict(claim, self.topology, server.name):
            listed = json.loads(records.get(SERVERS, (0, "[]"))[1]) if claim["format"] <= on_server.FORMAT else []
            address = next((each["address"] for each in listed if each["name"] == claim["node"]), "")
            return replace(found, state=FOREIGN, problem=problem, claim=claim, claimed_address=address)
        records = {name: tuple(entry) for name, entry in records.items()}
        return replace(found, state=RELEASED if claim["is_released"] else OURS, records=records)


def newest(found: Iterable[ReachedServer]) -> dict[str, tuple[int, str]]:
    """The newest version of each record on these servers."""
    entries = sorted((entry, name) for each in found for name, entry in each.records.items())
    return {name: entry for entry, name in entries}


def share_records(found: Iterable[ReachedServer]) -> None:
    """Give claimed servers the records that they have missed."""
    keepers = [each for each in found if each.state == OURS]
    _store(keepers, newest(keepers))


def _store(keepers: Iterable[ReachedServer], records: Mapping[str, tuple[int, str]]) -> None:
    content = f"{json.dumps(records)}\n"
    behind = [each for each in keepers if each.records != records]
    in_parallel(lambda each: each.run(_replacing_records(len(content)), content), behind)


def recorded_servers(found: Iterable[ReachedServer]) -> list[Server]:
    """All servers that were claimed and not released, according to these servers."""
    claimed = [each for each in found if each.state == OURS]
    return [Server(**each) for each in json.loads(newest(claimed).get(SERVERS, (0, "[]"))[1])]


def _attempt(command: list[str], content: str, within_s: float) -> tuple[int, str, str]:
    """(exit code, output, the reason of a failure)."""
    try:
        done = subprocess.run(
            command, input=content, capture_output=True, text=True, errors="replace", timeout=within_s
        )
    except subprocess.TimeoutExpired:
        return 1, "", f"timed out after {within_s:.0f} s"
    refused = [line for line in done.stderr.splitlines() if "open failed" in line]  # by the jump host
    return done.returncode, done.stdout, reason("\n".join(refused) or done.stderr) or f"exit code {done.returncode}"


def _replacing_records(size: int) -> str:
    """The command that takes the records from its input. A connection that breaks looks like the input's end."""
    return (
        f"cd {on_server.STATE} && find . -maxdepth 1 -name 'records.*' -mmin +60 -delete && "
        f"trap 'rm -f records.$$' EXIT && cat >records.$$ && test $(wc -c <records.$$) = {size} && "
        "sync records.$$ && mv records.$$ records && sync ."
    )


@cache
def _writing() -> threading.Lock:
    """Created at its first use, so after a converge has replaced threads by greenlets."""
    return threading.Lock()
