"""The log sender and the store's receiver as processes of this machine, with the role's defaults."""

import json
import os
import shutil
import subprocess
from collections.abc import Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path

from bench import servers
from bench.ports import free_port
from primetime.core.files import write_text
from primetime.core.paths import REPO
from primetime.core.processes.subprocesses import dies_with_parent
from roles.logs.settings import LogsSender

RECEIVER = "/lib/systemd/systemd-journal-remote"


def find_sender(checkout: Path) -> Path:
    """The folder with the sender's modules. A benchmark may run beside 0.11.0, which has them among its templates."""
    folder = checkout / "primetime/agents/standalone/logs"
    return folder if folder.is_dir() else checkout / "templates/logs"


class LogPrograms:
    """`logs` is the application's folder, and `store` the receiver's. The sender reads the journals in `journal`."""

    def __init__(self, root: Path, files: Mapping[str, Mapping[str, str]], checkout: Path = REPO) -> None:
        self.root, self.port = root, free_port()
        self.logs, self.store, self.journal, self.run = (root / name for name in ("logs", "store", "journal", "run"))
        for folder in (self.logs, self.store, self.journal, self.run):
            folder.mkdir()
        self._program = shutil.copytree(find_sender(checkout), root / "program", ignore=lambda *_: ["__pycache__"])
        declared = {name: {**entry, "path": str(self.logs / entry["path"])} for name, entry in files.items()}
        (self._program / "files.json").write_text(json.dumps(declared))
        script = f'#!/bin/sh\nexec setpriv --pdeathsig KILL {shutil.which("journalctl")} -D {self.journal} "$@"\n'
        write_text(self._program / "journalctl", script, mode=0o755)

    def receiver(self) -> AbstractContextManager[servers.Server]:
        command = [RECEIVER, f"--listen-http=127.0.0.1:{self.port}", f"--output={self.store}/"]
        return servers.running(command, self.root, self.store, self.port, None)

    @contextmanager
    def sender(self) -> Iterator[servers.Server]:
        """It is killed at the end of the block."""
        command = ["/usr/bin/python3", "-B", f"{self._program}/sender.py", f"http://127.0.0.1:{self.port}/upload"]
        command += [f"{self.root}/cursor", str(LogsSender.batch_kb), str(LogsSender.wait_ms)]
        variables = {"PATH": f"{self._program}:{os.environ['PATH']}", "RUNTIME_DIRECTORY": str(self.run)}
        with subprocess.Popen(dies_with_parent(command), env=variables) as process:
            try:
                yield servers.Server(0, self.logs, process)
            finally:
                process.kill()

    def is_caught_up(self, since_s: float) -> bool:
        return (self.run / "caught-up").exists() and (self.run / "caught-up").stat().st_mtime > since_s
