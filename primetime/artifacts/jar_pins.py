"""The pins of the jars: `pom.xml` has the versions and `SHA256SUMS` the contents. A project can have its own pair."""

from __future__ import annotations

import hashlib
import re
import shlex
import sys
from collections.abc import Iterator
from pathlib import Path

from primetime.core.errors import UsageError
from primetime.core.parsing.text_files import decoded, read_text
from primetime.core.paths import REPO, page, project

SOURCE = REPO / "jars"
POM = "pom.xml"
LOCK = "SHA256SUMS"
_LOCK_LINE = re.compile(r"([0-9a-fA-F]{64})\s+\*?(\S+)")
_VERSIONED_NAME = re.compile(r"(.+?)-(\d+(?:\.\d+)*)")


def in_use() -> Path:
    """The folder with the pins. A project's `jars/pom.xml` without HBase serves another purpose, and does not count."""
    pom = project() / "jars" / POM
    text = decoded(pom.read_bytes(), str(pom), errors="replace") if pom.is_file() else ""
    return pom.parent if ">hbase-server<" in text else SOURCE


def project_files() -> list[str]:
    """The project's own pins, relative to its folder."""
    return [] if in_use() == SOURCE else [f"jars/{POM}", f"jars/{LOCK}"]


def version(source: Path) -> str:
    """A digest of both files. It ignores line endings, so that colleagues' checkouts restart no service."""
    pom = read_text(source / POM, "a Maven project").replace("\r\n", "\n")
    return hashlib.sha256((pom + format_lock(read_lock(source / LOCK))).encode()).hexdigest()[:12]


def read_lock(lock: Path) -> dict[str, str]:
    """{file name: sha256}. UsageError if the file is missing, empty or malformed."""
    hint = f"write it with {lock_command(lock.parent)}"
    sums = {}
    lines = read_text(lock, "a list of checksums").splitlines() if lock.exists() else []
    for number, line in enumerate(map(str.strip, lines), 1):
        if match := _LOCK_LINE.fullmatch(line):
            sums[match[2]] = match[1].lower()
        elif line and not line.startswith("#"):
            raise UsageError(f"{lock}:{number}: this is not a SHA-256 followed by the name of a jar", hint)
    if not sums:
        raise UsageError(f"{lock} is missing or empty", hint)
    return sums


def format_lock(sums: dict[str, str]) -> str:
    return "".join(f"{sums[name]}  {name}\n" for name in sorted(sums))


def lock_command(source: Path) -> str:
    """The shell command that writes the lock file of a folder."""
    words = [sys.executable, "-Wignore", "-m", "primetime.artifacts.jars", str(source)]  # runpy warns needlessly
    return f"PYTHONPATH={shlex.quote(str(REPO))} {shlex.join(words)}"


def warnings() -> Iterator[str]:
    """A sentence if the project's pins hold back jars of which primetime has a newer version."""
    if (source := in_use()) == SOURCE:
        return
    built_in = _versions(SOURCE)
    older = [
        f"{name} {text} instead of {built_in[name][1]}"
        for name, (numbers, text) in _versions(source).items()
        if name in built_in and numbers < built_in[name][0]
    ]
    if older:
        yield (
            f"{source / POM} pins older jars than primetime does ({', '.join(older)}): "
            f"compare it with {SOURCE / POM} ({page('run/risks.md')})"
        )


def _versions(source: Path) -> dict[str, tuple[list[int], str]]:
    matches = filter(None, map(_VERSIONED_NAME.match, read_lock(source / LOCK)))
    return {match[1]: ([int(part) for part in match[2].split(".")], match[2]) for match in matches}
