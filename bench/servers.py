"""Starts the measured servers, each on its own port on 127.0.0.1, with a folder that is removed afterwards."""

import contextlib
import os
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from jinja2 import Environment, StrictUndefined

from bench.ports import free_port
from bench.wrk import SHOW
from primetime.artifacts import loops
from primetime.certificates import own_authority
from primetime.core import architectures
from primetime.core.errors import PrimetimeError
from primetime.core.paths import REPO
from primetime.core.processes.subprocesses import dies_with_parent
from roles.collector.settings import Collector

TEMPLATES = REPO / "templates" / "collector"
LUA_FOLDER = "primetime/agents/standalone/collector/lua"
NOBODY = 65534  # without privileges, as on a real host, where nginx has its own user
PACKAGES = {"nginx": "nginx"}
MODULES = {
    "/usr/share/nginx/modules-available/mod-http-lua.conf": "libnginx-mod-http-lua",
    "/usr/share/lua/5.1/resty/core.lua": "lua-resty-core",
}
TICKS = os.sysconf("SC_CLK_TCK")


@dataclass(frozen=True)
class Server:
    """A running server. `data` is the folder with the acknowledged updates. `https_port` is 0 without TLS."""

    port: int
    data: Path
    process: subprocess.Popen[bytes]
    https_port: int = 0

    def pids(self) -> list[int]:
        """Return the process and all its descendants."""
        found = [self.process.pid]
        for pid in found:
            with contextlib.suppress(FileNotFoundError):
                for children in Path(f"/proc/{pid}/task").glob("*/children"):
                    found += map(int, children.read_text().split())
        return found

    def cpu_seconds(self) -> float:
        """Return the CPU seconds so far, including the workers."""
        ticks = 0
        for pid in self.pids():
            fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
            ticks += int(fields[11]) + int(fields[12])
        return ticks / TICKS

    def stored(self, run: str) -> int:
        """Return the number of distinct ids of a run in the files. Reads again if segments were renamed."""
        pattern = re.compile(run.encode() + rb"[0-9A-Z]{8}")
        while True:
            ids, paths = set[bytes](), set(self.data.rglob("*"))
            with contextlib.suppress(FileNotFoundError):
                for path in paths:
                    if path.is_file() and path.stat().st_size:
                        ids.update(pattern.findall(path.read_bytes()))
                if paths == set(self.data.rglob("*")):
                    return len(ids)


def render(
    root: Path,
    settings: Collector,
    shows: Sequence[str],
    series: dict[str, dict[str, int]] | None = None,
    templates: Path = TEMPLATES,
    **values: Any,
) -> None:
    """Write a collector's files below `root` from the role's templates. A CA in `authority` signs for TLS."""
    lua = root / "lua" / "collector"
    (root / "run").mkdir()
    lua.mkdir(parents=True)
    modules = REPO / LUA_FOLDER if templates == TEMPLATES else templates / "lua"
    for source in modules.glob("*.lua"):
        shutil.copy(source, lua)
    if "library" not in values:  # a copy, because nginx's user may not read the cache
        values["library"] = shutil.copyfile(loops.ensure(architectures.local()), root / "libloops.so")
    if settings.certificate or settings.checks_tokens:
        (root / "tls").mkdir()
        (root / "tls" / "tokens.keys").write_text("first\nsecond\n")
    if settings.certificate:
        signer = own_authority.authority(root / "authority")
        (root / "tls" / "certificate.pem").write_text(signer.issue(["127.0.0.1"], 2))
        (root / "tls" / "tickets.key").write_bytes(b"t" * 80)
    environment = Environment(undefined=StrictUndefined, keep_trailing_newline=True)
    destinations = {
        TEMPLATES / "shows.lua.j2": root / "shows.lua",
        templates / "lua/config.lua.j2": lua / "config.lua",
        templates / "nginx.conf.j2": root / "nginx.conf",
    }
    for template, destination in destinations.items():
        destination.write_text(
            environment.from_string(template.read_text()).render(
                collector=settings,
                shows=shows,
                series=series or {},
                votes_per_viewer=1,
                origins=settings.origins,
                shows_file=root / "shows.lua",
                address="127.0.0.1",
                run_path=root / "run",
                lua_path=root / "lua",
                tls_path=root / "tls",
                admits=settings.handshake_wait_ms,
                **values,
            )
        )


@contextlib.contextmanager
def folder() -> Iterator[Path]:
    """Create a temporary folder on a disk (not in memory) that a server without privileges can read."""
    path = Path(tempfile.mkdtemp(prefix="primetime-bench-", dir="/var/tmp"))
    try:
        path.chmod(0o755)
        yield path
    finally:
        shutil.rmtree(path, ignore_errors=True)


