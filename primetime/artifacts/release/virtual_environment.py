"""Builds a virtual environment for another machine's Python, which works wherever it is unpacked.

uv needs a Python that runs, so it fills a relocatable environment of this one with the other's wheels. Those files then
move into an environment of the other Python. None of them names a path.
"""

from __future__ import annotations

import os
import shutil
import sys
import sysconfig
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from primetime.artifacts import uv
from primetime.core import distributions
from primetime.core.architectures import MACHINES
from primetime.core.errors import UsageError

_NEWEST_GLIBC = 40  # that uv has a name for
_INSTALL = ("pip", "install", "--no-compile-bytecode", "--no-installer-metadata")


@dataclass(frozen=True)
class Target:
    """A Python: its `program`, its `version` such as `3.11`, and uv's `options` unless it is the running one."""

    program: str
    version: str
    options: tuple[str, ...] = ()

    @classmethod
    def of_hosts(cls, debian: str, architecture: str) -> Target:
        version = distributions.python(debian)
        glibc = min(distributions.DISTRIBUTIONS[debian].glibc_minor, _NEWEST_GLIBC)
        options = (
            f"--python-version={distributions.FULL_PYTHON[version]}",
            f"--python-platform={MACHINES[architecture]}-manylinux_2_{glibc}",
        )
        return cls(f"/usr/bin/python{version}", version, options)

    @classmethod
    def of_this_machine(cls) -> Target:
        return cls(str(Path(sys.executable).resolve()), sysconfig.get_python_version())

    @property
    def site(self) -> str:
        """The folder of packages in an environment."""
        return f"lib/python{self.version}/site-packages"


def create(folder: Path, target: Target, paths: Iterable[Path]) -> None:
    """Create an environment without packages. It also imports from `paths`, and from the system's packages."""
    site = folder / target.site
    site.mkdir(parents=True, exist_ok=True)
    (site / "app.pth").write_text("".join(f"{os.path.relpath(path, site)}\n" for path in dict.fromkeys(paths)))
    settings = f"home = {Path(target.program).parent}\ninclude-system-site-packages = true\n"
    (folder / "pyvenv.cfg").write_text(settings)
    (folder / "bin").mkdir(exist_ok=True)
    for name in ("python", "python3", f"python{target.version}"):
        (folder / "bin" / name).symlink_to(target.program)


@dataclass(frozen=True)
class Installer:
    """Runs `uv pip install` in `folder`. `problem` begins its errors."""

    target: Target
    folder: Path
    scratch: Path
    problem: str
    indexes: uv.Indexes
    variables: Mapping[str, str]

    def install(self, arguments: Sequence[str], *, prefers_wheels: bool) -> Path:
        """Return a folder with the files that these arguments add to an environment. They may be links to a cache.

        With `prefers_wheels`, an older version with a wheel wins over a newer one that must be built.
        """
        made = self.scratch / "environment"
        creation = ["venv", "--no-project", "--no-config", "--relocatable", "--python", sys.executable, str(made)]
        uv.run(creation, self.scratch, self.scratch, self.problem)
        own = [path for path in made.rglob("*") if path.is_symlink() or path.is_file()]
        try:
            self._run(made, [*arguments, "--only-binary=:all:"] if prefers_wheels else arguments)
        except uv.Failed:
            if not prefers_wheels:
                raise
            self._run(made, arguments)
        for path in (*own, made / ".lock"):
            path.unlink(missing_ok=True)
        self._move_to_target(made)
        _update_records(made / self.target.site)
        return made

    def _run(self, made: Path, arguments: Sequence[str]) -> None:
        settings = uv.read_pip_settings()
        words = [*_INSTALL, "--link-mode=hardlink", f"--python={made}", *self.target.options, *arguments]
        words += uv.as_options(settings)
        variables = {**uv.as_variables(settings, self.indexes), **self.variables}
        uv.run(words, self.folder, self.scratch, self.problem, variables)

    def _move_to_target(self, made: Path) -> None:
        """Rename the folder of packages. Headers of C have this Python in their path, and no host compiles."""
        running = Target.of_this_machine()
        (made / running.site).parent.rename((made / self.target.site).parent)
        shutil.rmtree(made / "include", ignore_errors=True)
        for about in (made / self.target.site).glob("*.dist-info"):
            if self.target.options and _is_compiled_here(about):
                name = about.name.partition("-")[0]
                raise UsageError(f"{self.problem}: {name} has no wheel", hint="use a version or package that has one")


def detach(site: Path, project: Path) -> list[Path]:
    """Remove the files by which an editable package names its `project`. Returns the folders that they named."""
    folders = []
    for file in filter(Path.is_file, list(site.iterdir())):
        text = os.fsdecode(file.read_bytes())
        if file.name.startswith("__editable__") or str(project) in text:
            folders += [Path(line) for line in text.splitlines() if Path(line).is_relative_to(project)]
            file.unlink()
    _update_records(site)
    return folders


def _update_records(site: Path) -> None:
    """Drop the removed files from each package's list."""
    for record in site.glob("*.dist-info/RECORD"):
        lines = record.read_text("utf-8").splitlines(keepends=True)
        kept = [line for line in lines if os.path.lexists(os.path.join(site, line.rsplit(",", 2)[0].strip('"')))]  # noqa: PTH118
        record.unlink()  # it may be a link to the cache
        record.write_text("".join(kept), "utf-8")


def _is_compiled_here(about: Path) -> bool:
    """A published wheel has a tag with `manylinux`. One with `linux` alone needs its builder's libraries."""
    tags = [line for line in (about / "WHEEL").read_text("utf-8").splitlines() if line.startswith("Tag:")]
    return bool(tags) and all("-linux_" in tag for tag in tags)
