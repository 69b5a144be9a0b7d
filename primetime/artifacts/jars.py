"""The jars of ZooKeeper, HDFS and HBase: fetched once with Maven, checked, and packed for the hosts.

After a change of a pom.xml, `python -m primetime.artifacts.jars [FOLDER]` writes the SHA256SUMS beside it again.
"""

from __future__ import annotations

import hashlib
import subprocess
import sys
import tarfile
import tempfile
import zipfile
from pathlib import Path

from primetime.artifacts.jar_pins import LOCK, POM, SOURCE, format_lock, in_use, lock_command, read_lock, version
from primetime.core.build_once import build_once
from primetime.core.downloads.download_errors import download_error
from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.core.paths import cache
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.core.processes.tool_environment import tool_environment

TAR = "jars.tar"
_ARCHIVES = "*.[jw]ar"


def ensure(progress: Progress = lambda _: None, source: Path | None = None) -> Path:
    """Return the folder that contains jars.tar and is named after the jars' version. Make it if it is not in the cache.

    The folder appears only when it is complete and checked. PrimetimeError if Maven fails or a jar has another digest.
    """
    return build_once(packed_folder(source), lambda scratch: _make(scratch, source or in_use(), progress))


def packed_folder(source: Path | None = None) -> Path:
    return cache() / "jars" / version(source or in_use())


def unpacked(progress: Progress = lambda _: None) -> Path:
    """Return a folder in the cache with the jars themselves, for Java on this machine."""
    folder = ensure(progress)

    def unpack(scratch: Path) -> Path:
        (scratch / "jars").mkdir()
        subprocess.run(
            ["tar", "--no-same-owner", "-xf", folder / TAR, "-C", scratch / "jars"], env=tool_environment(), check=True
        )
        return scratch / "jars"

    return build_once(unpacked_folder(), unpack)


def unpacked_folder() -> Path:
    return cache() / "jars" / f"{version(in_use())}-unpacked"


def check(jars: Path, lock: Path) -> None:
    """Compare a folder with a lock file. PrimetimeError names the first jar that is different, missing or extra."""
    wanted = read_lock(lock)
    actual = _sums(jars)
    wrong = [name for name in sorted(wanted.keys() | actual.keys()) if wanted.get(name) != actual.get(name)]
    if not wrong:
        return
    altered = [name for name in wrong if name in wanted and name in actual]
    name = (altered or wrong)[0]
    others = f" (and {len(wrong) - 1} more)" if len(wrong) > 1 else ""
    problem = (
        f"{name}{others}: {lock} expects sha256 {wanted.get(name, 'of no such jar')}, but Maven downloaded "
        f"{actual.get(name, 'none')}"
    )
    if not altered:
        raise PrimetimeError(problem, hint=f"if you have changed {POM}, run {lock_command(lock.parent)}")
    repository = cache() / "m2"
    download = min(repository.rglob(name), default=repository)
    raise PrimetimeError(
        f"{problem}: remove {download} and run the command again. If it still differs, the repository "
        "serves another file than the one that was locked",
        hint="find out why before you use it",
    )


def remove_web_pages(jar: Path) -> None:
    """Remove HBase's web folder from a jar. It would hide the folder in which roles/hbase restricts the pages."""
    with zipfile.ZipFile(jar) as original:
        members = [(member, original.read(member)) for member in original.infolist()]
    with zipfile.ZipFile(jar, "w") as stripped:
        for member, content in members:
            if not member.filename.startswith("hbase-webapps/"):
                stripped.writestr(member, content)


def pack(jars: Path, tar: Path) -> None:
    """Pack all jars into one tar. Fixed order, times, owners and modes: the same jars give the same bytes."""
    with tarfile.open(tar, "w", format=tarfile.USTAR_FORMAT) as archive:
        for path in sorted(jars.glob(_ARCHIVES)):
            member = tarfile.TarInfo(path.name)
            member.size, member.mode = path.stat().st_size, 0o644
            with path.open("rb") as content:
                archive.addfile(member, content)


def write_lock(source: Path = SOURCE) -> None:
    """Write the lock file from the jars that Maven downloads now. After a change of pom.xml, read the diff."""
    with tempfile.TemporaryDirectory() as folder:
        _fetch(Path(folder, "jars"), source)
        sums = _sums(Path(folder, "jars"))
    (source / LOCK).write_text(format_lock(sums))


def _make(folder: Path, source: Path, progress: Progress) -> Path:
    fetched, made = folder / "fetched", folder / "made"
    _fetch(fetched, source, progress)
    progress("checking the jars")
    check(fetched, source / LOCK)
    for gateway in fetched.glob("hbase-thrift-*.jar"):
        remove_web_pages(gateway)
    made.mkdir()
    pack(fetched, made / TAR)
    return made


def _fetch(to: Path, source: Path, progress: Progress = lambda _: None) -> None:
    from primetime.artifacts import maven  # imported late: it loads an HTTP client

    command = maven.command(to.parent, progress)
    progress("fetching the jars of ZooKeeper, HDFS and HBase with Maven")
    command += ["-B", "-q", "-f", str(source / POM), f"-Dmaven.repo.local={cache() / 'm2'}"]
    command += ["dependency:copy-dependencies", f"-DoutputDirectory={to}"]
    done = subprocess.run(
        dies_with_parent(command),
        cwd=to.parent,
        env=tool_environment(),
        capture_output=True,
        text=True,
        stdin=subprocess.DEVNULL,
    )
    if done.returncode != 0:
        problem = f"Maven could not fetch the jars of {source / POM} with the settings of ~/.m2/settings.xml"
        raise download_error(problem, done.stdout + done.stderr)


def _sums(folder: Path) -> dict[str, str]:
    """Return {file name: sha256} of all jars in a folder."""
    sums = {}
    for path in folder.glob(_ARCHIVES):
        with path.open("rb") as file:
            sums[path.name] = hashlib.file_digest(file, "sha256").hexdigest()
    return sums


if __name__ == "__main__":
    try:
        write_lock(Path(sys.argv[1]).absolute() if sys.argv[1:] else in_use())
    except PrimetimeError as error:
        sys.exit(str(error))
