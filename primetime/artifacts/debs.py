"""Debian packages for hosts, fetched once by this machine, so that no host needs a route to a mirror.

A set holds the packages that a host's roles need and its image does not have, with an index, in one tar:
`$PRIMETIME_CACHE/debs/<image>/debs-<version>.tar`, with a digest file beside it. apt resolves the set against the
image's own state and checks signatures and digests. Each new image gets new sets. A set whose packages are all
in other sets is made from those, so that a host with fewer roles needs no mirror.
"""

from __future__ import annotations

import hashlib
import os
import re
import shutil
import subprocess
import tarfile
import tempfile
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import quote, unquote

from primetime.core.downloads.download_errors import download_error
from primetime.core.filesystem import file_lock
from primetime.core.messages.progress import Progress
from primetime.core.paths import cache, program_beside
from primetime.core.processes.subprocesses import dies_with_parent

FETCH_TIMEOUT_S = 900  # for a slow mirror, or another process that fetches the same set
_RESPONSE_TIMEOUT_S = 15  # how long to wait for an answer of the mirror
_ARCHIVES = "archives"

# $0 is the path of a set's tar on the host, followed by the packages. apt uses only this tar, with lists of its own:
# the mirror's lists are large and slow to read, and the host may have no route to the mirror. SYSTEMD_OFFLINE keeps a
# new service from starting before its role has configured it.
INSTALL = program_beside(__file__, "install_debs.sh")


@dataclass(frozen=True)
class DebSet:
    """The packages that are missing in an image to install `packages`. `root` is the image's root file system."""

    packages: tuple[str, ...]
    root: Path

    @classmethod
    def of(cls, packages: Iterable[str], image_root: str | Path) -> DebSet:
        """Return the set of these packages, in any order."""
        return cls(tuple(sorted(set(packages))), Path(image_root))

    @property
    def folder(self) -> Path:
        return cache() / "debs" / self.root.parent.name

    @property
    def tar(self) -> Path:
        version = hashlib.sha256("\n".join([self.root.parent.name, *self.packages]).encode()).hexdigest()[:12]
        return self.folder / f"debs-{version}.tar"

    @property
    def digest(self) -> Path:
        return self.tar.with_suffix(".sha256")


def ensure(wanted: DebSet, progress: Progress = lambda _: None, *, check: bool = False) -> Path:
    """Return the tar of a set. Fetch it if it is not in the cache or, with `check`, if it is damaged.

    PrimetimeError if the mirror is needed and does not answer.
    """
    if _is_cached(wanted, check):
        return wanted.tar
    with file_lock.locked(wanted.folder / ".lock", f"fetching {', '.join(wanted.packages)}", FETCH_TIMEOUT_S):
        if not _is_cached(wanted, check):
            _prune(wanted)
            progress(f"fetching packages for hosts: {', '.join(wanted.packages)}")
            with tempfile.TemporaryDirectory(prefix=".new-", dir=wanted.folder) as scratch:
                _make(wanted, Path(scratch))
    return wanted.tar


def is_available(wanted: DebSet) -> bool:
    """Whether `ensure` needs no mirror."""
    if _is_cached(wanted, check=False):
        return True
    with tempfile.TemporaryDirectory() as scratch:
        return _find_in_other_sets(wanted, Path(scratch)) is not None


def _is_cached(wanted: DebSet, check: bool) -> bool:
    if not (wanted.tar.is_file() and wanted.digest.is_file()):
        return False
    return not check or _is_undamaged(wanted.tar)


def _prune(wanted: DebSet) -> None:
    """Remove what a killed process left behind for this image, and the sets of images that no longer exist."""
    stale = [folder for folder in wanted.folder.parent.glob("*") if not (cache() / "images" / folder.name).is_dir()]
    for folder in (*wanted.folder.glob(".new-*"), *stale):
        shutil.rmtree(folder)


def _make(wanted: DebSet, scratch: Path) -> None:
    """Write the tar, then its digest: a set without a digest counts as missing."""
    (scratch / _ARCHIVES / "partial").mkdir(parents=True)
    if not _copy_from_other_sets(wanted, scratch):
        _fetch(wanted, scratch)
    fetched = sorted((scratch / _ARCHIVES).glob("*.deb"))
    index, release = scratch / "Packages", scratch / "Release"
    index.write_text("\n".join(stanza(deb) for deb in fetched))
    release.write_text(f"Origin: primetime\nSHA256:\n {_sha256(index)} {index.stat().st_size} Packages\n")
    tar = scratch / wanted.tar.name
    with tarfile.open(tar, "w", format=tarfile.USTAR_FORMAT) as archive:
        for path in (release, index, *fetched):
            archive.add(path, _plain(path.name))
    wanted.digest.unlink(missing_ok=True)
    tar.rename(wanted.tar)
    draft = scratch / wanted.digest.name
    draft.write_text(_sha256(wanted.tar) + "\n")
    draft.rename(wanted.digest)


