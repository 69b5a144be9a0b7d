"""The files that stay out of a release: what git ignores, built-in rules, and those of the app's own ignore file."""

from __future__ import annotations

import re
from collections.abc import Sequence
from pathlib import Path

from pathspec import GitIgnoreSpec

from primetime.core.errors import UsageError
from primetime.core.parsing.text_files import read_text
from primetime.core.project_folder import git_checkout

FILE = ".primetimeignore"
_FILES = (".slugignore", FILE)  # the first is Heroku's
_GENERATED = (
    *(".git", ".hg", ".svn", ".idea", ".vscode", ".DS_Store", ".venv", "venv", "node_modules"),
    *("__pycache__", "*.pyc", ".pytest_cache", ".mypy_cache", ".ruff_cache", ".gradle", ".bundle"),
)
_PRIVATE = (".env", ".env*.local", ".envrc")  # a developer's own secrets, by the conventions of dotenv and direnv
_RAILS_KEYS = ("config/master.key", "config/credentials/*.key")
_NAMED_FILES = 10


class Rules:
    """Decides on each path of an app's folder, parents first. A matching pattern wins over git, also one with `!`.

    UsageError if an ignore file cannot be read.
    """

    def __init__(self, folder: Path, prebuilt: Sequence[str]) -> None:
        self._folder = folder
        self._patterns = _read_patterns(folder, prebuilt)
        self._can_take_back = any(pattern.include is False for pattern in self._patterns.patterns)
        of_git = git_checkout.ignored(folder)
        self.is_in_repository = of_git is not None
        self._of_git = of_git or set()
        self._left_out: dict[str, None] = {}

    def is_left_out(self, name: str, is_folder: bool) -> bool:
        path = f"{name}/" if is_folder else name
        is_excluded = self._patterns.check_file(path).include
        if is_excluded and any(map(Path(name).match, _RAILS_KEYS)):
            self._left_out[f"{name} (declare RAILS_MASTER_KEY under secrets)"] = None
        if is_excluded:
            return True
        top = self._find_ignored(path)
        if is_folder and not top and (self._folder / name / ".git").exists():  # a submodule has its own rules
            self._of_git |= {path + each for each in git_checkout.ignored(self._folder / name) or ()}
        if not top or is_excluded is False:
            return False
        if is_folder and self._can_take_back:  # its files are asked one by one
            return False
        self._left_out[top] = None
        return True

    def _find_ignored(self, path: str) -> str:
        """The path, or the folder above it, that git ignores. Empty if there is none."""
        folders = [path[: slash.end()] for slash in re.finditer("/", path)]
        return next((each for each in (*folders, path) if each in self._of_git), "")

    def describe(self) -> str:
        """A sentence on what was left out, although the app might need it. Empty if nothing was."""
        names = list(self._left_out)
        if not names:
            return ""
        more = f" and {len(names) - _NAMED_FILES} more" if len(names) > _NAMED_FILES else ""
        listed = ", ".join(names[:_NAMED_FILES]) + more
        return f"the release leaves out the ignored {listed}: to include one, write !NAME into {self._folder / FILE}"


def _read_patterns(folder: Path, prebuilt: Sequence[str]) -> GitIgnoreSpec:
    lines = [*(f"!{pattern}" for pattern in prebuilt), *_GENERATED, *_PRIVATE, *_RAILS_KEYS]
    for path in (folder / name for name in _FILES):
        if path.exists() or path.is_symlink():
            lines += read_text(path, "a list of files").splitlines()
    # Unlike git, the library lets `tmp/**` match the folder itself, so that `!tmp/keep` would have no effect.
    patterns = [re.sub(r"/\*\* *$", "/**/*", line.lstrip()) for line in lines]
    try:
        return GitIgnoreSpec.from_lines(patterns)
    except ValueError as error:
        raise UsageError(f"{folder / FILE}: {error}", hint="write patterns as in .gitignore") from None
