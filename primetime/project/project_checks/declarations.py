"""Reads a project's roles, deploy.py, settings and topologies as the other commands do, and collects the errors."""

import ast
import importlib
import re
import sys
import traceback
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime
from itertools import takewhile
from pathlib import Path

from primetime.artifacts import jar_pins
from primetime.converge.project_code.mistakes import import_hint
from primetime.core import distributions
from primetime.core.errors import PrimetimeError, Problem, UsageError
from primetime.core.files import source_files
from primetime.core.messages.suggestions import suggestion
from primetime.core.parsing import inputs
from primetime.core.paths import PACKAGE, PROJECT_FILE, REPO, project, role_files
from primetime.core.project_folder import project_file, project_modules
from primetime.inventory import standing_notes
from primetime.project.project_checks import aws_names, operation_calls, own_alerts, own_secrets, role_checks
from primetime.project.role_matrix import hosts
from primetime.rolespec import alerts, group_files, project_packages, project_variables, role_folders, unread_settings
from primetime.rolespec.built_in import BUILT_IN
from primetime.rolespec.dependencies import daemons, needs_no_line, role
from primetime.rolespec.group_data import group_data
from primetime.rolespec.settings import from_data, problems, settings_classes
from primetime.topology import Topology, idle_settings, load, logs, own_names, path_of, setting_limits
from primetime.topology.parsing import inheritance, yaml_source
from primetime.topology.shows import needed_hosts
from primetime.verify import check_files, collect, drift

_CONTEXT = re.compile(r"\b(host|inventory|state|config)\.")  # of pyinfra


@dataclass
class Findings:
    """`providers` has the provider of each valid topology, by the name of its file."""

    problems: list[str] = field(default_factory=list)
    providers: dict[str, str] = field(default_factory=dict)
    roles: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)  # the standing ones of the topologies
    has_settings: bool = False  # whether the settings of all roles could be loaded
    channels: set[str] = field(default_factory=set)  # `monitoring_own_channels` of all valid topologies

    @contextmanager
    def collecting(self, file: Path) -> Iterator[None]:
        """Record an error of the block, with the project's last line in its traceback, or else with `file`."""
        try:
            yield
        except PrimetimeError as error:
            is_placed = str(error).startswith((str(project()), "roles/"))
            self.problems += str(error).splitlines() if is_placed else [f"{file}: {error}"]
        except SyntaxError as error:
            self.problems.append(f"{error.filename}:{error.lineno}: syntax error: {error.msg}")
        except Exception as error:  # the project's code may raise anything
            frames = traceback.extract_tb(error.__traceback__)
            own = [frame for frame in frames if Path(frame.filename).is_relative_to(project())]
            own = [frame for frame in own if not frame.filename.startswith((str(PACKAGE), sys.prefix + "/lib"))]
            place = f"{own[-1].filename}:{own[-1].lineno}" if own else str(file)
            self.problems.append(str(Problem(f"{place}: {type(error).__name__}: {error}", import_hint(error))))


def read(named: str | None = None) -> Findings:
    """Everything depends on the roles' settings and group_data, so an error in them ends the check.

    `named` is the name or path of a topology that is read even if it is not the project's.
    """
    for file in filter(Path.is_file, (project() / "deploy.py", project() / "config.py")):
        inputs.require_size(file.stat().st_size, str(file), "a Python file")
    findings = Findings()
    with findings.collecting(project() / PROJECT_FILE):
        default = project_file.read().get("topology")
        settings_classes()
        dict(group_data())  # also runs the files of all topologies
    with findings.collecting(project() / project_packages.FILE):
        project_packages.activate()
    with findings.collecting(jar_pins.in_use() / jar_pins.LOCK):
        jar_pins.version(jar_pins.in_use())
    if findings.problems:
        return findings
    findings.has_settings = True
    if default and not (path_of(default).is_file() or (project() / default).is_file()):
        findings.problems.append(str(Problem(f"{PROJECT_FILE}: no topology {default}", _instead(default, own_names()))))
    _roles(findings)
    findings.problems += role_checks.problems()
    findings.problems += operation_calls.problems()
    _deploy(findings)
    _topologies(findings, named)
    _group_data(findings)
    if not findings.problems:  # otherwise alerts or channels may be unknown
        findings.warnings += own_alerts.warnings(findings.channels)
    return findings


def warnings() -> Iterator[str]:
    """A sentence for each variable and package that both the project and primetime have, and for old jars."""
    for file in source_files(project() / "group_data", "*.py"):
        yield from (f"{file}: {text}" for text in project_variables.collisions(group_data()[file.stem]))
        yield from map(str, idle_settings.in_file(file))
    yield from map(str, unread_settings.outside_of_classes())
    yield from project_packages.conflicts()
    yield from jar_pins.warnings()


