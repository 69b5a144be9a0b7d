"""Chooses the files of a project that instances get: its code, and what the roles of a topology read.

It reads the source, because `plan` needs the answer before any host exists. Every instance can read the bundle, so a
file that may be private gets a warning instead of a place in it. `validate` and a launch try the result.

Besides the folders that every bundle has, the source decides as follows:

- An import, `local.include` or Jinja's `include` adds that file, and what it names in turn.
- A path in `src`, `open`, `read_text`, `glob` or `local.shell` adds that file or folder. With a computed part, as in
  `f"conf/{name}.ini"`, it adds every match, except another topology's version of a file.
- A path anywhere else, also in a setting, adds a file only below files/ or tasks/. Another file of the project, a
  hidden file and a path outside of the project get a warning.
- Literal patterns in `exclude` and `exclude_dir` of `files.sync` keep files out.
- The only condition that is evaluated is `if "ROLE" in host.groups`.
"""

from __future__ import annotations

import ast
import glob
import os
import sys
import warnings
from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import partial
from itertools import product
from pathlib import Path

from primetime.artifacts import jar_pins
from primetime.core import distributions
from primetime.core.errors import UsageError
from primetime.core.paths import PROJECT_FILE, project
from primetime.core.project_folder import project_file, project_modules
from primetime.inventory.records.project_files import other_topologies
from primetime.inventory.records.project_files.listing import Listing, is_inside, is_private
from primetime.inventory.records.project_files.named_paths import NamedPath, PythonFile, in_template, is_code
from primetime.rolespec import role_folders
from primetime.topology import Topology

ALWAYS = (PROJECT_FILE, "audiences", "deploy.py", "group_data", "roles", "templates")
_FOR_HOSTS = ("files", "tasks")  # by pyinfra's convention
_DECLARATIONS = ("__init__.py", "settings.py", "alerts.py")  # every host imports these of every role
_MAX_SOURCE_BYTES = 1_000_000


