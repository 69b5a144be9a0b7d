"""A release of an application: one tar with a checksum file beside it, built on this machine.

```
release.json     format 1: {"format", "app", "version", "runtime", "debian", "processes", "health"}
app/             the files of the app's folder, except those of ignored.py; processes start here
vendor/          the packages that the lock file lists
environment      the variables that the language needs, for the shell scripts below
run/<process>    runs the command of a line of the Procfile
with             runs any command in the app's environment
```

The version is a digest of all input, so the same folder for the same Debian release gives the same version.
"""

from __future__ import annotations

import hashlib
import json
import tarfile
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from primetime.artifacts.release import procfile, runtime, source
from primetime.artifacts.release.java import JAVA
from primetime.artifacts.release.node import NODE
from primetime.artifacts.release.python import PYTHON
from primetime.artifacts.release.ruby import RUBY
from primetime.artifacts.release.runtime import Building, Runtime, Workshop
from primetime.core import distributions, inputs
from primetime.core.build_once import build_once
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.paths import cache
from primetime.core.progress import Progress

FORMAT = 1
ABOUT = "release.json"
BUILDERS: Mapping[str, Runtime] = {"python": PYTHON, "node": NODE, "ruby": RUBY, "java": JAVA}


@dataclass(frozen=True)
class Release:
    """A complete release on this machine."""

    tar: Path
    sha256: str
    app: str
    version: str
    runtime: str
    debian: str
    processes: tuple[str, ...]


def build(
    app: str,
    folder: Path,
    language: str,
    image: str,
    workshop: Workshop,
    progress: Progress = lambda _: None,
    health: str = "",
) -> Release:
    """Return the release of a folder for hosts of an image, and build it if it is not in the cache.

    `health` is the path at which the release answers; without it, hosts ask the path that they were converged with.
    UsageError if the folder is not such an application, PrimetimeError if its packages cannot be fetched.
    """
    builder, debian = BUILDERS[language], distributions.release(image)
    source.check(folder)
    runtime.check(folder, language, BUILDERS)
    commands = procfile.read(folder)
    scripts = procfile.scripts(commands, builder.environment)
    files = source.files(folder)
    version = _version(app, language, debian, files, [health, *scripts.values()], builder.other_inputs(folder))
    place = cache() / "releases" / f"{app}-{version}"

    def make(scratch: Path) -> Path:
        progress(f"building release {version} of {app}")
        made, tree, vendor = (scratch / name for name in ("made", "tree", "vendor"))
        for new in (made, tree, vendor):
            new.mkdir()
        source.copy(files, tree)
        builder.bring(Building(folder, tree, vendor, debian, workshop, progress))
        about = {
            **{"format": FORMAT, "app": app, "version": version, "runtime": language, "debian": debian},
            "processes": list(commands),
            "health": health,
        }
        tar = made / f"{app}-{version}.tar"
        with tarfile.open(tar, "w", format=tarfile.PAX_FORMAT) as archive:
            source.add_text(archive, ABOUT, json.dumps(about, indent=1) + "\n")
            for name, text in scripts.items():
                source.add_text(archive, name, text, 0o644 if name == procfile.ENVIRONMENT else 0o755)
            source.add(archive, "app", source.everything(tree))
            source.add(archive, "vendor", source.everything(vendor))
        digest = made / f"{tar.name}.sha256"
        digest.write_text(f"{_sha256(tar)}  {tar.name}\n")  # the format that sha256sum -c reads
        return made

    return read(build_once(place, make) / f"{app}-{version}.tar")


def read(tar: Path) -> Release:
    """Read a release from its tar. UsageError if it is not a release, PrimetimeError if its checksum is wrong."""
    try:
        with tarfile.open(tar) as archive:
            member = archive.next()
            file = archive.extractfile(member) if member and member.name == ABOUT else None
            about: dict[str, Any] = json.loads(file.read(inputs.MAX_BYTES)) if file else {}
    except (OSError, tarfile.TarError, ValueError) as error:
        raise UsageError(f"{tar} is not a release ({error})", hint="give a tar that `app deploy` has built") from None
    if about.get("format") != FORMAT:
        difference = f"of format {about['format']}" if about else f"without {ABOUT}"
        raise UsageError(
            f"{tar} is a tar {difference}, but this version reads format {FORMAT}", hint="build the release again"
        )
    sha256 = _sha256(tar)
    digest = tar.with_name(f"{tar.name}.sha256")
    if digest.is_file() and digest.read_text().split()[:1] != [sha256]:
        raise PrimetimeError(f"the checksum of {tar} is not the one in {digest.name}", hint="copy the file again")
    return Release(
        tar, sha256, about["app"], about["version"], about["runtime"], about["debian"], tuple(about["processes"])
    )


def _version(
    app: str, language: str, debian: str, files: Mapping[str, Path], texts: Sequence[str], other_inputs: bytes
) -> str:
    digest = hashlib.sha256(f"{FORMAT} {app} {language} {debian} {BUILDERS[language].version}".encode())
    digest.update(json.dumps(texts).encode() + other_inputs)
    for name, path in files.items():
        content = str(path.readlink()).encode() if path.is_symlink() else path.read_bytes()
        mode = "link" if path.is_symlink() else source.mode(path)
        digest.update(f"\0{name}\0{mode}\0".encode() + hashlib.sha256(content).digest())
    return digest.hexdigest()[:12]


def _sha256(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()
