"""Compares a folder with an earlier state in its git repository. What cannot be compared is an error."""

import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path

from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.paths import PROJECT_FILE
from primetime.core.processes.tool_environment import tool_environment

USUAL_MAIN_BRANCHES = ("main", "master")


@dataclass(frozen=True)
class Base:
    """A commit of the repository that contains `folder`. Paths are relative to that folder."""

    folder: Path
    commit: str

    def changed_files(self) -> list[str]:
        """Paths that differ from the commit, including uncommitted and new files."""
        changed = self._output("diff", "--name-only", "--no-renames", "--relative", "-z", self.commit, "--")
        new = self._output("ls-files", "--others", "--exclude-standard", "-z")
        return sorted({name for name in f"{changed}{new}".split("\0") if name and "__pycache__" not in name})

    def texts(self, name: str) -> tuple[str, str]:
        """A file's text in the commit and now; empty where it does not exist."""
        existed = self._output("ls-tree", self.commit, "--", name)
        file = self.folder / name
        return (
            self._output("show", f"{self.commit}:./{name}") if existed else "",
            file.read_text(errors="replace") if file.is_file() else "",
        )

    def whole(self) -> Base:
        """The same commit, for the top folder of the repository."""
        return Base(Path(self._output("rev-parse", "--show-toplevel").removesuffix("\n")), self.commit)

    def write_files(self, into: Path) -> None:
        """Write all files of the commit to a new folder, without submodules. The repository is not changed."""
        into.mkdir(parents=True)
        index, top = into.with_name(f"{into.name}.index"), self.whole()
        top._output("read-tree", self.commit, GIT_INDEX_FILE=str(index))
        top._output("checkout-index", "--all", f"--prefix={into}/", GIT_INDEX_FILE=str(index))
        index.unlink()

    def _output(self, *words: str, **variables: str) -> str:
        done = _git(self.folder, *words, **variables)
        if done.returncode:
            raise PrimetimeError(f"git {words[0]} failed in {self.folder}: {done.stderr.strip()}")
        return done.stdout


def merge_base(folder: Path, revision: str, option: str, tracked: str) -> Base:
    """The last commit that HEAD shares with `revision`. `tracked` is a file that the repository must not ignore."""
    if not shutil.which("git"):
        raise PrimetimeError(f"{option} needs git", hint="run apt-get install git")
    if _git(folder, "check-ignore", "--quiet", tracked).returncode != 1:  # 0: ignored, 128: no repository
        raise PrimetimeError(f"{option} needs a git clone, which {folder} is not", hint="remove the option")
    if _git(folder, "rev-parse", "--verify", "--quiet", "--end-of-options", f"{revision}^{{commit}}").returncode:
        raise UsageError(f"{option} {revision}: unknown git revision", hint="run git fetch, or use another one")
    done = _git(folder, "merge-base", "HEAD", revision)
    if done.returncode:
        raise PrimetimeError(
            f"{option} {revision}: it shares no commit with HEAD in this clone",
            hint="fetch the whole history with git fetch --unshallow",
        )
    return Base(folder, done.stdout.strip())


def folder_in_repository(folder: Path) -> str:
    """The path from the top of the repository, with a slash. Empty at the top, and where git tracks nothing."""
    if not shutil.which("git") or _git(folder, "check-ignore", "--quiet", PROJECT_FILE).returncode != 1:
        return ""
    return _git(folder, "rev-parse", "--show-prefix").stdout.removesuffix("\n")


def projects_below(folder: Path) -> list[Path]:
    """The folders of the projects that git tracks in this folder of a repository."""
    listed = _git(folder, "ls-files", "-z", "--", f":(glob)**/{PROJECT_FILE}").stdout
    return [(folder / name).parent for name in listed.split("\0") if name]


def main_branch(folder: Path) -> str:
    """The origin's default branch, a usual name that exists, or the current branch. Before `git init`, its setting."""
    if not shutil.which("git"):
        return ""
    if default := _git(folder, "symbolic-ref", "-q", "refs/remotes/origin/HEAD").stdout.strip():
        return default.removeprefix("refs/remotes/origin/")
    configured = _git(folder, "config", "init.defaultBranch").stdout.strip()
    for name in filter(None, (*USUAL_MAIN_BRANCHES, configured, "trunk")):
        if _git(folder, "show-ref", f"refs/heads/{name}", f"refs/remotes/origin/{name}").stdout:
            return name
    return _git(folder, "branch", "--show-current").stdout.strip() or configured


def _git(folder: Path, *words: str, **variables: str) -> subprocess.CompletedProcess[str]:
    command = ["git", "-C", str(folder), "-c", "safe.directory=*", *words]
    return subprocess.run(
        command,
        capture_output=True,
        text=True,
        errors="replace",
        stdin=subprocess.DEVNULL,
        env=tool_environment(**variables),
    )
