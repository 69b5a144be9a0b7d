"""`init` writes a folder that works without changes, and overwrites nothing."""

import re
from argparse import ArgumentParser
from pathlib import Path

import pytest

import roles
from primetime.cli import init
from primetime.core.errors import UsageError
from primetime.core.paths import PROJECT_VARIABLE
from primetime.core.terminal.console import Console
from primetime.project.scaffolds import own_role
from primetime.topology import load
from tests.support.docs.documented import texts
from tests.support.projects import Project

EC2 = ("--ec2", "--region", "eu-west-1", "--image", "ami-0123456789abcdef1", "--controllers", "203.0.113.7/32")


@pytest.fixture(autouse=True)
def elsewhere(monkeypatch: pytest.MonkeyPatch) -> None:
    """The folders that topologies are loaded from are forgotten after a test."""
    monkeypatch.setenv(PROJECT_VARIABLE, "")
    monkeypatch.setattr(roles, "__path__", [*roles.__path__])


def made(folder: Path, *words: str) -> Path:
    parser = ArgumentParser()
    init.add(parser)
    assert init.run(parser.parse_args([str(folder), *words]), Console(as_json=False)) == 0
    return folder


def lines_in_git(folder: Path) -> dict[str, int]:
    project = Project(folder, folder)
    project.git("init")
    project.commit()
    return {name: len((folder / name).read_text().splitlines()) for name in project.git("ls-files").splitlines()}


def test_a_new_project_has_few_lines_in_git_and_ec2_adds_one_file(tmp_path: Path) -> None:
    local, on_ec2 = lines_in_git(made(tmp_path / "a" / "tv")), lines_in_git(made(tmp_path / "b" / "tv", *EC2))
    assert list(local) == [".gitignore", "inventories/tv.yml", "primetime.toml"]
    assert on_ec2.keys() - local.keys() == {"inventories/tv-production.yml"}
    assert sum(local.values()) <= 100 and sum(on_ec2.values()) <= 200


def test_an_existing_project_gets_the_same_production_later(tmp_path: Path, monkeypatch, capsys) -> None:
    at_once, later = made(tmp_path / "a" / "tv", *EC2), made(tmp_path / "b" / "tv")
    monkeypatch.setenv(PROJECT_VARIABLE, str(later))
    init.add(parser := ArgumentParser())
    capsys.readouterr()
    assert init.run(parser.parse_args(EC2), Console(as_json=False)) == 0
    file = "inventories/tv-production.yml"
    assert (later / file).read_text() == (at_once / file).read_text()
    assert "show capacity -t tv-production" in capsys.readouterr().out


def test_the_topology_has_the_folder_s_name_and_a_poll(tmp_path: Path) -> None:
    topology = load(str(made(tmp_path / "my-show") / "inventories" / "my-show.yml"))
    assert (topology.name, list(topology.polls)) == ("my-show", ["final"])


def test_the_guides_show_the_files_as_init_writes_them(tmp_path: Path) -> None:
    [shown] = texts("docs/start/first-cluster.md", "yaml")
    assert (made(tmp_path / "first-show") / "inventories/first-show.yml").read_text().partition("\n")[2] == shown
    blocks = [text for kind in ("python", "jinja") for text in texts("docs/develop/add-a-role.md", kind)]
    assert [name for name, text in own_role.files("playout").items() if text not in blocks] == []


def test_the_sales_demo_has_its_hosts_and_a_vagrantfile(tmp_path: Path) -> None:
    folder = made(tmp_path / "my-show", "--demo")
    assert load(str(folder / "inventories" / "my-show.yml")).nodes == load("demo").nodes
    assert (folder / "Vagrantfile").is_file()


def test_the_sales_demo_asks_for_a_folder() -> None:
    parser = ArgumentParser()
    init.add(parser)
    with pytest.raises(UsageError, match="init NAME --demo"):
        init.run(parser.parse_args(["--demo"]), Console())


@pytest.mark.parametrize(
    ("option", "file"),
    [("--drills", "drills/burst.feature"), ("--pyinfra", "inventory.py"), ("--vagrant", "Vagrantfile")],
)
def test_an_optional_part_comes_at_once_or_later(tmp_path: Path, monkeypatch, option: str, file: str) -> None:
    at_once, later = made(tmp_path / "a", option), made(tmp_path / "b")
    monkeypatch.setenv(PROJECT_VARIABLE, str(later))
    init.add(parser := ArgumentParser())
    init.run(parser.parse_args([option]), Console())
    assert (later / file).read_text() == (at_once / file).read_text()


@pytest.mark.parametrize("region", ["eu-central-1", "ap-northeast-1", "ca-central-1", "us-west-1", "cn-north-1"])
def test_a_production_topology_has_zones_that_exist_and_a_next_step(tmp_path: Path, capsys, region: str) -> None:
    from moto.ec2.models.availability_zones_and_regions import RegionsAndZonesBackend

    topology = load(str(made(tmp_path / "tv", *EC2, "--region", region) / "inventories" / "tv-production.yml"))
    assert set(topology.cloud.zones) <= {zone.name for zone in RegionsAndZonesBackend.zones[region]}
    assert capsys.readouterr().out.endswith(" plan -t tv-production\n")


def test_a_production_topology_contains_the_answers(tmp_path: Path) -> None:
    topology = load(str(made(tmp_path / "my-show", *EC2) / "inventories" / "my-show-production.yml"))
    assert topology.cloud
    assert (topology.cloud.region, topology.image) == ("eu-west-1", "ami-0123456789abcdef1")


def test_a_wrong_answer_is_reported_before_anything_is_written(tmp_path: Path) -> None:
    with pytest.raises(UsageError, match="image is 'debian'"):
        made(tmp_path / "my-show", *EC2[:3], "--image", "debian", "--controllers", "203.0.113.7/32")
    assert not (tmp_path / "my-show").exists()


def test_nothing_is_overwritten(tmp_path: Path) -> None:
    (tmp_path / "my-show").mkdir()
    (tmp_path / "my-show" / ".gitignore").write_text("mine")
    assert (made(tmp_path / "my-show") / ".gitignore").read_text() == "mine"


def test_the_suggested_command_works_from_the_current_folder(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    made(Path("my-show"))
    assert capsys.readouterr().out.splitlines()[-1] == f"next: cd my-show && {tmp_path}/bin/primetime up"


def test_topologies_refer_to_a_schema_that_can_be_updated(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    folder = made(tmp_path / "my-show", *EC2) / "inventories"
    [name] = {re.match(r"# yaml-language-server: \$schema=(.+)", file.read_text())[1] for file in folder.glob("*.yml")}
    written = (folder / name).read_text()
    (folder / name).write_text("{}")
    monkeypatch.setenv(PROJECT_VARIABLE, str(folder.parent))
    init.add(parser := ArgumentParser())
    init.run(parser.parse_args(["--schema"]), Console())
    assert (folder / name).read_text() == written
