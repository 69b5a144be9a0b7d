"""The history on servers: each has a file of lines, and a reader takes them all (inventory/records/FORMAT.md)."""

from __future__ import annotations

import shlex
import subprocess
import time
from collections.abc import Sequence
from contextlib import suppress

from primetime.core import parallel, ssh
from primetime.core.errors import PrimetimeError
from primetime.core.hosts import urgency
from primetime.core.paths import program_beside
from primetime.core.records import history
from primetime.core.records.history import Entry
from primetime.drivers.ssh.login import config_for
from primetime.drivers.ssh.on_server import STATE
from primetime.drivers.ssh.site import UNREACHABLE, ReachedServer, Site, in_parallel

FILE = f"{STATE}/history"
JOB_FOLDER = "/etc/primetime/backup"  # the scheduled backup cannot read STATE
_COPY = f"{JOB_FOLDER}/{history.JOB_FILE}"
_NOT_CLAIMED = 3
_APPEND = program_beside(__file__, "append_history.sh", HISTORY=FILE, JOB_FOLDER=JOB_FOLDER, JOB_COPY=_COPY)


def append(site: Site, entries: Sequence[Entry], within_s: float) -> None:
    """Add entries on all claimed servers that answer in time. PrimetimeError if none does, and one may be claimed."""
    is_claimed = shlex.join(["grep", "-qsF", f'"topology": "{site.topology}"', f"{STATE}/claim"])
    script = f"{is_claimed} || exit {_NOT_CLAIMED}\n{_APPEND}"
    deadline = time.monotonic() + within_s
    configs = {server.name: config_for(site.topology, site.login, server) for server in site.servers}

    def append_on(name: str) -> int | None:
        if urgency.was_silent(configs[name], name):
            return None
        login = ssh.start_login(configs[name], name)
        login_deadline = min(login.began_s + within_s, deadline)
        command = ssh.command(configs[name], name, _in_sh(script), within_s=login_deadline - time.monotonic())
        lines = history.encode(entries).encode()
        remaining_s = deadline - time.monotonic()
        with suppress(subprocess.TimeoutExpired):
            return subprocess.run(
                command, input=lines, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, timeout=remaining_s
            ).returncode
        return None

    codes = set(parallel.in_parallel(append_on, configs, len(configs)))
    if 0 not in codes and codes != {_NOT_CLAIMED}:
        raise PrimetimeError(f"no server of {site.topology} has answered")


def read(site: Site, last: int = 0) -> list[Entry]:
    """The entries on all servers that answer. PrimetimeError if none does, and one may be claimed.

    With `last`, each server sends only so many of its newest.
    """
    servers = site.survey()
    keepers = [server for server in servers if server.keeps_state]
    silent = [server for server in servers if server.state == UNREACHABLE]
    if silent and not keepers:
        raise PrimetimeError(
            f"{site.topology} keeps its history on its servers, but no claimed server answers",
            hint=f"{silent[0].server} {silent[0].problem}",
        )
    return history.decode("\n".join(in_parallel(lambda keeper: _text(keeper, last), keepers)))


def share(keepers: Sequence[ReachedServer]) -> None:
    """Give each of these servers the entries that only others have."""
    texts = in_parallel(_text, keepers)
    every = history.decode("\n".join(texts))
    by_text = {text: set(every).difference(history.decode(text)) for text in set(texts)}  # most are equal
    lacking = [(each, by_text[text]) for each, text in zip(keepers, texts, strict=True)]
    in_parallel(lambda pair: pair[1] and pair[0].run(_in_sh(_APPEND), history.encode(pair[1])), lacking)


def _text(reached: ReachedServer, last: int = 0) -> str:
    # A complete line begins with its id and ends with a number or a list. An entry that has waited is appended late.
    newest = f"""LC_ALL=C sed -n '/^{{"id": ".*[]0-9]}}$/p' {FILE} | LC_ALL=C sort -u | tail -n {last}"""
    return reached.run(f"set -o pipefail; test ! -e {FILE} || {newest if last else f'cat {FILE}'}")


def _in_sh(script: str) -> str:
    return f"sh -c {shlex.quote(script)}"
