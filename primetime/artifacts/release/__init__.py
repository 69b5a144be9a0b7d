"""A release of an application: one tar with a checksum file beside it, built on this machine.

```
release.json     format 1: {"format", "app", "version", "runtime", "debian", "processes", "health", "env"}
app/             the files of the app's folder, except those of ignored.py; processes start here
vendor/          the packages that the lock file lists; for Python, a virtual environment
environment      the variables that the language needs, for the shell scripts below
run/<process>    runs the command of a line of the Procfile
with             runs any command in the app's environment
```

The version is a digest of all input, so the same folder and topology give the same version.
"""

from __future__ import annotations

import hashlib
import json
import os
import tarfile
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from primetime.artifacts.release import packing, procfile, runtime, source
from primetime.artifacts.release.java import JAVA
from primetime.artifacts.release.node import NODE
from primetime.artifacts.release.python import PYTHON
from primetime.artifacts.release.ruby import RUBY
from primetime.artifacts.release.runtime import Building, Context, Plan, Runtime, Workshop
from primetime.core import distributions, notices
from primetime.core.build_once import build_once
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.messages.progress import Progress
from primetime.core.parsing import inputs
from primetime.core.paths import cache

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
    env: Mapping[str, str] | None = None  # what its build command was given, if it has one


def build(
    app: str,
    folder: Path,
    language: str,
    image: str,
    workshop: Workshop,
    progress: Progress = lambda _: None,
    health: str = "",
    context: Context | None = None,
) -> Release:
    """Return the release of a folder for hosts of an image, and build it if it is not in the cache.

    `health` is the path at which the release answers; without it, hosts ask the path that they were converged with.
    UsageError if the folder is not such an application, PrimetimeError if its packages or its build command fail.
    """
    builder, context = BUILDERS[language], context or Context()
    source.check(folder)
    runtime.check(folder, language, BUILDERS)
    commands = procfile.read(folder)
    files = source.files(folder, builder.prebuilt)
    declared = "" if procfile.BUILD in context.queue_processes else commands.get(procfile.BUILD, "")
    command = declared or builder.usual_build(folder)
    plan = Plan(folder, distributions.release(image), context, command, is_usual=not declared)
    for problem in (*builder.find_unmet(plan), *source.find_databases(files)):
        notices.send(f"warning: {problem}")
    recipe = _Recipe(app, language, health, commands, files, workshop, progress)
    return recipe.build(plan)


@dataclass(frozen=True)
class _Recipe:
    """An app's checked folder: the `commands` of its Procfile, and its `files`."""

    app: str
    language: str
    health: str
    commands: Mapping[str, str]
    files: Mapping[str, Path]
    workshop: Workshop
    progress: Progress

    @property
    def builder(self) -> Runtime:
        return BUILDERS[self.language]

    @property
    def scripts(self) -> dict[str, str]:
        return procfile.scripts(self.commands, self.builder.path, self.builder.defaults)

    def build(self, plan: Plan) -> Release:
        version = self._version(plan)
        name = f"{self.app}-{version}"
        place = cache() / "releases" / name
        is_new = not place.exists()
        build_once(place, lambda scratch: self._make(plan, version, scratch))
        return read(place / f"{name}.tar", is_new)

    def _version(self, plan: Plan) -> str:
        digest = hashlib.sha256(f"{FORMAT} {self.app} {self.language} {plan.debian} {self.builder.version}".encode())
        texts: list[object] = [self.health, *self.scripts.values()]
        if plan.command:
            texts += [plan.command, sorted(plan.env.items())]
        if plan.context.packages or plan.context.is_arm64:
            texts += [sorted(plan.context.packages), plan.context.is_arm64]
        digest.update(json.dumps(texts).encode() + self.builder.other_inputs(plan.source))
        for name, path in self.files.items():
            digest.update(os.fsencode(f"\0{name}\0") + source.digest(path))
        return digest.hexdigest()[:12]

    def _make(self, plan: Plan, version: str, scratch: Path) -> Path:
        """Return a folder with the tar and its checksum."""
        self.progress(f"building release {version} of {self.app}")
        building = Building(
            **vars(plan), root=scratch.resolve() / "root", workshop=self.workshop, progress=self.progress
        )
        made = scratch / "made"
        for new in (made, building.tree, building.vendor, building.root / "run"):
            new.mkdir(parents=True)
        source.copy(self.files, building.tree)
        for name, text in self.scripts.items():
            (building.root / name).write_text(text, "utf-8")
            (building.root / name).chmod(0o644 if name == procfile.ENVIRONMENT else 0o755)
        parts = self.builder.bring(building) or ()
        tar = made / f"{self.app}-{version}.tar"
        with tar.open("wb") as file:
            archive = packing.Tar(file)
            archive.add_text(ABOUT, json.dumps(self._about(plan, version), indent=1) + "\n")
            for name, text in self.scripts.items():
                archive.add_text(name, text, source.mode(building.root / name))
            archive.add("app", source.everything(building.tree))
            for part in parts:
                archive.include(part)
            archive.add("vendor", source.everything(building.vendor))
            archive.end()
        digest = made / f"{tar.name}.sha256"
        digest.write_text(f"{_sha256(tar)}  {tar.name}\n")  # the format that sha256sum -c reads
        return made

    def _about(self, plan: Plan, version: str) -> dict[str, object]:
        about = {"format": FORMAT, "app": self.app, "version": version, "runtime": self.language, "debian": plan.debian}
        about |= {"processes": list(self.commands), "health": self.health}
        return about | ({"env": dict(sorted(plan.env.items()))} if plan.command else {})


def read(tar: Path, is_new: bool = False) -> Release:
    """Read a release from its tar. UsageError if it is not a release, PrimetimeError if its checksum is wrong.

    `is_new`: the checksum beside it has just been computed.
    """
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
    digest = tar.with_name(f"{tar.name}.sha256")
    sha256 = digest.read_text().split()[0] if is_new else _sha256(tar)
    if digest.is_file() and digest.read_text().split()[:1] != [sha256]:
        raise PrimetimeError(f"the checksum of {tar} is not the one in {digest.name}", hint="copy the file again")
    app, version, language, debian = (about[key] for key in ("app", "version", "runtime", "debian"))
    return Release(tar, sha256, app, version, language, debian, tuple(about["processes"]), about.get("env"))


def _sha256(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()