class ProjectFiles:
    """`listing` has the chosen files. UsageError if one cannot be read. A test host may have `more_roles`.

    `with_excluded` adds the files that the project keeps out of its bundles.
    """

    def __init__(self, topology: Topology, more_roles: Iterable[str] = (), *, with_excluded: bool = False) -> None:
        patterns = [each for each in project_file.bundle_patterns() if not (with_excluded and each.startswith("!"))]
        self.has_computed_path = False  # whether a role reads a file that its source does not name
        self.listing = Listing(project(), [os.path.normpath(each[1:]) for each in patterns if each.startswith("!")])
        self._python = distributions.python(topology.image)
        roles = [*more_roles, *(role for group in topology.instance_groups for role in group.roles)]
        self._words = {role.partition("/")[0] for role in roles}
        if "monitoring" in self._words:
            self._words.update(role_folders.only_alerts())
        own_files = {*topology.file_settings.groups, *topology.file_settings.topology_files}
        self._others = other_topologies.OtherTopologies(topology.name, self._words, own_files)
        self._modules: set[tuple[str, str]] = set()  # (folder, module) that may be imported
        self._withheld: set[str] = set()  # files of other topologies, until this one's code turns out to use them
        self._reached: set[str] = set()
        self._left_out: dict[str, str] = {}  # → the place that names it
        self._problems: list[str] = []
        try:
            self._choose(topology, [each for each in patterns if not each.startswith("!")])
        except OSError as error:
            hint = f'correct its mode, or leave it out with bundle = ["!PATH"] in {PROJECT_FILE}'
            raise UsageError(f"{error.filename} cannot be read for the bundle ({error.strerror})", hint) from None

    def warnings(self) -> Iterator[str]:
        """A sentence for each thing that may keep an instance from configuring itself."""
        yield from self._problems
        for name, place in sorted(self._left_out.items()):
            if name not in {*self._reached, *self.listing.folders} and not self.listing.is_excluded(name):
                add = f'add "{name}" to the list bundle' if is_inside(name) else "move it into the project"
                yield (
                    f"{place} names {name}, which instances do not get: if they need it, {add}; "
                    f'otherwise add "!{name}" to the list bundle in {PROJECT_FILE}'
                )
        for name in sorted(self.listing.without_target - self.listing.folders):
            yield f"instances get the link {name} without its target: if they need that, copy it into the project"

    def list_inputs(self) -> set[str]:
        """The files and links that a converge from the project itself reads, including private ones."""
        private = Listing(project(), ())
        for name in filter(is_inside, self._left_out):
            private.add(name, with_private=True)
        names = {*self.listing.files, *self.listing.links, *private.files}
        reached_code = {name for name in names & self._reached if is_code(name)}
        unused = reached_code - {name for name, _ in self._sources()}
        return names - unused

    def unusual_files(self) -> list[str]:
        """The packed files outside of the folders that every bundle has."""
        return sorted(name for name in self.listing.files if name.partition("/")[0] not in ALWAYS)

    def _choose(self, topology: Topology, declared: list[str]) -> None:
        for name in (*ALWAYS, *project_modules.imported_names(self._is_of_others), *jar_pins.project_files()):
            self._reached.update(self.listing.add(name, skips=self._withhold))
        for pattern in declared:
            if not (names := list(filter(is_inside, _matches(pattern)))):
                self._problems.append(f"{PROJECT_FILE}: {pattern} of bundle matches nothing in the project")
            for name in names:
                self._reached.update(self.listing.add(name))
        for text in _texts(topology.settings):
            self._consider(NamedPath(glob.escape(text), 0, False), f"a setting of {topology.name}", "")
        scanned: set[tuple[str, bool]] = set()
        while waiting := sorted(set(self._sources()) - scanned):
            scanned.update(waiting)
            for name, is_applied in waiting:
                self._scan(name, is_applied)
            for name in filter(self._is_used, self._withheld - self._reached):
                self._reached.update(self.listing.add(name))

    def _is_of_others(self, path: Path) -> bool:
        name = str(path.relative_to(project()))
        return self._others.has_variables(name) or bool(self._others.role_with(name))

    def _withhold(self, path: Path) -> bool:
        """Whether to leave out a file of other topologies. Their roles keep their code, which hosts may import."""
        name = str(path.relative_to(project()))
        if self._is_of_others(path) and not (_role_of(name) and is_code(name)) and path.is_file():
            self._withheld.add(name)
        return name in self._withheld

    def _is_used(self, withheld: str) -> bool:
        if role := self._others.role_with(withheld):
            return role in self._words and not is_private(withheld)
        return ("group_data", Path(withheld).stem) in self._modules

    def _sources(self) -> Iterator[tuple[str, bool]]:
        """The files to scan, and whether hosts apply each, or only import it."""
        for name in self._reached:
            if (role := _role_of(name)) in {"", *self._words}:
                yield name, True
            elif role in self._others.roles and is_code(name):
                is_imported = (role, Path(name).stem) in self._modules or Path(name).name in _DECLARATIONS
                yield from [(name, False)] if is_imported else []

    def _scan(self, name: str, is_applied: bool) -> None:
        with (project() / name).open("rb") as file:
            content = file.read(_MAX_SOURCE_BYTES)
        text = content.decode(errors="replace")
        paths = list(in_template(text))
        if is_code(name) and (tree := self._parse(name, content)):
            self._others.remove_branches(tree)
            if not is_applied:
                other_topologies.remove_uncalled_functions(tree)
            source = PythonFile(name, tree)
            paths += (named for named in source.paths() if is_applied or named.is_read)
            imports = other_topologies.imported_words(tree)
            for words in imports:  # a relative import lacks the folder
                self._modules.update(product(words if "roles" in words else {Path(name).parent.name, *words}, words))
            imported = set[str]().union(*imports)
            if is_applied:  # among these words are the roles that it uses. deploy.py imports those of all topologies
                words = other_topologies.used_words(tree) | (set() if name == "deploy.py" else imported)
                self._words |= words - (self._others.roles - imported)
            for module in set(source.modules()) - {"primetime", "pyinfra", *ALWAYS, *sys.stdlib_module_names}:
                for top in (module, f"{module}.py") if module.isidentifier() else ():
                    if top.endswith(".py") or any((project() / top).glob("**/*.py")):
                        self._reached.update(self.listing.add(top))
        for named in paths:
            self._consider(named, f"{name}:{named.line}", _role_of(name))

    def _parse(self, name: str, content: bytes) -> ast.Module | None:
        with suppress(SyntaxError, ValueError), warnings.catch_warnings(action="ignore"):  # reported when it runs
            tree = ast.parse(content)
            try:
                ast.parse(content, feature_version=(3, int(self._python.partition(".")[2])))
            except SyntaxError as error:
                self._problems.append(f"{name}:{error.lineno}: instances have Python {self._python}: {error.msg}")
            return tree
        return None

    def _consider(self, named: NamedPath, place: str, role: str) -> None:
        pattern = os.path.normpath(named.pattern)
        self.has_computed_path |= named.is_read and pattern.startswith("*")
        if is_guess := named.is_read and pattern.startswith("*/"):  # the computed folder may be the project's
            pattern, named = pattern[2:], named._replace(is_read=False)
        if pattern.startswith("*") or not pattern.isprintable() or not (named.is_read or is_inside(pattern)):
            return
        own = _matches(f"roles/{role}/{pattern}") if role and named.is_read and pattern[0] != "/" else []
        hides = any((project() / name).is_dir() for name in own)  # a file does not: `open` starts at the project
        if named.is_read and pattern.endswith(".py") and _role_of(pattern):  # local.include of a role
            self._words.update(map(_role_of, _matches(pattern)))
        matches = own + ([] if hides else _matches(pattern))
        for name in matches:
            top, skips = name.partition("/")[0], partial(named.skips, project() / name)
            is_in_role = top == "roles" and named.is_read
            is_of_others = self._others.has_variables(name) or self._others.is_counterpart(name, matches)
            if "*" in pattern and is_of_others and (named.is_read or top in _FOR_HOSTS):
                self._left_out.setdefault(name, place)
            elif "*" not in pattern and name in self._withheld:
                self._reached.update(self.listing.add(name))
            elif is_inside(name) and (is_in_role or ("/." not in f"/{name}" and named.is_read)):
                self._reached.update(self.listing.add(name, with_private=is_in_role, skips=skips))
                for private in self.listing.private:
                    if private.startswith(f"{name}/") and not skips(project() / private):
                        self._left_out.setdefault(private, place)
            elif top in _FOR_HOSTS and name != top:
                self._reached.update(self.listing.add(name, with_private=True, skips=skips))
            elif named.is_read or is_guess or ("*" not in pattern and ("/" in name or (project() / name).is_file())):
                self._left_out.setdefault(name if is_inside(name) else pattern, place)


def _matches(pattern: str) -> list[str]:
    names = glob.glob(os.path.expanduser(pattern), root_dir=project(), recursive="/**/" in pattern)  # noqa: PTH111, PTH207
    return sorted(map(os.path.normpath, names))


def _role_of(name: str) -> str:
    parts = name.split("/")
    return parts[1] if parts[0] == "roles" and parts[2:] else ""


def _texts(value: object) -> Iterator[str]:
    if isinstance(value, str):
        yield value
    elif isinstance(value, dict | list | tuple):
        for item in value.values() if isinstance(value, dict) else value:
            yield from _texts(item)
