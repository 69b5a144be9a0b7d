"""Runs vagrant for a project and reads its output."""

from __future__ import annotations

import shutil
import signal
import subprocess
import tempfile
from collections.abc import Mapping, Sequence

from primetime.core import program
from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.drivers.nspawn.commands import UMASK, attempt
from primetime.drivers.vagrant import machine_readable
from primetime.drivers.vagrant.errors import error_of
from primetime.drivers.vagrant.machine_readable import Row
from primetime.drivers.vagrant.project import Project


def require() -> None:
    """PrimetimeError unless vagrant is installed."""
    if shutil.which("vagrant") is None:
        raise PrimetimeError(
            "vagrant is not installed",
            hint=f"run 'apt-get install -y vagrant'; {program.command('doctor')} lists everything that is missing",
        )


def run_in_terminal(environment: Mapping[str, str], words: Sequence[str]) -> int:
    """Run `vagrant WORDS...` with this process's input and output, and return its exit code."""
    require()
    handler = signal.signal(signal.SIGINT, lambda *_: None)  # vagrant gets Ctrl-C too, and needs time to clean up
    try:
        code = subprocess.call(dies_with_parent(["vagrant", *words]), env=environment, umask=UMASK)
    finally:
        signal.signal(signal.SIGINT, handler)
    if home := environment.get("VAGRANT_HOME"):  # root's locks there would stop its owner's other machines
        attempt("chown", "-Rh", "--from=0", f"--reference={home}", f"{home}/data")
    return code if code >= 0 else 128 - code


def vagrant(project: Project, *words: str, progress: Progress | None = None) -> list[Row]:
    """Run `vagrant WORDS...`; returns the rows of its output. A VagrantError with vagrant's reason if it fails.

    `progress` gets the messages for users as they are printed.
    """
    require()
    rows: list[Row] = []
    environment = project.environment() | {"VAGRANT_NO_COLOR": "1"}
    environment.pop("VAGRANT_LOG", None)  # with an empty one, vagrant cannot add a box
    command = dies_with_parent(["vagrant", "--machine-readable", *words])
    with (
        tempfile.TemporaryFile("w+", errors="replace") as stderr,
        subprocess.Popen(
            command,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=stderr,
            text=True,
            errors="replace",
            env=environment,
            umask=UMASK,
        ) as process,
    ):
        for line in process.stdout or ():
            if row := machine_readable.parse(line.rstrip("\n")):
                rows.append(row)
                if progress:
                    for text in machine_readable.progress(row):
                        progress(text)
        if process.wait() != 0:
            stderr.seek(0)
            raise error_of(words, rows, stderr.read())
    return rows
