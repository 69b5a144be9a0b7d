"""Runs vagrant for a project and reads its output."""

from __future__ import annotations

import shutil
import subprocess
import tempfile

from primetime.core import program
from primetime.core.errors import PrimetimeError
from primetime.core.progress import Progress
from primetime.core.subprocesses import dies_with_parent
from primetime.drivers.nspawn.commands import UMASK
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


def vagrant(project: Project, *words: str, progress: Progress | None = None) -> list[Row]:
    """Run `vagrant WORDS...`; returns the rows of its output. A VagrantError with vagrant's reason if it fails.

    `progress` gets the messages for users as they are printed.
    """
    require()
    found: list[Row] = []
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
            env=project.environment(),
            umask=UMASK,
        ) as process,
    ):
        for line in process.stdout or ():
            if row := machine_readable.parse(line.rstrip("\n")):
                found.append(row)
                if progress:
                    for text in machine_readable.progress(row):
                        progress(text)
        if process.wait() != 0:
            stderr.seek(0)
            raise error_of(words, found, stderr.read())
    return found
