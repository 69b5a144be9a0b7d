"""A command's connection to a job: through ssh to a host's launcher, or to a process in a node's folder."""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
from contextlib import suppress
from functools import cache

from primetime import artifacts
from primetime.core.paths import child_environment
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.core.processes.tool_environment import tool_environment
from primetime.core.waiting import stretch
from primetime.drivers.aws.regions import endpoint_variables
from primetime.inventory.model import Inventory
from primetime.jobs import relay
from primetime.jobs.channel import Channel

LAUNCHER = "/opt/primetime/bin/job"  # roles/hbase/jobs.py writes it
OTHER_VERSION = 90  # its exit code
EXIT_S = 1.0


@cache
def code_version() -> str:
    """The digest of the code that a command and its job must share."""
    return artifacts.JOBS.version()


class Connection:
    """Closing it leaves the job running."""

    def __init__(self, inventory: Inventory, node: str, key: str, mode: str) -> None:
        environment = None
        if local := inventory.processes(node):
            command = [sys.executable, "-I", "-S", relay.__file__, str(local.folder), "", key, mode]
            inherited = tool_environment(child_environment()).items()
            environment = {name: text for name, text in inherited if not name.startswith("AWS_")} | endpoint_variables()
        else:
            script = f"test -x {LAUNCHER} || exit {OTHER_VERSION}; exec {LAUNCHER} {code_version()} {key} {mode}"
            command = inventory.host(node).command(script)
        self._errors = tempfile.TemporaryFile()  # noqa: SIM115
        self._process = subprocess.Popen(
            dies_with_parent(command),
            bufsize=0,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=self._errors,
            env=environment,
            start_new_session=True,  # it must outlive Ctrl-C, to stop the job
        )
        assert self._process.stdout
        self.channel = Channel(self._process.stdout.read, self._write)

    def wait(self) -> int | None:
        """The exit code, unless the connection hangs."""
        with suppress(subprocess.TimeoutExpired):
            self._process.wait(stretch(EXIT_S))
        return self._process.returncode

    def last_error(self) -> str:
        output = os.pread(self._errors.fileno(), 1 << 16, 0).decode(errors="replace")
        return output.strip().rpartition("\n")[2]

    def close(self) -> None:
        self.channel.is_open = False
        with self._process, self._errors:
            self._process.kill()

    def _write(self, content: bytes) -> None:
        assert self._process.stdin
        rest = memoryview(content)
        while rest:
            rest = rest[self._process.stdin.write(rest) :]
