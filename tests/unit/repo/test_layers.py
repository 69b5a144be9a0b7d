"""The source's packages are layers: each imports only from those below it, and none imports a role."""

import ast
import graphlib
import re
import subprocess
import sys
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from pkgutil import resolve_name
from typing import get_args

import pytest

import primetime
from primetime.core.paths import REPO
from primetime.topology import providers
from primetime.workflows.commands import COMMANDS

pytestmark = pytest.mark.merge

# From the bottom up; primetime/__init__.py says what each is for.
ORDER = (
    *("core", "rolespec", "artifacts", "drivers", "data.storage", "agents", "data", "certificates", "topology"),
    *("health", "inventory", "logs", "jobs", "converge", "verify", "maintenance", "providers"),
    *("shows.rehearsal", "shows.ledger", "shows", "workflows", "shows.polls.actions", "shows.stage", "shows.drills"),
    *("project", "cli"),
)

# The areas of CONTRIBUTING.md.
AREAS = {
    "provisioning": {
        *("core", "rolespec", "artifacts", "drivers", "certificates", "topology"),
        *("health", "inventory", "logs", "jobs", "converge", "verify", "maintenance", "providers"),
    },
    "data": {"data", "agents"},
    "second screen": {"shows"},
    "commands": {"workflows", "cli", "project"},
}


def layer_of(name: str) -> str:
    """The layer of a dotted name below `primetime`, or an empty string."""
    return max((layer for layer in ORDER if f"{name}.".startswith(f"{layer}.")), key=len, default="")


def layer_of_file(path: Path) -> str:
    return layer_of(".".join(path.relative_to(REPO / "primetime").with_suffix("").parts))