def _roles(findings: Findings) -> None:
    findings.roles = [name for name, file in role_files("settings.py").items() if file.parents[2] == project()]
    findings.roles = sorted([*findings.roles, *role_folders.without_settings()])
    for file in source_files(project(), "roles/*/*.py"):
        with findings.collecting(file):
            _import(file)
    for name in filter(daemons, hosts.own_roles()):
        with findings.collecting(project() / "roles" / name / "settings.py"):
            findings.problems += map(
                str, problems(hosts.host_of(name).settings, f"roles/{name}/settings.py: validate_settings")
            )
    for name, file in role_files("alerts.py").items():
        with findings.collecting(file):
            alerts.rules(importlib.import_module(f"roles.{name}.alerts").ALERTS)


def _import(file: Path) -> None:
    """A script needs a host, so only its imports are tried."""
    name = file.parent.name
    if project() != REPO and file.name == "deploy.py" and (REPO / "roles" / name).is_dir():
        raise UsageError(f"{file.parent}: there is a built-in role {name}", hint="choose another name")
    is_declaration = file.stem in ("__init__", "settings", "alerts")
    is_for_pytest = file.stem in ("verify", "conftest") or file.match("test_*.py") or file.match("*_test.py")
    if check_files.is_built_in(file):
        collect.plain_checks(importlib.import_module(f"roles.{name}.verify"))
    elif is_for_pytest or (project() != REPO and name in BUILT_IN):  # pytest imports these
        ast.parse(file.read_bytes(), str(file))
    elif name in BUILT_IN or is_declaration:
        importlib.import_module(f"roles.{name}.{file.stem}".removesuffix(".__init__"))
    elif _is_for_hosts(file):
        return
    elif not role_folders.is_script(file):
        with _without_a_host():
            importlib.import_module(f"roles.{name}.{file.stem}")
    else:
        _run_imports(ast.parse(file.read_bytes()), file, f"roles.{name}")


def _is_for_hosts(file: Path) -> bool:
    """Whether the role uploads this program, whose imports then need not exist on this machine."""
    uploaded = re.compile(rf"""(src=|(put|script)\(\s*)f?["']([^"']*/)?{re.escape(file.name)}["']""")
    return any(uploaded.search(other.read_text(errors="replace")) for other in source_files(file.parent, "*.py"))


def _run_imports(module: ast.Module, file: Path, package: str = "") -> None:
    """Those after a change of sys.path cannot be judged."""
    for node in takewhile(lambda node: "sys.path" not in ast.unparse(node), module.body):
        if isinstance(node, ast.Import | ast.ImportFrom):
            with _without_a_host():
                exec(compile(ast.Module([node], []), str(file), "exec"), {"__package__": package})


def _run_imports_of_roles(module: ast.Module, file: Path) -> None:
    """primetime's deploy.py imports each role in its `if`, which a converge reaches only with such a host."""
    for node in module.body:
        if isinstance(node, ast.If) and ast.unparse(node.test).endswith(" in host.groups"):
            _run_imports(ast.Module(node.body, []), file)


@contextmanager
def _without_a_host() -> Iterator[None]:
    """Accept a module that uses pyinfra's host or operations at its top level: in a converge, it has them."""
    try:
        yield
    except Exception as error:
        last = traceback.extract_tb(error.__traceback__)[-1]
        is_in_pyinfra = last.filename.endswith(("pyinfra/context.py", "pyinfra/api/operation.py"))
        uses_context = isinstance(error, AttributeError | TypeError) and _CONTEXT.search(last.line or "")
        if not (is_in_pyinfra or uses_context):
            raise


def _deploy(findings: Findings) -> None:
    """Its imports work, it names only groups that exist, and each role of the project is applied."""
    with findings.collecting(config := project() / "config.py"):
        if config.name in project_modules.imported_names():
            _run_imports(ast.parse(config.read_bytes(), str(config)), config)
    file = project() / "deploy.py"
    with findings.collecting(file):
        module = ast.parse(file.read_bytes() if file.exists() else "", str(file))
        if project() == REPO or role_folders.has_own_deploy():  # the file from `init` would only load pyinfra
            _run_imports(module, file)
        if project() == REPO:
            _run_imports_of_roles(module, file)
        known = {*settings_classes(), *map(role, settings_classes()), "all"}
        for node in ast.walk(module):
            match node:
                case ast.Compare(ast.Constant(str(group)), [ast.In()], [ast.Attribute(attr="groups")]):
                    if group not in known:
                        hint = _instead(group, sorted(known))
                        findings.problems.append(str(Problem(f"{file}:{node.lineno}: no role {group}", hint)))
        texts = {role(str(node.value)) for node in ast.walk(module) if isinstance(node, ast.Constant)}
        for name in filter(daemons, hosts.own_roles()):
            if needs_no_line(name):
                if name not in role_folders.named_in_deploy() and not role_folders.is_library(name):
                    with findings.collecting(role_folders.deploy_file(name)):
                        role_folders.entry_point(name)
            elif name not in texts:
                hint = f'add if "{name}" in host.groups: {name}()'
                findings.problems.append(str(Problem(f"{file}: the role {name} is never applied", hint)))


