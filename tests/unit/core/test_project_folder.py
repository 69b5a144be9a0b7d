"""The user's own folder: how it is found, and which files in it are used together with primetime's own."""

import argparse
import json
import os
import subprocess
import sys
import tarfile
from collections.abc import Iterator
from pathlib import Path

import pytest

import roles
from primetime import topology
from primetime.cli import COMMANDS, _parser
from primetime.converge.engine.working_folder import working_folder
from primetime.core import paths
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.project_folder.project_file import default_topology
from primetime.providers.ec2.boot import config_bundle
from primetime.providers.local import ownership
from primetime.rolespec.group_data import group_data
from primetime.rolespec.settings import settings_classes

SMALL = """\
name: {name}
provider: nspawn
image: bookworm
shows: [rehearsal]
groups:
  cache: {{roles: [redis], count: 1, memory_mb: 128}}
"""


@pytest.fixture
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """A project with a topology `mine`, as the current folder."""
    (tmp_path / "primetime.toml").touch()
    (tmp_path / "inventories").mkdir()
    (tmp_path / "inventories" / "mine.yml").write_text(SMALL.format(name="mine"))
    monkeypatch.delenv("PRIMETIME_PROJECT", raising=False)
    monkeypatch.chdir(tmp_path)
    paths._project.cache_clear()
    monkeypatch.setattr(roles, "__path__", paths.role_folders())
    yield tmp_path
    paths._project.cache_clear()
    for name in [name for name in sys.modules if name.startswith("roles.ownrole")]:
        del sys.modules[name]


