"""Finds the programs and libraries of a release that cannot run on arm64. Archives in it (jars) are not opened."""

from __future__ import annotations

import re
import tarfile
from collections.abc import Iterator
from pathlib import Path

_ELF = b"\x7fELF"
_MACHINE = slice(18, 20)  # e_machine in the header of an ELF file
_X86_64, _AARCH64 = 62, 183
# The folder of the innermost npm package, which may have a scope
_NPM_PACKAGE = re.compile(r".*node_modules/(@[^/]+/)?[^/]+/")


def x86_only(tar: Path) -> list[str]:
    """Names of the x86-64 files in a release, except those of npm packages that also ship files for arm64."""
    machines = dict(_elf_files(tar))
    portable = {_package(name) for name, machine in machines.items() if machine == _AARCH64}
    return [name for name, machine in machines.items() if machine == _X86_64 and _package(name) not in portable]


def _package(name: str) -> str:
    """The npm package that contains a file; otherwise the file itself."""
    match = _NPM_PACKAGE.match(name)
    return match[0] if match else name


def _elf_files(tar: Path) -> Iterator[tuple[str, int]]:
    with tarfile.open(tar) as archive:
        for member in archive:
            file = archive.extractfile(member) if member.isfile() else None
            header = file.read(_MACHINE.stop) if file else b""
            if header.startswith(_ELF):
                yield member.name, int.from_bytes(header[_MACHINE], "little")
