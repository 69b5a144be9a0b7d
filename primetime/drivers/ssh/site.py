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
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict, dataclass, field, replace
from functools import cache, partial
from pathlib import Path
from types import ModuleType
from typing import Any, TypeVar

from primetime.core import deletion, ssh
from primetime.core.distributions import READ_RELEASE
from primetime.core.errors import PrimetimeError
from primetime.core.hosts import host_knowledge, urgency
from primetime.core.paths import program_beside
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.core.ssh.logins import reason
from primetime.core.waiting import scale_by_load
from primetime.drivers.ssh import on_server, state_files, surveys
from primetime.drivers.ssh.login import NO_LOGIN, Login, Server, config_for
from primetime.drivers.ssh.surveys import AT_ONCE
from primetime.rolespec.built_in import BUILT_IN

T = TypeVar("T")
R = TypeVar("R")

PYTHON = "python3 -IS -"
CONNECT_S = 10
SURVEY_S = 30.0
PROGRAM_S = 1800.0  # includes waiting for another apt
LOCK = "/run/primetime-server.lock"
SECRETS_FOLDER = f"{on_server.STATE}/secrets"
SERVERS = "servers"  # the record of all claimed servers
FREE = "free"
OURS = "ours"
RELEASED = "released"
FOREIGN = "foreign"
UNREACHABLE = "unreachable"
DAMAGED = f"has a damaged file in {on_server.STATE}"

_SURVEY = program_beside(
    __file__,
    "survey.sh",
    STATE=on_server.STATE,
    SECRETS=SECRETS_FOLDER,
    LOCK=LOCK,
    OUR_FOLDERS=" ".join(deletion.OUR_FOLDERS),
    OUR_DATA=" ".join(f"/{pattern}" for pattern in on_server.OUR_DATA),
    READ_RELEASE=READ_RELEASE,
)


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
    lock_holder: str = ""  # the command that holds the topology's lock there
    secrets: Mapping[str, str] = field(
        default_factory=dict, repr=False
    )  # the files of SECRETS_FOLDER, if it keeps state

    @property
    def is_silent(self) -> bool:
        return self.state == UNREACHABLE and ssh.is_no_answer(self.problem)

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
        try:
            return json.loads(self.run(PYTHON, source_of_call(program, function, **arguments)).splitlines()[-1])
        finally:
            if program in (on_server, state_files):  # they write the claim and the secrets
                host_knowledge.forget()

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
    groups: Mapping[str, Collection[str]] = field(default_factory=dict, compare=False)  # inventory groups by server

    def survey(self, servers: Iterable[Server] | None = None) -> list[ReachedServer]:
        """The state of these servers, by default of the declared ones. A command asks each one once."""
        asked = list(servers or self.servers)
        states = self._survey_until(asked, [server.name for server in asked])
        is_cut_off = servers is None and all(each.state == UNREACHABLE for each in states)
        return self.survey() if is_cut_off and urgency.relax() else states

    def survey_promptly(self) -> list[ReachedServer]:
        """The same for reading records and secrets: without servers that are late, unless the command needs them."""
        if (needs := host_knowledge.needs()) is None:
            return self.survey()
        needed = [server.name for server in self.in_groups(needs.groups)]
        states = self._survey_until(self.servers, needed)
        return states if any(each.state == OURS for each in states) else self.survey()

    def in_groups(self, groups: Collection[str]) -> list[Server]:
        return [server for server in self.servers if not set(groups).isdisjoint(self.groups.get(server.name, ()))]

    def start_surveys(self) -> None:
        """Ask all servers, without waiting for them. Only a command keeps the answers."""
        in_parallel(partial(config_for, self.topology, self.login), self.servers)  # each first call runs `ssh -G`
        needs = host_knowledge.needs()
        self._start(self.servers, [server.name for server in self.in_groups(needs.groups if needs else ())])

    def _start(self, servers: Sequence[Server], needed: Collection[str]) -> dict[Server, surveys.Survey[ReachedServer]]:
        started = {}
        for server in sorted(servers, key=lambda each: each.name not in needed):
            config = config_for(self.topology, self.login, server)
            started[server] = surveys.start(config, server.name, partial(self._survey, server, config))
        return started

    def _survey_until(self, servers: Sequence[Server], needed: Collection[str]) -> list[ReachedServer]:
        started = self._start(servers, needed)
        surveys.wait_for(started.values(), needed)
        states = (
            ReachedServer(server, started[server].config, UNREACHABLE, f"{NO_LOGIN} (timed out)")
            if started[server].is_late()
            else started[server].state
            for server in servers
        )
        return [state for state in states if state]

    def survey_all(self) -> list[ReachedServer]:
        """The declared servers, then those that were claimed under a name that is no longer declared."""
        declared = self.survey()
        names = {server.name for server in self.servers}
        undeclared = [server for server in recorded_servers(declared) if server.name not in names]
        if not undeclared:
            return declared
        return declared + [server for server in self.survey(undeclared) if server.state in (OURS, UNREACHABLE)]

    def read(self, name: str) -> str:
        """The newest text of a record; empty if there is none. PrimetimeError if no server answers."""
        return newest(self._keepers(self.survey_promptly())).get(name, (0, ""))[1]

    def write(self, name: str, text: str) -> None:
        """Store a record on all servers that answer. They also get other records that they have missed."""
        with _writing():  # the operations of several hosts write at the same time
            self._write(name, text)

    def _write(self, name: str, text: str) -> None:
        host_knowledge.forget()  # all records are replaced, and some are written without the lock
        keepers = self._keepers(self.survey())
        records = newest(keepers)
        serial, old = records.get(name, (0, None))
        if text != old:  # the time decides if the servers with the last change do not answer now
            records[name] = (max(serial + 1, int(time.time())), text)
        _store(keepers, records)

    def record_servers(self, servers: Iterable[Server]) -> None:
        """Replace the list of claimed servers."""
        self.write(SERVERS, json.dumps([asdict(server) for server in sorted(servers, key=lambda each: each.name)]))

    def _keepers(self, surveyed: Sequence[ReachedServer]) -> list[ReachedServer]:
        keepers = [server for server in surveyed if server.state == OURS]
        if keepers:
            return keepers
        problems = (f"{reached.server} {reached.problem}" for reached in surveyed if reached.problem)
        raise PrimetimeError(
            f"{self.topology} keeps its records on its servers, but no claimed server answers",
            hint=next(problems, "claim them with up"),
        )

    def _survey(self, server: Server, config: str) -> ReachedServer:
        command = ssh.command(config, server.name, f"sh -c {shlex.quote(_SURVEY)}", round(scale_by_load(CONNECT_S)))
        code, out, error = _attempt(dies_with_parent(command), "", scale_by_load(SURVEY_S))
        if code:
            return ReachedServer(server, config, UNREACHABLE, f"{NO_LOGIN} ({error})")
        return self._parse_answer(server, config, out)

    def _parse_answer(self, server: Server, config: str, output: str) -> ReachedServer:
        lines = {key: value for key, _, value in (line.partition(" ") for line in output.splitlines())}
        reached = ReachedServer(
            server,
            config,
            FREE,
            architecture=lines.get("architecture", ""),
            connection=lines.get("connection", ""),
            has_python=bool(lines.get("python")),
            is_converged="converged" in lines,
            release=lines.get("release", ""),
            addresses=lines.get("addresses", "").split(),
            lock_holder=lines.get("lock", ""),
        )
        try:
            claim, records = (json.loads(lines.get(name, "{}")) for name in ("claim", "records"))
        except ValueError:
            return replace(reached, state=FOREIGN, problem=DAMAGED)
        if not claim:  # `down` would delete these
            paths = [path for path in lines.get("occupied", "").split() if path != str(on_server.STATE)]
            return replace(reached, state=FOREIGN, problem=f"has {', '.join(paths)} of others") if paths else reached
        if problem := on_server.conflict(claim, self.topology, server.name):
            listed = json.loads(records.get(SERVERS, (0, "[]"))[1]) if claim["format"] <= on_server.FORMAT else []
            address = next((each["address"] for each in listed if each["name"] == claim["node"]), "")
            return replace(reached, state=FOREIGN, problem=problem, claim=claim, claimed_address=address)
        records = {name: tuple(entry) for name, entry in records.items()}
        secrets = dict[str, str]()
        for name, line in re.findall(rf"(?m)^{SECRETS_FOLDER}/(.+?)\0(.*\n)", output):
            secrets[name] = secrets.get(name, "") + line
        return replace(reached, state=RELEASED if claim["is_released"] else OURS, records=records, secrets=secrets)


