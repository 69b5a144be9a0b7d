"""What each language adds to a release."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from primetime.core.architectures import AMD64, ARM64
from primetime.core.errors import Problem, UsageError
from primetime.core.messages.progress import Progress

# Runs a bash script in a folder, on the Debian release of the hosts with these packages. The files it writes are kept.
Workshop = Callable[[str, Sequence[str], Path, Progress], None]


@dataclass(frozen=True)
class Context:
    """The topology's share in a build: its `env`, its Debian `packages`, and the processes that its queues run.

    `why_no_workshop` returns the reason if this machine cannot start the hosts' Debian.
    """

    env: Mapping[str, str] = field(default_factory=dict)
    packages: Sequence[str] = ()
    queue_processes: Sequence[str] = ()
    why_no_workshop: Callable[[], str] = lambda: ""
    is_arm64: bool = False  # of the hosts; the packages of Node and Python follow it

    @property
    def architecture(self) -> str:
        return ARM64 if self.is_arm64 else AMD64


@dataclass(frozen=True)
class Plan:
    """What to build. `is_usual`: the Procfile has no build `command`, so it is the language's own, or empty."""

    source: Path
    debian: str
    context: Context
    command: str
    is_usual: bool

    @property
    def env(self) -> Mapping[str, str]:
        """The topology's variables, if a command can read them."""
        return self.context.env if self.command else {}


@dataclass(frozen=True)
class Building(Plan):
    """A release that is being built in `root`: `tree` is a copy of the app's files, `vendor` for its dependencies."""

    root: Path
    workshop: Workshop
    progress: Progress

    @property
    def tree(self) -> Path:
        return self.root / "app"

    @property
    def vendor(self) -> Path:
        return self.root / "vendor"


@dataclass(frozen=True)
class Runtime:
    """How apps of one language are built and run.

    `marks` are file patterns; an app of this language has at least one of them. `bring` installs the packages of the
    lock file into `tree` or `vendor`, and runs the build command. It may return parts of a tar with further files.
    `path` is the PATH of all processes, and `defaults` are their variables unless the topology declares them. In both,
    `$here` is the release.
    `version` must change when the builder would make something else of the same folder. `other_inputs` returns a digest
    of what `bring` reads for a folder, which may be outside of it or ignored. `usual_build` returns the build command
    of a folder whose Procfile has none. `prebuilt` are patterns of files that a release needs although git ignores
    them. `find_unmet` yields what the app declares, and its release will lack.
    """

    marks: tuple[str, ...]
    bring: Callable[[Building], Sequence[Path] | None]
    path: str
    defaults: Mapping[str, str]
    needs_mark: bool = True
    version: int = 1
    other_inputs: Callable[[Path], bytes] = lambda folder: b""
    usual_build: Callable[[Path], str] = lambda folder: ""
    prebuilt: tuple[str, ...] = ()
    find_unmet: Callable[[Plan], Iterable[Problem]] = lambda plan: ()


def check(folder: Path, runtime: str, every: Mapping[str, Runtime]) -> None:
    """Raise UsageError if a folder is an app of another language, or not an app."""
    if _has(folder, every[runtime].marks):
        return
    for other, each in every.items():
        if _has(folder, each.marks):
            mark = next(name for name in each.marks if _has(folder, (name,)))
            raise UsageError(f"{folder} has a {mark}", hint=f"write runtime: {other} under app")
    is_of_other_installer = (folder / "package.json").is_file() and not _has(folder, ("*.py", "*/*.py"))
    if is_of_other_installer and (runtime == "node" or not every[runtime].needs_mark):
        hint = "run npm install --package-lock-only" + (
            "" if runtime == "node" else ", and write runtime: node under app"
        )
        raise UsageError(f"{folder} has a package.json, but no package-lock.json", hint=hint)
    if every[runtime].needs_mark:
        wanted = " or ".join(every[runtime].marks)
        raise UsageError(f"{folder} has no {wanted}, which an app with runtime {runtime} needs", hint="add it")


def _has(folder: Path, names: Sequence[str]) -> bool:
    return any(next(folder.glob(name), None) for name in names)
