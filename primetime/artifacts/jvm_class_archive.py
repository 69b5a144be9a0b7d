"""Archives of the classes that a JVM daemon loads when it starts. Mapping one halves the work of a start.

An archive only fits one build of Java and the same jars in the same order; Java ignores one that does not fit. Each
unit reads a `.env` file of its own, which tells the process to map an existing archive, or to write one when it ends.
Boxes with roles have an archive for each daemon (primetime.providers.vagrant.lxc_boxes). Local hosts have one for all
daemons (primetime.drivers.nspawn.prepared), made of the classes that jars/classes.xz lists.
"""

from __future__ import annotations

import lzma
import re
import subprocess
from collections.abc import Callable, Iterable
from pathlib import Path

from primetime.artifacts import jars, programs
from primetime.core.build_once import build_once
from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.core.paths import REPO, program_beside
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.core.processes.tool_environment import tool_environment
from primetime.rolespec.settings import settings_classes

FOLDER = "/opt/primetime/classes"
LIST = REPO / "jars/classes.xz"
_OF_JAVA = re.compile(rb"@lambda-form|(@lambda-proxy )?(java|javax|jdk|sun|com/sun)/")
DUMP = program_beside(__file__, "dump_classes.sh", FOLDER=FOLDER)

Run = Callable[[str], str]  # runs a script on a host and returns its output


def units(groups: Iterable[str]) -> list[str]:
    """Return the units of the JVM daemons on a host with these groups. Apps on the JVM are not included."""
    return [
        cls.services[0]
        for group, cls in settings_classes().items()
        if group in groups and cls.heap_weight and cls.services
    ]


def listed() -> bytes:
    """Return the names of the classes that the daemons load, one per line."""
    return lzma.decompress(LIST.read_bytes())


def local_java(configuration: str) -> list[str]:
    """Return the command of this machine's Java with the jars and a folder of configuration.

    Its archive has only Java's own classes: with those of the jars, the first demo would take 40 s longer.
    """
    path = f"{jars.unpacked_folder()}/*:{configuration}"
    return [
        *_local_java(_local_archive()),
        "-XX:+UnlockDiagnosticVMOptions",
        "-XX:ArchiveRelocationMode=0",
        "-cp",
        path,
    ]


def ensure_local(progress: Progress = lambda _: None) -> None:
    """Put everything that `local_java` needs into the cache. Raises PrimetimeError."""
    programs.JAVA.ensure(progress)
    jars.unpacked(progress)

    def dump(scratch: Path) -> Path:
        progress("archiving Java's classes for a quick start")
        (scratch / "classes").write_bytes(b"".join(filter(_OF_JAVA.match, listed().splitlines(keepends=True))))
        command = [*_local_java(scratch / "all.jsa"), "-Xshare:dump", "-XX:SharedClassListFile=classes"]
        result = subprocess.run(
            dies_with_parent(command), cwd=scratch, env=tool_environment(), capture_output=True, text=True
        )
        if result.returncode:
            raise PrimetimeError(f"Java could not archive its classes: {(result.stdout + result.stderr)[-400:]}")
        return scratch / "all.jsa"

    build_once(_local_archive(), dump)


def _local_archive() -> Path:
    return programs.JAVA.folder / "classes.jsa"


def _local_java(archive: Path) -> list[str]:
    return [str(programs.JAVA.folder / "bin/java"), "-XX:-UsePerfData", f"-XX:SharedArchiveFile={archive}"]


def record(groups: Iterable[str], run: Run) -> None:
    """Have a host's daemons write an archive when they end. Call this before the host is converged."""
    daemons = units(groups)
    if daemons:
        run(program_beside(__file__, "record_classes.sh", FOLDER=FOLDER, UNITS=" ".join(daemons)))


def activate(groups: Iterable[str], run: Run) -> None:
    """Stop a host's daemons, and have them map the archives that they wrote from the next start on."""
    daemons = units(groups)
    if daemons:
        run(program_beside(__file__, "activate_classes.sh", FOLDER=FOLDER, UNITS=" ".join(daemons)))
