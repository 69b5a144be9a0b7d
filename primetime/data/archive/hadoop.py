"""An archive in HDFS, accessed with Hadoop's shell on a topology's NameNode or on this machine."""

from __future__ import annotations

import shutil
import subprocess
from collections.abc import Callable, Iterator, Sequence
from typing import BinaryIO

from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.waiting import stretch

WITHIN_S = 600.0  # Hadoop's shell starts within two seconds; the rest is for the file
Shell = Callable[[Sequence[str], bytes], "subprocess.CompletedProcess[bytes]"]

NOT_FOUND = "No such file or directory"
# The file system's name comes from the NameNode's configuration, since two NameNodes share one name. Logging is off,
# because that configuration sends warnings to standard output, between the bytes of a file.
FS_SHELL = (
    "JAVA_TOOL_OPTIONS=-Dlog4j.configuration=file:/dev/null "
    "/opt/primetime/bin/java-tool hdfs-namenode org.apache.hadoop.fs.FsShell -fs "
    r"$(sed -n 's|.*<name>fs.defaultFS</name><value>\([^<]*\)<.*|\1|p' /etc/primetime/hdfs/namenode/hdfs-site.xml)"
)


def local(file_system: str) -> Shell:
    """Return a shell that runs `hdfs dfs` here, for the file system of another cluster. UsageError if it is missing."""
    hdfs = shutil.which("hdfs")
    if hdfs is None:
        raise UsageError(
            f"{file_system} needs Hadoop's client, and this machine has no `hdfs`",
            hint="install it, or write hdfs:///FOLDER for the topology's own HDFS",
        )
    return program([hdfs, "dfs", "-fs", file_system])


def program(command: Sequence[str]) -> Shell:
    """Return a shell that runs `command` with the words as further arguments."""
    return lambda words, content: _run([*command, *words], content)


def through(command: Sequence[str], quoted: Callable[[Sequence[str]], str]) -> Shell:
    """Return a shell that runs through `command`, for example ssh. `quoted` turns the words into its last argument."""
    return lambda words, content: _run([*command, quoted(words)], content)


def _run(command: list[str], content: bytes) -> subprocess.CompletedProcess[bytes]:
    try:
        return subprocess.run(command, input=content, capture_output=True, timeout=stretch(WITHIN_S), check=False)
    except subprocess.TimeoutExpired:
        raise PrimetimeError(
            f"HDFS did not answer within {WITHIN_S:.0f} s. The command was: {' '.join(command)[:200]}"
        ) from None


class Hadoop:
    """The files in a folder of HDFS."""

    def __init__(self, folder: str, shell: Shell) -> None:
        self._folder, self._shell = folder.rstrip("/"), shell

    def names(self, prefix: str) -> Iterator[str]:
        return iter(self.sizes(prefix))

    def sizes(self, prefix: str) -> dict[str, int]:
        done = self._shell(["-ls", "-R", f"{self._folder}/{prefix}".rstrip("/") or "/"], b"")
        if done.returncode and NOT_FOUND in done.stderr.decode(errors="replace"):
            return {}
        sizes = {}
        for line in self._output(done, "list").decode().splitlines():
            if line.startswith("-") and not line.endswith("._COPYING_"):
                *_, size, _, _, path = line.split(None, 7)
                sizes[path[path.index(f"{self._folder}/") + len(self._folder) + 1 :]] = int(size)
        return sizes

    def read(self, name: str) -> bytes:
        return self._output(self._shell(["-cat", f"{self._folder}/{name}"], b""), f"read {name}")

    def write(self, name: str, content: bytes | BinaryIO) -> None:
        """Write a file. Hadoop writes to a temporary file and renames it when it is complete."""
        content = content if isinstance(content, bytes) else content.read()
        parent = f"{self._folder}/{name}".rpartition("/")[0]
        self._output(self._shell(["-mkdir", "-p", parent], b""), f"create {parent}")
        self._output(self._shell(["-put", "-f", "-", f"{self._folder}/{name}"], content), f"write {name}")

    def remove(self, name: str) -> None:
        self._output(self._shell(["-rm", "-skipTrash", f"{self._folder}/{name}"], b""), f"remove {name}")

    def _output(self, done: subprocess.CompletedProcess[bytes], what: str) -> bytes:
        if done.returncode:
            lines = done.stderr.decode(errors="replace").strip().splitlines() or [f"exit code {done.returncode}"]
            cause = next(line for line in reversed(lines) if not line.startswith("\t"))  # not of a stack trace
            raise PrimetimeError(f"HDFS could not {what}: {cause}")
        return done.stdout
