"""The commits of the git checkout that contains a folder. Without git or a repository there are none."""

from __future__ import annotations

import io
import os
import re
import subprocess
import tempfile
from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress
from itertools import pairwise
from pathlib import Path

from primetime.core.errors import PrimetimeError
from primetime.core.processes.tool_environment import tool_environment

SHOWN_DIGITS = 12
_FILES_PER_CALL = 500
_RECENT_MOVES = 1000  # of HEAD
_COMMITS_OF_IDENTITY = 1000
_OLDEST_FIRST = ("--full-history", "--topo-order", "--reverse")


def head(folder: Path) -> str:
    """The id of the commit that is checked out; empty if there is none."""
    return _output(folder, "rev-parse", "--verify", "--quiet", "HEAD") or ""


def is_dirty(folder: Path) -> bool:
    """Whether the folder has changed or new files."""
    return bool(_output(folder, "status", "--porcelain", "--untracked-files=normal", "--", ".", ":!*.pyc"))


def contains(folder: Path, commit: str) -> bool:
    """Whether a commit is the one that is checked out, or one of its ancestors."""
    return _output(folder, "merge-base", "--is-ancestor", "--", commit, "HEAD") is not None


def list_ancestors(folder: Path, commits: Collection[str]) -> set[str]:
    """Those of many commits for which `contains` is true, in one walk through the history."""
    given = "".join(f"{commit}\n" for commit in commits)
    known = _output(folder, "rev-list", "--ignore-missing", "--no-walk", "--stdin", given=given)
    others = _output(folder, "rev-list", "--ignore-missing", "--stdin", "^HEAD", given=given)
    return set() if known is None or others is None else set(known.split()) - set(others.split())


def earlier_commit(folder: Path, changes: int) -> tuple[str, int]:
    """The commit that lies so many changes of the folder back, and its time. ("", 0) if the history is shorter."""
    line = _output(folder, "rev-list", "--first-parent", "--timestamp", f"--skip={changes}", "-1", "HEAD", "--", ".")
    seconds, _, commit = (line or "0").partition(" ")
    return commit, int(seconds)


def last_commit_until(folder: Path, seconds: int) -> str:
    """The newest commit of HEAD's history up to a time; empty if there is none."""
    return _output(folder, "rev-list", "-1", f"--min-age={seconds}", "HEAD") or ""


def is_same_file(first: Path, second: Path) -> bool:
    """Whether two files have the same path in two clones of one repository."""
    first_path, second_path = (_tracked_path(file) for file in (first, second))
    if not first_path or first_path != second_path:
        return False
    return not _identify_repository(first.parent).isdisjoint(_identify_repository(second.parent))


def _tracked_path(file: Path) -> str | None:
    return _output(file.parent, "--literal-pathspecs", "ls-files", "--full-name", "--", file.name)


def _identify_repository(folder: Path) -> set[str]:
    """Its recent commits. A shallow or a long unused clone may share none with another, so its origin counts too."""
    commits = _output(folder, "rev-list", "--all", f"--max-count={_COMMITS_OF_IDENTITY}") or ""
    origin = _output(folder, "remote", "get-url", "origin") or ""
    return {*commits.split(), *origin.splitlines()}


def subject(folder: Path) -> str:
    """The first line of the message of the commit that is checked out."""
    return _output(folder, "log", "-1", "--format=%s") or ""


def message_lines(folder: Path, since: str) -> set[str]:
    """All lines of the messages of HEAD's history from a time on."""
    return set((_output(folder, "log", "--format=%B", f"--since={since}") or "").splitlines())


def tips_after(folder: Path, commit: str) -> list[str]:
    """The last commits of the known branches that contain a commit."""
    listed = _output(
        folder, "for-each-ref", f"--contains={commit}", "--format=%(objectname)", "refs/heads", "refs/remotes"
    )
    return (listed or "").split()


def describe(folder: Path) -> str:
    """TAG-DISTANCE-gCOMMIT for the nearest tag with a digit; empty if there is none."""
    return _output(folder, "describe", "--tags", "--long", "--abbrev=9", "--match=*[0-9]*") or ""


def is_submodule(path: Path) -> bool:
    """Whether the repository around a folder has a submodule at its path."""
    return (_output(path.parent, "ls-files", "--stage", "--", f":(literal){path.name}") or "").startswith("160000 ")


def list_amended(folder: Path) -> set[str]:
    """The recent commits that `git commit --amend` has replaced in this clone."""
    log = _output(folder, "reflog", "--format=%H %gs", f"--max-count={_RECENT_MOVES}") or ""
    moves = [line.partition(" ") for line in log.splitlines()]
    return {earlier for (_, _, how), (earlier, _, _) in pairwise(moves) if how.startswith("commit (amend)")}


def list_moved_submodules(folder: Path) -> list[str]:
    """The paths of the submodules below a folder that are at another commit than git's index has for them."""
    status = _output(folder, "-c", "core.quotePath=false", "submodule", "status", "--recursive", "--", ".")
    return re.findall(r"(?m)^\+\w+ (.+?)(?: \(\S+\))?$", status or "")


def is_shallow(folder: Path) -> bool:
    return _output(folder, "rev-parse", "--is-shallow-repository") == "true"


def clone_id(folder: Path) -> str:
    """A random text that stays in git's own folder, so that a new clone at the same path has another one."""
    with suppress(OSError):
        if own := _output(folder, "rev-parse", "--absolute-git-dir"):
            if not (file := Path(own, "primetime-clone")).exists():
                file.write_text(os.urandom(8).hex())
            return file.read_text()
    return ""