@contextlib.contextmanager
def templates_of(since: str) -> Iterator[Path]:
    """Unpack the collector's templates and Lua modules of an earlier revision."""
    with folder() as earlier:
        tar = subprocess.run(["git", "-C", REPO, "archive", f"{since}:templates/collector"], capture_output=True)
        if tar.returncode:
            raise PrimetimeError(f"git does not have {since}", hint="name another revision with --since")
        subprocess.run(["tar", "-xC", earlier], input=tar.stdout, check=True)
        modules = subprocess.run(["git", "-C", REPO, "archive", f"{since}:{LUA_FOLDER}"], capture_output=True)
        if not modules.returncode:  # 0.11.0 has them among its templates
            subprocess.run(["tar", "-xC", earlier / "lua"], input=modules.stdout, check=True)
        yield earlier


@contextlib.contextmanager
def running(
    command: Sequence[str], root: Path, data: Path, port: int, core: int | None, **run: Any
) -> Iterator[Server]:
    """Run a command on one core until the block ends. Yields when its port accepts connections."""
    pinned = [*([] if core is None else ["taskset", "-c", str(core)]), *command]
    with (root / "log").open("ab") as log:
        process = subprocess.Popen(
            dies_with_parent(pinned), stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=root, **run
        )
    server = Server(port, data, process)
    try:
        _wait_for_port(server, root / "log")
        yield server
    finally:
        for pid in reversed(server.pids()):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        process.wait()


def _wait_for_port(server: Server, log: Path, seconds: float = 60) -> None:
    deadline = time.monotonic() + seconds
    while True:
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", server.port), 1):
            return
        if server.process.poll() is not None or time.monotonic() > deadline:
            words = log.read_text(errors="replace")[-600:]
            raise PrimetimeError(f"{server.process.args!r} does not answer on port {server.port}: {words}")
        time.sleep(0.05)


@contextlib.contextmanager
def collector(
    core: int | None, modules: Sequence[Path] = (), templates: Path = TEMPLATES, **overrides: Any
) -> Iterator[Server]:
    """Run the collector with its role's configuration, and by default one worker.

    `modules` are Lua files that replace the modules of the same name, which they can load as `collector.NAME_whole`.
    """
    with folder() as root:
        spool = root / "spool"
        spool.mkdir()
        ports = {name: free_port() for name in ("port", "metrics_port", "https_port")}
        settings = replace(Collector(), **{"workers": 1, "spool_path": str(spool), **ports, **overrides})
        render(root, settings, [SHOW], templates=templates)
        for module in modules:
            own = root / "lua" / "collector" / module.name
            own.rename(own.with_stem(f"{own.stem}_whole"))
            shutil.copy(module, own)
        with _nginx(root, spool, settings.port, core) as server:
            yield replace(server, https_port=settings.https_port if settings.certificate else 0)


@contextlib.contextmanager
def plain(core: int | None, *, log: bool = False, tls: str = "", files: bool = False) -> Iterator[Server]:
    """Run nginx that answers 204 and stores nothing, or with `log` only its access log, without syncs.

    `tls` has the directives for a server that only accepts TLS. With `files`, it serves its folder `data`.
    """
    with folder() as root:
        port, data = free_port(), root / "data"
        (root / "run").mkdir()
        data.mkdir()
        answer = f"root {data};" if files else "return 204;"
        access = f"'{data}/access.log' args" if log else "off"
        (root / "nginx.conf").write_text(
            f"worker_processes 1; daemon off; pid {root}/run/nginx.pid; error_log stderr warn;"
            "events { worker_connections 16384; }"
            "http { log_format args '$args'; "
            + "".join(
                f"{kind}_temp_path {root}/run/{kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
            )
            + f"access_log {access}; keepalive_requests 1000000; client_body_buffer_size 256k;"
            f"server {{ listen 127.0.0.1:{port} {'ssl' if tls else ''} reuseport backlog=4096; {tls} {answer} }} }}"
        )
        with _nginx(root, data, port, core) as server:
            yield server


@contextlib.contextmanager
def _nginx(root: Path, data: Path, port: int, core: int | None) -> Iterator[Server]:
    for path in (root, root / "run", data):
        os.chown(path, NOBODY, NOBODY)
    command = ["nginx", "-c", str(root / "nginx.conf"), "-e", "stderr"]
    as_nobody = ["setpriv", "--reuid", str(NOBODY), "--regid", str(NOBODY), "--clear-groups", *command]
    with running(as_nobody, root, data, port, core, umask=0o027, restore_signals=False) as server:
        yield server
