"""Runs commands of this or an earlier revision on its own local hosts, and measures seconds and CPU seconds."""

import os
import re
import resource
import subprocess
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from functools import cached_property
from pathlib import Path
from threading import Timer
from typing import Any

import yaml

from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.paths import REPO
from primetime.core.waiting import wait_for
from primetime.drivers.nspawn import cgroup

HOUR = "hour-1"  # a show with events over an hour
COMMAND_S = 3600
QUIET_WITHIN_S, QUIET_S, QUIET_CORES = 10.0, 0.5, 0.4
_MOVED_PACKAGES = {"primetime.data.storage": "primetime.storage", "primetime.shows.rehearsal": "primetime.rehearsal"}


def in_layout_of(code: Path, program: str) -> str:
    """A program or a module's name, with the names that the packages have in a revision."""
    for name, earlier in _MOVED_PACKAGES.items():
        if (code / earlier.replace(".", "/")).is_dir():
            program = program.replace(name, earlier)
    return program


def _is_quiet() -> bool:
    """Whether all local hosts together use little CPU, for a moment."""
    before = cgroup.cpu_s("primetime")
    time.sleep(QUIET_S)
    return cgroup.cpu_s("primetime") - before < QUIET_CORES * QUIET_S


def wait_until_quiet() -> None:
    """Hosts still count, flush and compile for a while after a command."""
    wait_for(_is_quiet, QUIET_WITHIN_S)


class Side:
    """A revision: its code, and its own hosts. They are those of its demo, with `changes` of the topology's keys."""

    def __init__(self, name: str, code: Path, scratch: Path, **changes: Any) -> None:
        self.name, self.code = name, code
        self.launcher = code / "bin/primetime"
        self.network = f"since-{name}"
        declared = yaml.safe_load((code / "inventories/demo.yml").read_text())
        declared |= {"name": self.network, "shows": [*declared["shows"], HOUR], **changes}
        self.file = scratch / f"{self.network}.yml"
        self.file.write_text(yaml.safe_dump(declared, sort_keys=False))
        self.variables: dict[str, str] = {}  # for its commands
        self.progress: list[tuple[float, str]] = []  # of the last command: seconds before its end, line

    @cached_property
    def plain(self) -> list[str]:
        """The option for plain HTTP, unless the revision has nothing else."""
        return ["--plain"] if "--plain" in self.command("rehearse", "--help")[2] else []

    def command(self, *words: str, is_timed: bool = True) -> tuple[float, float, str]:
        """Run a command of this revision; returns (seconds, CPU seconds including the hosts, standard output)."""
        return self.run([self.launcher, *words, "-t", self.file], is_timed=is_timed)

    def run(
        self, line: Sequence[str | Path], folder: Path | None = None, *, is_timed: bool = True
    ) -> tuple[float, float, str]:
        """The same for a whole command line of any program, by default in the revision's folder."""
        environment = {key: value for key, value in os.environ.items() if key != "PYTHONPATH"}
        if is_timed:
            wait_until_quiet()
        before, began = self.cpu_s(), time.monotonic()
        with (
            subprocess.Popen(
                line,
                env=environment | self.variables,
                cwd=folder or self.code,
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
            ) as process,
            ThreadPoolExecutor(1) as pool,
        ):
            assert process.stdout is not None
            assert process.stderr is not None
            stuck = Timer(COMMAND_S, process.kill)
            stuck.start()
            try:
                output = pool.submit(process.stdout.read)
                lines = [(time.monotonic(), text.decode()) for text in process.stderr]
                process.wait()
                ended = time.monotonic()
            finally:  # also after Ctrl-C
                stuck.cancel()
                process.kill()
        is_only_slow = "rehearse" in line and re.search(rb'too slow: |"outcome": "not_proved"', output.result())
        if process.returncode and not is_only_slow:
            printed = "".join(text for _, text in lines[-20:]) + output.result().decode()[-2000:]
            raise PrimetimeError(f"{self.name}: {' '.join(map(str, line[1:]))}: exit {process.returncode}: {printed}")
        self.progress = [(ended - when, text) for when, text in lines]
        return ended - began, self.cpu_s() - before, output.result().decode()

    def cgroup_of(self, unit: str) -> str:
        """The control group of a service that runs on one of its hosts."""
        hosts = f"primetime/{self.network}"
        [below] = {each.relative_to(top) for top in cgroup.folders(hosts) for each in top.rglob(unit)}
        return f"{hosts}/{below}"

    def cpu_s(self) -> float:
        """CPU seconds so far of all ended commands, and of its hosts."""
        used = resource.getrusage(resource.RUSAGE_CHILDREN)
        return used.ru_utime + used.ru_stime + cgroup.cpu_s(f"primetime/{self.network}")


@contextmanager
def revision(name: str, scratch: Path) -> Iterator[Path]:
    """Check out a revision into a temporary worktree."""
    folder = scratch / "code"
    git = ["git", "-C", str(REPO), "worktree"]
    added = subprocess.run([*git, "add", "--quiet", "--detach", str(folder), name], capture_output=True, text=True)
    if added.returncode:
        raise UsageError(f"{name} cannot be checked out ({added.stderr.strip()})", "choose a revision of `git log`")
    try:
        yield folder
    finally:
        subprocess.run([*git, "remove", "--force", str(folder)], check=True)