def test_a_project_is_found_from_the_folders_below_it(folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(folder / "inventories")
    assert paths.project() == folder


def test_a_child_in_another_folder_finds_the_same_project(folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    environment = paths.child_environment()
    monkeypatch.setenv("PRIMETIME_PROJECT", environment["PRIMETIME_PROJECT"])
    monkeypatch.chdir("/")
    assert paths.project() == folder


def test_without_a_project_folder_the_checkout_is_used(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("PRIMETIME_PROJECT", raising=False)
    monkeypatch.chdir(tmp_path)
    paths._project.cache_clear()
    assert paths.search_path() == (paths.REPO,)
    paths._project.cache_clear()


def test_a_project_s_topologies_have_names_beside_those_of_primetime(folder: Path) -> None:
    assert {"demo", "mine"} <= set(topology.names())
    assert topology.load("mine").file == str(folder / "inventories" / "mine.yml")
    assert topology.load("mine").argument == "mine"


def test_a_project_s_topology_has_priority_over_primetime_s(folder: Path) -> None:
    (folder / "inventories" / "demo.yml").write_text(SMALL.format(name="demo"))
    assert topology.load("demo").file == str(folder / "inventories" / "demo.yml")


def test_a_topology_of_the_current_folder_is_found_last(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """As the README has it, with an installed package and no project."""
    (tmp_path / "inventories").mkdir()
    for name in ("small", "demo"):
        (tmp_path / "inventories" / f"{name}.yml").write_text((paths.REPO / "inventories/ha.yml").read_text())
    monkeypatch.chdir(tmp_path)
    assert topology.load("small").file == topology.absolute("small") == str(tmp_path / "inventories" / "small.yml")
    assert topology.load("demo").name == "demo"
    assert "small" in topology.names()


def test_names_are_listed_beside_an_unreadable_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "inventories").symlink_to("x" * 300)  # unreadable for root too
    monkeypatch.chdir(tmp_path)
    assert "demo" in topology.names()


def test_a_relative_path_means_the_same_file_in_any_folder(folder: Path) -> None:
    (folder / "own.yml").write_text(SMALL.format(name="own"))
    assert topology.load("own.yml").file == topology.absolute("own.yml") == str(folder / "own.yml")
    assert topology.absolute("mine") == "mine"


def test_a_name_that_is_too_long_for_a_file_is_no_topology(folder: Path) -> None:
    with pytest.raises(UsageError, match="no such topology"):
        topology.load("x" * 300)


def own_role(folder: Path, name: str) -> None:
    """A role with a template, and an override of its only setting."""
    for file, text in {
        f"roles/{name}/__init__.py": "",
        f"roles/{name}/settings.py": f"""\
from dataclasses import dataclass
from typing import ClassVar
from primetime.rolespec import RoleSettings

@dataclass(frozen=True)
class Own(RoleSettings):
    group: ClassVar[str] = "{name}"
    size: int = 1

SETTINGS = (Own,)
""",
        f"templates/{name}/own.j2": "own",
        f"group_data/{name}.py": f"{name}_size = 2\n",
    }.items():
        (folder / file).parent.mkdir(parents=True, exist_ok=True)
        (folder / file).write_text(text)


def test_a_project_s_roles_and_settings_are_known_beside_those_of_primetime(folder: Path) -> None:
    own_role(folder, "ownrole")
    assert {"redis", "ownrole"} <= set(settings_classes())
    assert group_data()["ownrole"] == {"ownrole_size": 2}


def test_a_role_with_the_name_of_one_of_primetime_is_refused(folder: Path) -> None:
    own_role(folder, "redis")
    with pytest.raises(UsageError, match="there is a built-in role redis"):
        settings_classes()


def test_a_mistake_in_a_role_is_reported_with_its_file(folder: Path) -> None:
    own_role(folder, "ownrole")
    settings = folder / "roles" / "ownrole" / "settings.py"
    settings.write_text(settings.read_text().replace("    group:", "    quorom = True\n    group:"))
    with pytest.raises(UsageError, match=rf"{settings}:\d+: TypeError: .* did you mean quorum"):
        settings_classes()


@pytest.mark.parametrize(
    ("name", "meant"), [("bas", "base"), ("hbase_thrif", "hbase_thrift"), ("contoller", "controller"), ("phones", "")]
)
def test_a_port_that_is_open_to_a_misspelt_name_is_reported(folder: Path, name: str, meant: str) -> None:
    own_role(folder, "ownrole")
    settings = folder / "roles" / "ownrole" / "settings.py"
    ports = f"    def exposes(self):\n        return [Endpoint('in', 1, open_to=['{name}'])]\n"
    text = settings.read_text().replace("\nSETTINGS", f"\n{ports}\nSETTINGS", 1)
    settings.write_text("from primetime.rolespec import Endpoint\n" + text)
    if not meant:  # the name of a role that is not in this folder
        assert "ownrole" in settings_classes()
        return
    with pytest.raises(UsageError, match=rf"opens in to {name}, which is no role: did you mean {meant}\?"):
        settings_classes()


def test_settings_of_a_role_may_be_defined_in_another_module(folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    own_role(folder, "ownrole")
    settings = folder / "roles" / "ownrole" / "settings.py"
    settings.rename(folder / "shared_by_roles.py")
    settings.write_text("from shared_by_roles import SETTINGS")
    monkeypatch.syspath_prepend(folder)
    assert "ownrole" in settings_classes()


def test_deploys_find_templates_of_the_project_and_of_primetime(folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PRIMETIME_CACHE", str(folder / "cache"))
    own_role(folder, "ownrole")
    (folder / "templates" / "redis").mkdir()
    (folder / "templates" / "redis" / "redis.conf.j2").write_text("mine")
    found = working_folder() / "templates"
    assert (found / "ownrole" / "own.j2").read_text() == "own"
    assert (found / "redis" / "redis.conf.j2").read_text() == "mine"
    assert (found / "base" / "hardened.j2").is_file()
    inside = [path for role in found.iterdir() for path in role.resolve().rglob("*")]
    assert [path for path in inside if path.is_symlink()] == []  # files.sync would make links of them on the host


def test_a_machine_on_ec2_finds_the_project_in_its_bundle(folder: Path, tmp_path: Path) -> None:
    own_role(folder, "ownrole")
    config_bundle._pack_tree(topology.load("mine"), tmp_path / "tree.tar")
    with tarfile.open(tmp_path / "tree.tar") as tar:
        tar.extractall(tmp_path / "machine")
    program = """
import json
from primetime.converge.engine.working_folder import working_folder
from primetime.rolespec.group_data import group_data
from primetime.rolespec.settings import known
from primetime.topology import load
template = working_folder() / "templates" / "ownrole" / "own.j2"
print(json.dumps([load("mine").name, known()["ownrole"]().size, group_data()["ownrole"], template.read_text()]))
"""
    environment = {
        "PYTHONPATH": str(tmp_path / "machine"),
        "PRIMETIME_CACHE": str(tmp_path),
        "PATH": os.environ["PATH"],
    }
    done = subprocess.run(
        [sys.executable, "-P", "-c", program], cwd="/", env=environment, capture_output=True, text=True
    )
    assert done.returncode == 0, done.stderr
    assert json.loads(done.stdout) == ["mine", 1, {"ownrole_size": 2}, "own"]


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ("ownrole_size = = 2", "ownrole.py:1: syntax error"),
        ("ownrole_syze = 2", "did you mean ownrole_size?"),
        ("1 / 0", "ZeroDivisionError"),
    ],
)
def test_a_mistake_in_group_data_is_reported_with_its_file(folder: Path, text: str, says: str) -> None:
    own_role(folder, "ownrole")
    (folder / "group_data" / "ownrole.py").write_text(text)
    with pytest.raises(UsageError) as refused:
        group_data()
    assert str(folder / "group_data" / "ownrole.py") in str(refused.value)
    assert says in str(refused.value)


def test_the_default_topology_is_that_of_the_environment_or_the_project(
    folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("PRIMETIME_TOPOLOGY", raising=False)
    assert default_topology() == "demo"
    (folder / "primetime.toml").write_text('topology = "mine"\nversion = "0.1.0"\n')
    assert default_topology() == "mine"
    monkeypatch.setenv("PRIMETIME_TOPOLOGY", "other")
    assert default_topology() == "other"


@pytest.mark.parametrize("command", COMMANDS)
def test_every_command_uses_the_default_topology(command: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PRIMETIME_TOPOLOGY", "evening")
    [commands] = [each for each in _parser([command])._actions if isinstance(each, argparse._SubParsersAction)]
    options = commands.choices[command]._actions
    assert {option.default for option in options if option.dest == "topology"} <= {"evening"}


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ("topology = demo", "invalid TOML"),
        ('topologie = "demo"', "did you mean topology?"),
        ("topology = 5", 'write text in quotes: topology = "demo"'),
        ('version = "99.0"', "needs primetime 99.0, and this is"),
    ],
)
def test_a_mistake_in_primetime_toml_is_reported(folder: Path, text: str, says: str) -> None:
    (folder / "primetime.toml").write_text(text)
    with pytest.raises(UsageError, match=says.replace("?", r"\?")):
        default_topology()


@pytest.fixture
def machines(folder: Path, monkeypatch: pytest.MonkeyPatch) -> topology.Topology:
    """A topology whose machines were created from its file."""
    monkeypatch.setattr("primetime.drivers.nspawn.state.STATE", folder / "state")
    (folder / "state" / "mine").mkdir(parents=True)
    made = topology.load("mine")
    with ownership.claim_hosts(made, "up", take_over=False):
        pass
    return made


def test_machines_of_another_file_with_the_same_name_are_refused(folder: Path, machines: topology.Topology) -> None:
    other = folder / "other.yml"
    other.write_text(SMALL.format(name="mine"))
    ownership.require(machines, "down", take_over=False)
    with pytest.raises(PrimetimeError, match=rf"were created from {machines.file}, .* --take-over"):
        ownership.require(topology.load(str(other)), "down", take_over=False)
    ownership.require(topology.load(str(other)), "down", take_over=True)
    Path(machines.file).unlink()
    ownership.require(topology.load(str(other)), "down", take_over=False)


def test_hosts_created_by_a_later_version_are_refused(
    machines: topology.Topology, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("primetime.core.version.VERSION", "0.1.9")
    with pytest.raises(PrimetimeError, match="update primetime"):
        ownership.require(machines, "up", take_over=True)