@cache
def imports(path: Path) -> list[tuple[int, str]]:
    """(line, module) of everything a file imports, also late and for types only."""
    found, nodes = [], ast.parse(path.read_text()).body
    for node in nodes:  # only statements, since no expression contains an import
        if isinstance(node, ast.Import):
            found += ((node.lineno, alias.name) for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and node.module:
            found += ((node.lineno, f"{node.module}.{alias.name}") for alias in node.names)
        nodes += (child for child in ast.iter_child_nodes(node) if not isinstance(child, ast.expr))
    return found


def test_each_package_imports_only_from_those_below_it() -> None:
    upward = []
    for path in sorted((REPO / "primetime").glob("*/**/*.py")):
        package = layer_of_file(path)
        for line, module in imports(path):
            top, _, rest = module.partition(".")
            other = layer_of(rest)
            if top == "roles" or (top == "primetime" and other in ORDER[ORDER.index(package) + 1 :]):
                upward.append(f"{path.relative_to(REPO)}:{line} imports {module}")
    assert upward == []


def test_every_package_is_in_the_order_and_described() -> None:
    packages = {path.parent.name for path in (REPO / "primetime").glob("*/__init__.py")}
    assert packages == {layer.partition(".")[0] for layer in ORDER}
    described = re.findall(r"(?m)^    (\S+)/ ", primetime.__doc__)
    assert [folder.replace("/", ".") for folder in described] == [*reversed(ORDER)]


def imports_of_packages() -> Iterator[tuple[str, str, str]]:
    """(package, imported name below `primetime`, file and line) of each import between primetime's modules."""
    for path in sorted((REPO / "primetime").glob("*/**/*.py")):
        package = layer_of_file(path)
        for line, module in imports(path):
            if module.startswith("primetime."):
                yield package, module.removeprefix("primetime."), f"{path.relative_to(REPO)}:{line} imports {module}"


def test_contributing_gives_each_package_its_area() -> None:
    text = (REPO / "CONTRIBUTING.md").read_text()
    assert set().union(*AREAS.values()) == {layer.partition(".")[0] for layer in ORDER}
    for area, packages in AREAS.items():
        [row] = re.findall(rf"(?m)^\| {area} \|.*", text)
        assert set(re.findall(r"`(\w+)/`", row)) == packages


def provisioning_that_imports(area: str) -> set[str]:
    """The files of provisioning that import a package of another area."""
    files = set()
    for package, name, where in imports_of_packages():
        if package in AREAS["provisioning"] and name.partition(".")[0] in AREAS[area]:
            files.add(where.removeprefix("primetime/").partition(":")[0])
    return files


def test_provisioning_imports_nothing_of_the_second_screen() -> None:
    assert provisioning_that_imports("second screen") == set()


def test_only_these_modules_of_provisioning_import_the_data_area() -> None:
    assert provisioning_that_imports("data") == {
        "converge/removal/drains.py",
        "inventory/backup_keys.py",
        "inventory/backup_places.py",
        "inventory/clients/hbase.py",
        "inventory/clients/redis.py",
        "jobs/arguments.py",
        "logs/archive_job.py",
        "providers/ec2/scaling/orphaned_spools.py",
        "providers/ec2/policies/iam_policy.py",
        "providers/local/orphaned_spools.py",
        "topology/__init__.py",
        "topology/audiences.py",
        "topology/backups.py",
    }


def test_only_commands_for_ec2_alone_import_its_provider() -> None:
    """All others go through the table of providers. workflows/ec2/ has the work of these commands and options."""
    allowed = ("providers/ec2/", "workflows/ec2/", "project/aws_trial/")
    importers = {
        where.partition(":")[0] for _, name, where in imports_of_packages() if name.startswith("providers.ec2")
    }
    others = {file for file in importers if not file.removeprefix("primetime/").startswith(allowed)}
    assert others == {f"primetime/cli/{name}.py" for name in ("roll_members", "scale", "spool", "test_aws")}


def test_each_part_in_the_table_of_providers_exists() -> None:
    names = {getattr(row, part) for row in providers.TABLE.values() for part in get_args(providers.Part)}
    assert all(callable(resolve_name(f"primetime.{name}")) for name in names)


def test_no_module_imports_botocore_before_a_driver_needs_it() -> None:
    modules = [f"primetime.cli.{path.stem}" for path in (REPO / "primetime" / "cli").glob("[a-z]*.py")]
    program = f"import sys, primetime.api, {', '.join(modules)}; sys.exit('botocore' in sys.modules)"
    subprocess.run([sys.executable, "-c", program], cwd=REPO, check=True)


def test_no_package_imports_the_programs_of_hosts() -> None:
    importers = [(package, where) for package, name, where in imports_of_packages() if name.startswith("agents.")]
    assert [where for package, where in importers if package != "agents"] == []


@pytest.mark.parametrize("package", ["agents", "data.storage"])
def test_code_for_hosts_imports_only_storage_aws_drivers_and_core(package: str) -> None:
    allowed = (f"{package}.", "data.storage.", "drivers.aws.", "core.")
    imported = [(name, where) for importer, name, where in imports_of_packages() if importer == package]
    assert imported and [where for name, where in imported if not name.startswith(allowed)] == []


def test_no_test_imports_from_a_test_module() -> None:
    """Shared helpers belong in tests/support/."""
    files = sorted((REPO / "tests").rglob("*.py"))
    imported = [(path, line, name) for path in files for line, name in imports(path)]
    names = [(path, line, name) for path, line, name in imported if name.startswith("tests.")]
    assert names and [f"{path}:{line}" for path, line, name in names if ".test_" in name] == []


def test_no_modules_import_each_other_in_a_cycle() -> None:
    """Late imports and imports for types count too."""
    files = [path for top in ("primetime", "roles") for path in (REPO / top).rglob("*.py")]
    modules = {".".join(path.relative_to(REPO).with_suffix("").parts).removesuffix(".__init__"): path for path in files}
    graph = {}
    for module, path in modules.items():
        imported = {name if name in modules else name.rpartition(".")[0] for _, name in imports(path)}
        graph[module] = imported - {module}
    assert "primetime.core.errors" in graph["primetime.cli"]
    graphlib.TopologicalSorter(graph).prepare()  # raises CycleError, with the modules of the cycle


def test_no_command_imports_another() -> None:
    """A module like show_delete.py is a part of its command. The other modules of cli/ are shared, and import none."""
    crossing = []
    for path in (REPO / "primetime" / "cli").glob("[a-z]*.py"):
        for line, module in imports(path):
            command = re.match(r"primetime\.cli\.([a-z]+)", module)
            if command and command[1] in COMMANDS.keys() - {path.stem.partition("_")[0]}:
                crossing.append(f"{path.name}:{line} imports {module}")
    assert crossing == []


def test_workflows_neither_parse_options_nor_know_the_terminal() -> None:
    paths = (REPO / "primetime" / "workflows").rglob("*.py")
    forbidden = ("argparse", "primetime.core.terminal.console.Console")
    imported = [(f"{path}:{line}", name) for path in paths for line, name in imports(path)]
    assert [place for place, name in imported if name.startswith(forbidden)] == []


def files_with(pattern: str) -> set[str]:
    source = REPO / "primetime"
    return {str(path.relative_to(source)) for path in source.rglob("*.py") if re.search(pattern, path.read_text())}


def test_only_the_guard_takes_a_cluster_s_lock() -> None:
    assert files_with(r"(?<!self)\.(rehearsal_)?lock\(") == {"workflows/guards/changing.py"}
    providers = {"providers/ec2/provider.py", "providers/local/provider.py", "providers/driver_provider.py"}
    scratch = "providers/vagrant/lxc_boxes.py"  # locks the temporary hosts from which it makes boxes
    assert files_with(r"\.ex_lock\(|(?<!file_)lock\.(locked|lock_servers)\(") == {
        *providers,
        scratch,
        "drivers/ssh/driver.py",
    }


def test_the_name_of_an_operation_is_split_only_where_it_enters() -> None:
    """All other code gets its deploy as a field."""
    cutting = r"""(partition|split|startswith)\((SEPARATOR\)|f?["'][^"']* \| ?["'])"""
    assert files_with(cutting) == {"converge/engine/report.py"}
    readers = {"converge/operation_names.py"}
    assert files_with(r"(?<!def )\bsplit_name\(") == readers


def test_fewer_than_50_lines_ask_for_the_provider() -> None:
    """Work that differs belongs behind Provider, Locator or ClusterState. Vagrant's providers are another matter."""
    asks = r"\.can\(Ability|(?<!for )\bprovider (==|!=|in) |(if|and|or|not) [\w.]*topology\.(servers|region)\b"
    paths = [path for top in ("primetime", "roles") for path in (REPO / top).rglob("*.py")]
    outside = [path for path in paths if path.parent.name != "vagrant"]
    lines = [line for path in outside for line in path.read_text().splitlines()]
    assert sum(bool(re.search(asks, line)) for line in lines) < 50


def test_no_hint_has_a_deleting_command_with_yes() -> None:
    """A hint is pasted without a second look."""
    verbs = r"\b(down|delete|forget|restore|accept)\b"
    in_history = "cli/history_entry.py"
    assert files_with(rf"\.command\([^\n}}]*{verbs}[^\n}}]*--yes") == set()
    assert files_with(rf"""["`](\w+ )?{verbs}( [^\s"]+)? --yes["`]""") <= {in_history}