def newest(surveyed: Iterable[ReachedServer]) -> dict[str, tuple[int, str]]:
    """The newest version of each record on these servers."""
    entries = sorted((entry, name) for each in surveyed for name, entry in each.records.items())
    return {name: entry for entry, name in entries}


def share_records(surveyed: Iterable[ReachedServer]) -> None:
    """Give claimed servers the records that they have missed."""
    keepers = [each for each in surveyed if each.state == OURS]
    _store(keepers, newest(keepers))


def _store(keepers: Iterable[ReachedServer], records: Mapping[str, tuple[int, str]]) -> None:
    content = f"{json.dumps(records)}\n"
    behind = [keeper for keeper in keepers if keeper.records != records]
    if behind:
        script = program_beside(__file__, "replace_records.sh", STATE=on_server.STATE, SIZE=len(content))
        try:
            in_parallel(lambda keeper: keeper.run(script, content), behind)
        finally:
            host_knowledge.forget()


def recorded_servers(surveyed: Iterable[ReachedServer]) -> list[Server]:
    """All servers that were claimed and not released, according to these servers."""
    claimed = [each for each in surveyed if each.state == OURS]
    return [Server(**each) for each in json.loads(newest(claimed).get(SERVERS, (0, "[]"))[1])]


def _attempt(command: list[str], content: str, within_s: float) -> tuple[int, str, str]:
    """(exit code, output, the reason of a failure)."""
    try:
        done = subprocess.run(
            command, input=content, capture_output=True, text=True, errors="replace", timeout=within_s
        )
    except subprocess.TimeoutExpired:
        return 1, "", f"timed out after {within_s:.0f} s"
    return done.returncode, done.stdout, reason(done.stderr) or f"exit code {done.returncode}"


@cache
def _writing() -> threading.Lock:
    """Created at its first use, so after a converge has replaced threads by greenlets."""
    return threading.Lock()
