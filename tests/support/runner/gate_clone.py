"""`test --release`: runs the release gate in a clone of the last commit, so that work in the checkout can go on."""

import argparse
import os
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Sequence
from pathlib import Path

from primetime.cli import checkout
from primetime.core.errors import UsageError
from primetime.core.filesystem import file_lock
from primetime.core.paths import cache
from primetime.core.processes import subprocesses
from primetime.core.processes.tool_environment import tool_environment
from primetime.core.terminal.console import Console

_IN_CLONE = "PRIMETIME_GATE_CLONE"
_PASSED_CI = "passed-ci"  # the file in which .ci/run notes the commit that has passed it


def is_clone(repository: Path) -> bool:
    return os.environ.get(_IN_CLONE) == str(repository)


def run_in_clone(repository: Path, arguments: argparse.Namespace, console: Console) -> int:
    """Run the same command in a temporary clone, and return its exit code."""
    if not (repository / ".git").exists() or not shutil.which("git"):
        raise UsageError("--release tests a commit", hint="run it in a git clone with the whole history")
    commit = _git(repository, "rev-parse", "HEAD")
    _require_passed_ci(repository, commit)
    console.print(f"release gate for commit {commit[:8]}")
    if _git(repository, "status", "--porcelain"):
        console.print_error("primetime: uncommitted changes are not tested")
    last_clone = cache() / "gate-clone"  # a link, by which the next run finds the clone of a killed one
    with (
        file_lock.locked(cache() / "gate.lock", "test --release"),
        tempfile.TemporaryDirectory(prefix="primetime-gate-") as folder,
    ):
        if last_clone.is_symlink():
            _remove_clone(last_clone)
        last_clone.symlink_to(clone := Path(folder).resolve())
        try:
            clone.chmod(0o755)  # some tests read it as other users
            _git(repository, "clone", "--quiet", "--no-checkout", ".", folder)
            _git(clone, "checkout", "--quiet", "--detach", commit)
            return _run(clone, _options(arguments))
        finally:
            _remove_clone(last_clone)


def _require_passed_ci(repository: Path, commit: str) -> None:
    note = repository / _git(repository, "rev-parse", "--git-path", _PASSED_CI)
    if not note.exists() or note.read_text().strip() != commit:
        raise UsageError(
            f"commit {commit[:8]} has not passed .ci/run in this checkout, and the gate does not repeat those tests",
            hint="run .ci/run first, as root and without uncommitted changes",
        )


def _remove_clone(link: Path) -> None:
    """Also its compiled modules, which bin/primetime keeps in the cache."""
    clone = link.readlink()
    for folder in (clone, cache() / "pycache" / clone.relative_to("/")):
        shutil.rmtree(folder, ignore_errors=True)
    link.unlink()


def _options(arguments: argparse.Namespace) -> list[str]:
    options = [f"--seed={arguments.seed}"] if arguments.seed else []
    options += [f"--time-factor={arguments.time_factor}"] if arguments.time_factor else []
    options += [f"--junit={Path(arguments.junit).absolute()}"] if arguments.junit else []
    options += [] if arguments.random is None else [f"--random={arguments.random}"]
    return options


def _run(clone: Path, options: Sequence[str]) -> int:
    """The child has its own session, so that it gets each Ctrl-C only once. A second one would end its clean-up."""
    command = subprocesses.dies_with_parent([str(checkout.COMMAND), "test", "--release", *options])
    with subprocess.Popen(
        command, cwd=clone, env=tool_environment() | {_IN_CLONE: str(clone)}, start_new_session=True
    ) as gate:
        try:
            return abs(gate.wait())
        except KeyboardInterrupt:
            gate.send_signal(signal.SIGINT)
            return abs(gate.wait())


def _git(folder: Path, *words: str) -> str:
    done = subprocess.run(["git", *words], cwd=folder, env=tool_environment(), capture_output=True, text=True)
    if done.returncode:
        raise UsageError(f"git {words[0]} failed: {done.stderr.strip()}", hint="--release needs a commit to clone")
    return done.stdout.strip()
