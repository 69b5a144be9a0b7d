"""Runs pip on a lock file, and explains its failures."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path

from primetime.core.downloads.download_errors import download_error
from primetime.core.errors import PrimetimeError
from primetime.core.paths import program_beside
from primetime.core.processes.subprocesses import dies_with_parent


def run_pip(
    words: Sequence[str],
    lock: Path,
    scratch: Path,
    markers: Mapping[str, str] | None = None,
    base: Path | None = None,
    **variables: str,
) -> None:
    """Run a command of pip with more environment `variables`. PrimetimeError if it fails.

    A killed pip leaves its temporary files in `scratch`, which the caller removes. `markers` are those of the machine
    for which pip chooses the dependencies, if that is another one. Relative paths in the lock file start at `base`.
    """
    pip = ["-Pc", program_beside(__file__, "pip_program.py"), json.dumps(markers or {})]
    done = subprocess.run(
        dies_with_parent(
            [sys.executable, *pip, *words, "--quiet", "--disable-pip-version-check", "-r", str(lock.absolute())]
        ),
        cwd=base,
        env={**os.environ, "TMPDIR": str(scratch), **variables},
        capture_output=True,
        text=True,
        stdin=subprocess.DEVNULL,
    )
    if done.returncode != 0:
        _refuse_other_bytes(done.stderr, lock)
        raise download_error(f"pip could not install the wheels of {lock}", done.stderr)


def is_index_reachable() -> bool:
    """Whether pip gets a small package with this machine's settings."""
    with tempfile.TemporaryDirectory() as folder:
        wanted = Path(folder, "wanted.txt")
        wanted.write_text("packaging\n")
        try:
            run_pip(["download", "--retries=0", "--timeout=10", "--no-deps", "--dest", folder], wanted, Path(folder))
        except PrimetimeError:
            return False
    return True


def host_markers(python: str, machine: str) -> dict[str, str]:
    """The environment markers (PEP 508) of a host, for example with `3.11.2` and `x86_64`."""
    return {
        **{"os_name": "posix", "sys_platform": "linux", "platform_system": "Linux", "platform_machine": machine},
        **{"implementation_name": "cpython", "platform_python_implementation": "CPython"},
        **dict.fromkeys(("python_full_version", "implementation_version"), python),
        "python_version": ".".join(python.split(".")[:2]),
    }


def _refuse_other_bytes(pip_output: str, lock: Path) -> None:
    """Raise PrimetimeError if pip reports that a wheel does not match its hash in the lock file."""
    expected = re.findall(r"Expected(?: +or| sha256) ([0-9a-f]{64})", pip_output)
    got, wheel = re.search(r"Got +([0-9a-f]{64})", pip_output), re.search(r"([\w.+-]+\.whl)", pip_output)
    if expected and got:
        raise PrimetimeError(
            f"{wheel[1] if wheel else 'a wheel'}: {lock} expects sha256 {' or '.join(expected)}, but pip downloaded "
            f"{got[1]}: empty pip's cache ({sys.executable} -m pip cache purge) and run the command again. If the "
            "digest still differs, the package index serves another file than the one that was locked",
            hint="find out why before you use it",
        )
