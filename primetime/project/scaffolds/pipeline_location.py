"""Decides where a pipeline's file goes. CI systems read it at the top of the repository, and start its steps there."""

import re
from dataclasses import dataclass
from pathlib import PurePosixPath

from primetime.core.errors import UsageError
from primetime.core.paths import project
from primetime.project.git_history import folder_in_repository

SYSTEMS = {"github": ".github/workflows/primetime.yml", "gitlab": ".gitlab-ci.yml", "jenkins": "Jenkinsfile"}
_PLAIN_PATH = re.compile(r"\w[\w./-]*", re.ASCII)  # it needs no quotes in shell, YAML, Groovy and patterns


@dataclass(frozen=True)
class Location:
    """`folder` is the project's path from the top with a slash, or empty. `file` is relative to the project."""

    folder: str
    file: str

    @property
    def name(self) -> str:
        """A name for its workflow and caches, which differs from that of other projects in the repository."""
        return _name_for(self.folder)

    @property
    def is_found(self) -> bool:
        """Whether the CI system finds the file without a setting."""
        return not self.folder or self.file.startswith("../")


def locate(system: str) -> Location:
    """A project in a subfolder keeps its file if other work has that name at the top. Raises UsageError."""
    folder, usual = folder_in_repository(project()), SYSTEMS[system]
    if not folder:
        return Location("", usual)
    if not _PLAIN_PATH.fullmatch(folder):
        raise UsageError(
            f"a pipeline cannot name the folder {folder}", hint="use letters, digits and . _ - in its path"
        )
    top = "../" * folder.count("/")
    candidates = [f"{top}{usual}"]
    if system == "github":
        candidates.append(f"{top}{PurePosixPath(usual).with_stem(_name_for(folder))}")
    own = [file for file in candidates if _runs_steps_of(folder, file)]
    free = [file for file in candidates if not (project() / file).exists()]
    return Location(folder, [*own, *free, usual][0])


def _runs_steps_of(folder: str, file: str) -> bool:
    path = project() / file
    script = re.compile(rf"(?<![\w/.-]){re.escape(folder)}ci/run(?![\w/.-])")
    return path.is_file() and bool(script.search(path.read_text(errors="replace")))


def _name_for(folder: str) -> str:
    return f"primetime/{folder}".rstrip("/").replace("/", "-")
