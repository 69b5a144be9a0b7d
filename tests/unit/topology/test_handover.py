import os
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from importlib import import_module

import pytest

from primetime import api
from primetime.core import paths
from primetime.core.errors import UsageError
from primetime.providers.ec2.boot import config_bundle
from primetime.rolespec.settings import settings_classes
from primetime.topology import handover, load, names


@pytest.mark.parametrize("name", names())
def test_roles_get_the_value_of_the_command_instead_of_the_file(name):
    changed = replace(load(name), keep_shows=77)
    with handover.pinned(handover.decode(handover.encode(changed))):
        assert load(changed.file) == changed
    assert load(changed.file) != changed


SMALL = """name: mine
provider: processes
image: bookworm
shows: [quiz]
groups: {cache: {roles: [redis], count: 1, memory_mb: 256}}
"""
ROLE = """from dataclasses import dataclass
from primetime.rolespec import RoleSettings
@dataclass(frozen=True)
class Own(RoleSettings):
    group = "own"
    size: int = {}
SETTINGS = [Own]
"""


@pytest.fixture
def files(tmp_path, monkeypatch):
    """The topology files of two projects, by the number that their group_data and their role have."""
    monkeypatch.delenv(paths.PROJECT_VARIABLE, raising=False)
    for size in (91, 92):
        own = {"group_data/mine.py": f"redis_maxmemory_mb = {size}", "roles/own/settings.py": ROLE.format(size)}
        for name, text in {"primetime.toml": "", "inventories/mine.yml": SMALL, **own}.items():
            (file := tmp_path / str(size) / name).parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text)
    return {size: tmp_path / str(size) / "inventories" / "mine.yml" for size in (91, 92)}


def test_each_topology_of_a_program_has_its_own_settings_and_roles(files, monkeypatch):
    def plan(*_):
        assert settings_classes()["own"] is import_module("roles.own.settings").Own
        return settings_classes()["own"].size, paths.child_environment()[paths.PROJECT_VARIABLE]

    monkeypatch.setattr("primetime.providers.processes.provider.ProcessesProvider.plan", plan)
    for addition in ("with_hosts_behind", "with_secrets", "with_guards"):
        monkeypatch.setattr(f"primetime.workflows.lifecycle.plan.{addition}", lambda result, *_: result)
    for size, topology in {size: api.load(str(file)) for size, file in files.items()}.items():
        assert topology.settings["redis_maxmemory_mb"] == size
        assert api.plan(topology) == (size, str(files[size].parents[1]))
    assert paths.PROJECT_VARIABLE not in os.environ


def test_an_earlier_load_changes_neither_a_name_nor_a_file_without_a_project(files, tmp_path):
    files[91].with_name("demo.yml").write_text(SMALL)
    (tmp_path / "alone.yml").write_text(SMALL)
    for given in ("demo", str(tmp_path / "alone.yml")):
        before = load(given)
        load(str(files[91]))
        assert paths.project() == files[91].parents[1]  # for plain pyinfra and testinfra
        assert load(given) == before


def test_two_projects_at_the_same_time_are_refused(files):
    with handover.pinned(load(str(files[91]))), ThreadPoolExecutor() as pool:
        assert pool.submit(paths.project).result() == files[91].parents[1]
        with pytest.raises(UsageError, match="another thread"):
            pool.submit(load, str(files[92])).result()


def test_a_command_does_not_see_later_edits(files):
    given, loaded = str(files[91]), []
    with handover.reading_once(given, loaded.append):
        version = config_bundle.version(load(given))
        files[91].write_text(SMALL.replace("mine", "other"))
        assert [load(given)] == loaded and config_bundle.version(load(given)) == version
    assert load(given).name == "other"