def _topology_files(folder: Path) -> list[Path]:
    files = source_files(folder, "inventories/*")
    return [file for file in files if file.suffix in (".yml", ".yaml") and not file.stem.endswith(".exceptions")]


def _topologies(findings: Findings, named: str | None) -> None:
    files = _topology_files(project())
    if named and path_of(named).absolute() not in files:
        with findings.collecting(Path(named)):
            files.append(Path(load(named).file))
    for file in files:
        with findings.collecting(file):
            topology = load(str(file))
            findings.problems += [f"{file}: {problem}" for problem in setting_limits.problems(topology)]
            drift.read(drift.exceptions_file(topology.file))
            if changed := topology.settings.get("monitoring_alerts"):
                alerts.of((), changed)
            warnings = (note.partition("warning: ")[2] for note in topology.file_settings.notes)
            findings.warnings += [text for text in warnings if text and text not in findings.warnings]
            idle = map(str, idle_settings.in_topology(topology))
            findings.warnings += [text for text in idle if text not in findings.warnings]
            for node in topology.in_group("monitoring"):
                findings.channels.update(topology.settings_on(node).get("monitoring_own_channels", ()))
            unsent = {
                name for node in topology.nodes for name in logs.files_of(node.groups, topology.settings_on(node))
            }
            if unsent and not topology.in_group("logs_store"):
                findings.warnings.append(
                    f"{file}: no host stores the log files of {', '.join(sorted(unsent))}: {logs.ADD_STORE}"
                )
            findings.warnings += [f"{file}: {problem}" for problem in _jenkins_warnings(topology)]
            findings.warnings += own_secrets.warnings(topology)
            _aws_names(findings, topology)
            findings.notes += own_secrets.notes(topology)
            for lone in topology.lone_roles:
                (findings.problems if lone.strands_events else findings.warnings).append(str(lone.problem))
            shortages = needed_hosts.find_shortages(topology, datetime.now(UTC))
            findings.problems += [f"{file}: {problem}" for problem in shortages]
            is_example = project() == REPO and not (named and path_of(named).absolute() == file)
            findings.notes += () if is_example else _notes(topology)
            findings.providers[file.stem] = topology.provider
            topology.require_no_conflicts()


def _aws_names(findings: Findings, topology: Topology) -> None:
    if "region" not in topology.text:
        return
    source = inheritance.source(yaml_source.read(Path(topology.file)), topology.file)
    for problem, may_be_new in aws_names.find_unknown(source):
        found = findings.warnings if may_be_new else findings.problems
        if str(problem) not in found:  # several files may inherit it
            found.append(str(problem))


def _notes(topology: Topology) -> Iterator[str]:
    for note in standing_notes.list_notes(topology):
        text = note.removeprefix("warning: ")
        yield text if text.startswith(f"{topology.name} ") else f"{topology.name}: {text}"


def _jenkins_warnings(topology: Topology) -> Iterator[Problem]:
    for node in topology.in_group("jenkins"):
        settings = from_data(settings_classes()["jenkins"], topology.settings_on(node))
        release = distributions.release(topology.image)
        yield from importlib.import_module("roles.jenkins.requirements").warnings(settings, release)


def _group_data(findings: Findings) -> None:
    """Other commands only warn of a file with a misspelt name, since it may be for a topology in another folder."""
    known = group_files.role_names() | unread_settings.names_in_topologies()
    findings.warnings += map(str, unread_settings.in_other_files(known))
    for file in unread_settings.unknown_files():
        may_be_for_example = file.stem in group_files.names_in_examples()  # -t can name one
        found = findings.warnings if may_be_for_example else findings.problems
        found.append(str(unread_settings.problem_of_unknown(file)))


def _instead(word: str, known: list[str]) -> str:
    return suggestion(word, known) or f"choose from {', '.join(known)}"
