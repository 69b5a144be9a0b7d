"""Compiles the C files of primetime/core into one library for the hosts.

The compiler is Clang from Zig's wheel, locked like any other Python package. So no machine needs one of its own, and
the library is the same whatever the control machine's system and processor. The compiler is deleted afterwards.
"""

from __future__ import annotations

import subprocess
from pathlib import Path
from zipfile import ZipFile

from primetime.core.architectures import AMD64, MACHINES
from primetime.core.build_once import build_once
from primetime.core.downloads.pip import run_pip
from primetime.core.errors import PrimetimeError
from primetime.core.native import loops
from primetime.core.paths import REPO
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.core.processes.tool_environment import tool_environment

LOCK = REPO / "requirements" / "compiler.lock"
_COMPILE = ("clang", "-std=c23", "-O2", "-fPIC", "-ffreestanding", "-Wall", "-Wextra", "-Werror", "-c")
_LINK = ("ld.lld", "-shared", "--no-undefined", "--strip-all", "-z", "noexecstack")


def ensure(architecture: str = AMD64) -> Path:
    """Return the library; build it if it is not cached. PrimetimeError if pip or the compiler fails."""
    machine = MACHINES[architecture]
    compile_ = (*_COMPILE, f"--target={machine}-linux-gnu", *map(str, loops.SOURCES))
    link = (*_LINK, *(f"{source.stem}.o" for source in loops.SOURCES), "-o", "loops.so")

    def build(scratch: Path) -> Path:
        zig = _fetch_compiler(scratch)
        for words in (compile_, link):
            done = subprocess.run(
                dies_with_parent([str(zig), *words]),
                cwd=scratch,
                env=tool_environment(),
                capture_output=True,
                text=True,
            )
            if done.returncode:
                raise PrimetimeError(
                    f"the C files in {loops.SOURCE.parent} could not be compiled. The compiler's output:\n{done.stderr}"
                )
        return scratch / "loops.so"

    return build_once(loops.cache_path(machine), build)


def _fetch_compiler(scratch: Path) -> Path:
    """Unpack only the program: the wheel's 19,000 other files are libraries, which the loops do not use."""
    run_pip(["download", "--require-hashes", "--only-binary=:all:", "--dest", str(scratch)], LOCK, scratch)
    [wheel] = scratch.glob("*.whl")
    with ZipFile(wheel) as archive:
        zig = Path(archive.extract("ziglang/zig", scratch))
    zig.chmod(0o700)
    return zig
