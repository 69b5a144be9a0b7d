"""Refuses a deploy from a checkout that has never had the app's deployed source."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path

from primetime.core import error_text, notices
from primetime.core.errors import Problem
from primetime.core.guards import objections
from primetime.inventory.records import applied_origins, guard_record
from primetime.inventory.records.app_release import History
from primetime.inventory.records.checkout import Origin, WorkTree, pack_origins
from primetime.inventory.records.contents import FILE
from primetime.workflows.guards import rules
from primetime.workflows.guards.change import Change
from primetime.workflows.guards.situation import Lag

_NAMED_FILES = 5
_OWN = "app "  # before the name of a file that is not in the project's repository


@dataclass(frozen=True)
class _Repository:
    """The app's present files in one repository, and the origins of those that were deployed from it."""

    tree: WorkTree
    names: Collection[str]
    deployed: Mapping[str, Origin]

    def list_lacking(self) -> dict[str, Origin]:
        self.tree.look_up(self.deployed.values())
        return {name: origin for name, origin in sorted(self.deployed.items()) if not self.tree.has_had(name, origin)}

    def list_origins(self) -> dict[str, Origin]:
        if not self.tree.values:  # nothing says where its files are from
            return dict(self.deployed)
        return {name: self.tree.origin(name, self.deployed.get(name)) for name in sorted({*self.names, *self.deployed})}


@contextmanager
def guarding_source(change: Change, source: Path) -> Iterator[None]:
    """Apply the rule about checkouts to the app's files before the block, and record their origins after it."""
    if change.seen.read_error:  # the guard has warned
        yield
        return
    earlier = applied_origins.read_app_source(change.topology, change.record)
    project, own = _read_repositories(change.review.checkout, source.resolve(), earlier)
    for repository in (project, own):
        if lacking := repository.list_lacking():
            objections.enforce(list(rules.behind(replace(change.seen, lag=_lag_of(repository.tree, lacking)))))
    origins = project.list_origins() | {_OWN + name: origin for name, origin in own.list_origins().items()}
    yield
    if not origins:  # the source is in no repository
        return
    try:
        guard_record.update(change.topology, change.review.tightened, app_source=pack_origins(origins))
    except Exception as error:  # also libcloud's
        notices.send(f"warning: the app's source was not recorded: {error_text.describe(error)}")


def require_no_replaced_release(change: Change, history: History, version: str) -> None:
    """A built release has no checkout, but one that later deploys have replaced is behind too."""
    is_replaced = version in {each.version for each in history.before} and version not in history.withdrawn
    if is_replaced and history.current and history.current.version != version:
        problem = f"release {version} was replaced by {history.current.version}, so the deploy would undo later changes"
        lacking = Problem(problem, f"to go back, run {change.topology.command('app', 'rollback', version)}")
        objections.enforce(list(rules.behind(replace(change.seen, lag=Lag(lacking=lacking, is_behind=True)))))


def _read_repositories(
    checkout: WorkTree, source: Path, earlier: Mapping[str, Origin]
) -> tuple[_Repository, _Repository]:
    """The project's repository and the app's own. Both have deployed files after the app has moved between them."""
    files = (name for name in checkout.values if name.startswith(FILE))
    names = {name for name in files if (checkout.folder / name.removeprefix(FILE)).is_relative_to(source)}
    of_project = {name: origin for name, origin in earlier.items() if not name.startswith(_OWN)}
    of_own = {name.removeprefix(_OWN): origin for name, origin in earlier.items() if name.startswith(_OWN)}
    tree = WorkTree.of_files(source) if of_own or not names else WorkTree(source, head="")
    if tree.head and not tree.values and source.parent != checkout.folder:  # a build's output, which git ignores
        tree = WorkTree.of_files(source.parent)
    return _Repository(checkout, names, of_project), _Repository(tree, () if names else tree.values, of_own)


def _lag_of(tree: WorkTree, lacking: dict[str, Origin]) -> Lag:
    paths = [name.removeprefix(FILE) for name in lacking]
    named = ", ".join(paths[:_NAMED_FILES]) + (", ..." if paths[_NAMED_FILES:] else "")
    people = " and ".join(sorted({origin.by for origin in lacking.values()}))
    subject = f"the checkout {tree.folder} lacks" if tree.values else f"{tree.folder} is not in git, so it may lack"
    problem = f"{subject} a change that {people} deployed, so the deploy would undo it in {named}"
    certain = {name: origin for name, origin in lacking.items() if not tree.may_have_had(name, origin)}
    return Lag(
        lacking=Problem(problem, _advise(tree, lacking)),
        is_behind=any(not origin.is_edit or tree.lacks_value_before(name, origin) for name, origin in certain.items()),
        undoes_foreign_edit=certain != lacking or not all(map(tree.is_own, lacking.values())),
    )


def _advise(tree: WorkTree, lacking: Mapping[str, Origin]) -> str:
    if any(tree.has_old_submodule(name, origin) for name, origin in lacking.items()):
        return "run git submodule update --init --recursive"
    if not tree.values:
        return "use a clone of its repository"
    return "run git fetch --unshallow" if tree.is_shallow else "run git pull"