def ignored(folder: Path) -> set[str] | None:
    """The paths below a folder that git ignores. A folder ends with `/`, and stands for all of its files.

    None if the folder is in no repository, or is itself ignored. PrimetimeError if git cannot read its repository.
    """
    if not any((each / ".git").exists() for each in (folder.resolve(), *folder.resolve().parents)):
        return None
    listed = _output(folder, "ls-files", "-z", "--others", "--ignored", "--exclude-standard", "--directory")
    is_own = (folder / ".git").exists() or _output(folder, "ls-files")
    if not is_own and _output(folder, "check-ignore", "--quiet", ".") is not None:
        return None
    if listed is None:
        raise PrimetimeError(f"git cannot say which files of {folder} it ignores", hint="make `git status` work there")
    return set(filter(None, listed.split("\0")))


def read(folder: Path, blob: str) -> str:
    """The text of a blob, given by its id or as COMMIT:./NAME; empty if there is none."""
    text = _output(folder, "cat-file", "blob", "--", blob)
    return f"{text}\n" if text else ""


def read_many(folder: Path, names: Sequence[str]) -> dict[str, str]:
    """Name → text for many COMMIT:./NAME, with one process. A missing file has the empty text."""
    output = _run(folder, "cat-file", "--batch", given="".join(f"{name}\n" for name in names))
    if not output:
        return {}
    stream = io.BytesIO(output)
    texts = {}
    for name in names:
        size = stream.readline().split()[-1]
        content = stream.read(int(size) + 1)[:-1] if size.isdigit() else b""
        texts[name] = content.decode(errors="replace")
    return texts


def merge_texts(own: str, base: str, other: str) -> str | None:
    """Git's three-way merge, or None for a conflict. It ends like a text from `read`, and needs no repository."""
    texts = {"own": own, "base": base, "other": other}
    with tempfile.TemporaryDirectory(prefix="primetime-merge-") as folder:
        for name, text in texts.items():
            Path(folder, name).write_bytes(text.encode())
        merged = _output(Path(folder), "merge-file", "--stdout", *texts)
    return f"{merged}\n" if merged else merged


def blobs(folder: Path, commit: str) -> list[tuple[str, str]]:
    """(path, blob) for the folder's files in a commit."""
    return _find_blobs(r"\t", _output(folder, "ls-tree", "-rz", "--", commit))


def staged_blobs(folder: Path) -> dict[str, str]:
    """Path → blob for the folder's tracked files. A submodule has its commit instead."""
    return dict(_find_blobs(r" \d\t", _output(folder, "ls-files", "-sz")))


def edited_blobs(folder: Path, untracked: Iterable[str]) -> dict[str, str]:
    """The same for unstaged edits and for these untracked files. The blob of a deletion is empty."""
    paths = [*filter(None, (_output(folder, "ls-files", "-mz") or "").split("\0")), *untracked]
    blobs = {path: "" for path in paths if not (folder / path).exists()}
    blobs |= {path: head(folder / path) for path in paths if (folder / path / ".git").exists()}
    files = [path for path in paths if (folder / path).is_file() and os.access(folder / path, os.R_OK)]
    for start in range(0, len(files), _FILES_PER_CALL):
        part = files[start : start + _FILES_PER_CALL]
        blobs.update(zip(part, (_output(folder, "hash-object", "--", *part) or "").split(), strict=False))
    return {path: blob[:SHOWN_DIGITS] for path, blob in blobs.items()}


def changed_blobs(folder: Path, revisions: Sequence[str]) -> list[tuple[str, str]]:
    """(path, blob) for each change of the folder's files, oldest first. The blob of a deletion is empty."""
    settings = ("-c", "diff.relative=false", "-c", "log.follow=false", "-c", "log.showSignature=false")
    options = ("--raw", "-c", "-z", "--root", "--no-abbrev", "--no-renames", "--format=", *_OLDEST_FIRST)
    prefix = re.escape(_output(folder, "rev-parse", "--show-prefix") or "")
    return _find_blobs(rf" [A-Z]+\x00{prefix}", _output(folder, *settings, "log", *options, *revisions, "--", "."))


def commits_with_parents(folder: Path, revisions: Sequence[str], names: Iterable[str]) -> list[list[str]]:
    """The commits that change these files of the folder, oldest first."""
    lines = _output(folder, "rev-list", "--parents", "--simplify-merges", *_OLDEST_FIRST, *revisions, "--", *names)
    return [line.split() for line in (lines or "").splitlines()]


def _find_blobs(separator: str, output: str | None) -> list[tuple[str, str]]:
    pairs = re.findall(rf" (\w{{40,}}){separator}([^\0]+)\0", output or "")
    return [(path, blob[:SHOWN_DIGITS] if blob.strip("0") else "") for blob, path in pairs]


def _output(folder: Path, *words: str, given: str = "") -> str | None:
    output = _run(folder, *words, given=given)
    return None if output is None else output.decode(errors="replace").replace("\r\n", "\n").rstrip()


def _run(folder: Path, *words: str, given: str) -> bytes | None:
    command = ["git", "--no-optional-locks", "-C", str(folder), "-c", "safe.directory=*", *words]
    try:
        done = subprocess.run(command, env=tool_environment(), capture_output=True, input=given.encode())
    except OSError:
        return None
    return None if done.returncode else done.stdout