def _copy_from_other_sets(wanted: DebSet, scratch: Path) -> bool:
    """Fill `archives` without the mirror. Returns False, and leaves it empty, if the undamaged sets lack a package."""
    tars = _find_in_other_sets(wanted, scratch)
    if tars is None or not all(map(_is_undamaged, set(tars.values()))):
        return False
    for name, tar in tars.items():
        with tarfile.open(tar) as archive:
            (scratch / _ARCHIVES / name).write_bytes(_read_member(archive, name))
    return True


def _find_in_other_sets(wanted: DebSet, scratch: Path) -> dict[str, Path] | None:
    """File name → the set that has it, for all that apt would install if these sets were its only source."""
    stanzas = {}
    tars = {}
    for digest in sorted(wanted.folder.glob("debs-*.sha256")):
        tar = digest.with_suffix(".tar")
        with suppress(OSError, tarfile.TarError, KeyError, UnicodeError), tarfile.open(tar) as archive:
            for text in filter(None, _read_member(archive, "Packages").decode().split("\n\n")):
                name = text.partition("\nFilename: ./")[2].partition("\n")[0]
                stanzas[name] = text.strip()
                tars[name] = tar
    if not stanzas:
        return None
    source = scratch / "cached"
    (source / "lists" / "partial").mkdir(parents=True)
    (source / "Packages").write_text("\n\n".join(stanzas.values()) + "\n")
    (source / "sources.list").write_text(f"deb [trusted=yes] copy:{quote(str(source))} ./\n")
    only_these = [f"-oDir::Etc::SourceList={source / 'sources.list'}", "-oDir::Etc::SourceParts=-"]
    _apt(wanted, source, source / "lists", [*only_these, "update"])
    resolved = _apt(wanted, source, source / "lists", [*only_these, "install", "--print-uris", "-y", *wanted.packages])
    if resolved.returncode:
        return None
    names = (unquote(uri).rpartition("/")[2] for uri in re.findall(r"(?m)^'(copy:\S+)'", resolved.stdout))
    return {name: tars[name] for name in names}


def _read_member(archive: tarfile.TarFile, name: str) -> bytes:
    file = archive.extractfile(name)
    return file.read() if file else b""


def _is_undamaged(tar: Path) -> bool:
    return tar.with_suffix(".sha256").read_text().strip() == _sha256(tar)


def _fetch(wanted: DebSet, scratch: Path) -> None:
    """Download all archives that apt would install on the image into `archives`.

    Use the image's own package lists, and new ones if the mirror no longer has a version that they name.
    """
    lists = wanted.root / "var/lib/apt/lists"
    download = ["install", "--download-only", "-y", *wanted.packages]
    if _apt(wanted, scratch, lists, download).returncode == 0:
        return
    fresh = scratch / "lists"
    shutil.copytree(lists, fresh, ignore=shutil.ignore_patterns("lock"))
    last = _apt(wanted, scratch, fresh, ["update", "--error-on=any"])
    if last.returncode or (last := _apt(wanted, scratch, fresh, download)).returncode:
        problem = f"The packages {', '.join(wanted.packages)} are not in {wanted.folder} and could not be fetched"
        raise download_error(problem, last.stdout.partition("unmet dependencies:")[2] + last.stderr)


def _apt(wanted: DebSet, scratch: Path, lists: Path, words: list[str]) -> subprocess.CompletedProcess[str]:
    """Run this machine's apt-get with the image's state. The image is only read, because hosts are based on it."""
    configuration = scratch / "apt.conf"
    settings = {
        "Dir": wanted.root,
        "Dir::State::status": wanted.root / "var/lib/dpkg/status",
        "Dir::State::lists": lists,
        "Dir::Cache": scratch,
        "Dir::Log": scratch,
        "Dir::Bin::Methods": "/usr/lib/apt/methods",
        "Debug::NoLocking": "true",
        "APT::Install-Recommends": "false",  # roles list all they need; hosts have the same setting
        "APT::Sandbox::User": "root",  # the cache may be in a folder that only root can read
        "Acquire::Retries": "1",
        "Acquire::http::Timeout": _RESPONSE_TIMEOUT_S,
        "Acquire::https::Timeout": _RESPONSE_TIMEOUT_S,
    }
    configuration.write_text("".join(f'{key} "{value}";\n' for key, value in settings.items()))
    environment = {**os.environ, "APT_CONFIG": str(configuration), "LC_ALL": "C"}
    command = ["apt-get", "-q", *words]
    return subprocess.run(
        dies_with_parent(command), env=environment, capture_output=True, text=True, stdin=subprocess.DEVNULL
    )


def stanza(deb: Path) -> str:
    """Return a package's paragraph for an index: its control fields, file name, size and digest."""
    done = subprocess.run(["dpkg-deb", "--field", deb], capture_output=True, text=True, check=True)
    where = {"Filename": f"./{_plain(deb.name)}", "Size": deb.stat().st_size, "SHA256": _sha256(deb)}
    return done.stdout + "".join(f"{key}: {value}\n" for key, value in where.items())


def _plain(name: str) -> str:
    """Replace %3a in a file name: apt writes an epoch's colon that way, and reads it back as a colon."""
    return name.replace("%3a", "-")


def _sha256(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()
