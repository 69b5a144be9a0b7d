"""The two versions of a project: the merge base in a folder of its own, and the working tree."""

import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

import yaml

from primetime.core import program
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.messages.progress import Progress
from primetime.core.paths import PROJECT_VARIABLE, REPO, cache, child_environment, project, search_path
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.project.git_history import Base
from primetime.project.role_matrix.steps import LAST_LINES, THIS, Program
from primetime.project.scaffolds.pipelines import REQUIREMENTS
from primetime.project.upgrade_trial import local_copy
from primetime.project.upgrade_trial.local_copy import Copy, Original
from primetime.topology import load, parse, path_of

_NOT_A_TOPOLOGY = (KeyError, TypeError, AttributeError, ValueError)


@dataclass(frozen=True)
class Change:
    """The local copies of a topology, and the primetime that builds the earlier one."""

    before: Copy
    after: Copy
    earlier: Program
    notes: tuple[str, ...]  # how the trial differs from the real change


@contextmanager
def prepared(base: Base, given: str, network: str, progress: Progress) -> Iterator[Change]:
    """The change of a topology since `base`, whose files exist during the block. Raises PrimetimeError."""
    folder = cache() / "upgrades" / network
    shutil.rmtree(folder, ignore_errors=True)  # of a killed run
    try:
        base.write_files(folder / "files")
        yield _change(base, folder, given, network, progress)
    finally:
        shutil.rmtree(folder, ignore_errors=True)
        with suppress(OSError):
            folder.parent.rmdir()


def _change(base: Base, folder: Path, given: str, network: str, progress: Progress) -> Change:
    top = base.whole().folder
    file = path_of(given).resolve()
    files = (folder / "files").resolve()

    def as_it_was(path: Path) -> Path:
        return files / path.relative_to(top) if path.is_relative_to(top) else path

    own = as_it_was(project().resolve())
    is_built_in = project() != REPO and file.is_relative_to(REPO) and not file.is_relative_to(project().resolve())
    old_file = file if is_built_in else as_it_was(file)
    if not (own.is_dir() and old_file.is_file()):
        raise UsageError(
            f"{file} is not in commit {base.commit[:12]}, so there is no cluster to upgrade",
            hint="choose another revision, or another topology with -t",
        )
    new = _read_present_topology(given, file, network)
    try:
        old = local_copy.read(old_file, [own] if project() == REPO else [REPO, own])
        before = local_copy.copy_of(old, new, network)
        after = local_copy.copy_of(new, old, network)
    except _NOT_A_TOPOLOGY:
        raise UsageError(
            f"{given} is not a valid topology in commit {base.commit[:12]}", "choose another revision"
        ) from None
    parse(yaml.safe_dump(after.data), f"the local copy of {given}")
    notes = list(dict.fromkeys([*before.differences, *after.differences]))
    if old_file == file:
        notes.append("the topology is not in the repository, so both versions have the same one")
    app = before.data.get("app")
    if app is not None and not Path(app["source"]).exists():
        relative = os.path.relpath(app["source"], old_file.parent)
        app["source"] = str((file.parent / relative).resolve())
        notes.append("the app is not in the repository, so both versions have the same one")
    earlier = _earlier_primetime(base, own, folder / "venv", notes, progress)
    return Change(before, after, earlier, tuple(notes))


def _read_present_topology(given: str, file: Path, network: str) -> Original:
    """The working tree's topology. Raises PrimetimeError if it is invalid, or has no local copy."""
    try:
        present = local_copy.read(file, search_path())
        local_copy.copy_of(present, present, network)  # before `load`, which would ask the sources of hosts_from
    except _NOT_A_TOPOLOGY:
        load(given)  # explains the mistake
        raise
    load(given)
    return present


def _earlier_primetime(base: Base, own: Path, venv: Path, notes: list[str], progress: Progress) -> Program:
    """In primetime's repository, that of the commit. In a project, the one that its pipeline had installed."""
    unset = ("PYTHONPATH", PROJECT_VARIABLE, program.NAME_VARIABLE)
    environment = {name: value for name, value in os.environ.items() if name not in unset}
    environment[PROJECT_VARIABLE] = str(own)
    if project() == REPO:
        return Program(("sh", str(own / "bin" / "primetime")), environment)
    was, now = (_requirements(text) for text in base.texts(REQUIREMENTS))
    if was in ([], now):
        return Program(THIS, child_environment() | {PROJECT_VARIABLE: str(own)})
    progress(f"installing the earlier {REQUIREMENTS}")
    python = str(venv / "bin" / "python")

    def run(*command: str, may_fail: bool = False) -> bool:
        done = subprocess.run(
            dies_with_parent(command),
            cwd=own,
            env=environment,
            capture_output=True,
            text=True,
            stdin=subprocess.DEVNULL,
        )
        if done.returncode and not may_fail:
            output = "\n".join((done.stdout + done.stderr).splitlines()[-LAST_LINES:])
            raise PrimetimeError(f"{REQUIREMENTS} of commit {base.commit[:12]} cannot be installed:\n{output}")
        return done.returncode == 0

    # The same steps as in `ci/run install`.
    install = (python, "-m", "pip", "install", "-q", "--no-compile")
    run(sys.executable, "-m", "venv", str(venv))
    run(*install, "--no-deps", "-r", REQUIREMENTS)
    for lock in venv.glob("lib/*/site-packages/primetime/_share/requirements/run.lock"):
        run(*install, "--no-deps", "--require-hashes", "-r", str(lock))
    if not run(python, "-m", "pip", "check", may_fail=True):
        run(*install, "-r", REQUIREMENTS)
    notes.append(f"the earlier cluster is built by the primetime in the earlier {REQUIREMENTS}")
    return Program((python, *THIS[1:]), environment)


def _requirements(text: str) -> list[str]:
    return [line.strip() for line in text.splitlines() if line.strip() and not line.lstrip().startswith("#")]
