"""Whether a project's Vagrantfile takes the topology's machines, or the demo in one machine."""

import os
import subprocess

import pytest

from primetime.core.paths import REPO
from primetime.project.scaffolds.new_project import files_of

pytestmark = pytest.mark.needs("ruby")

PROGRAM = """
module Vagrant; module Util; module Platform; def self.linux?() = true; end; end; end
print Primetime::ProjectMachines.new(ARGV[0], File.join(ARGV[0], ".vagrant"), "").chosen?
"""


@pytest.fixture
def project(tmp_path):
    files = files_of("test-show", None)
    (tmp_path / "inventories").mkdir()
    for name in ("primetime.toml", "inventories/test-show.yml"):
        (tmp_path / name).write_text(files[name])
    return tmp_path


def ask(project, **variables):
    command = ["ruby", "-r", REPO / "vagrant/project_machines.rb", "-e", PROGRAM, project]
    environment = {"PATH": os.environ["PATH"], **variables}
    return subprocess.run(command, env=environment, capture_output=True, text=True, check=True)


def test_a_new_project_gets_the_demo(project):
    assert ask(project).stdout == "false"


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize(
    ("text", "is_chosen"),
    [
        ('provider: "vagrant:libvirt"  # VMs\r\n', "true"),
        ("extends: base.yml\n", "true"),
        ("extends: base\nprovider: nspawn\n", "false"),
        ("extends: test-show\n# provider: vagrant:lxc\n", "false"),
    ],
)
def test_the_provider_of_the_default_topology_decides(project, text, is_chosen, encoding):
    (project / "inventories/base.yaml").write_text("provider: vagrant:lxc\n")
    (project / "inventories/test-show.yml").write_text(text, encoding)
    assert ask(project).stdout == is_chosen


def test_variables_select_another_topology_or_the_demo(project):
    (project / "inventories/vms.yml").write_text("provider: vagrant:lxc\n")
    assert ask(project, PRIMETIME_TOPOLOGY="vms").stdout == "true"
    assert ask(project, PRIMETIME_TOPOLOGY="vms", PRIMETIME_DEMO_OPTIONS="--provider nspawn").stdout == "false"


def test_an_existing_machine_of_the_demo_stays_within_reach(project):
    (project / "inventories/test-show.yml").write_text("provider: vagrant:lxc\n")
    (project / ".vagrant/machines/default/docker").mkdir(parents=True)
    (project / ".vagrant/machines/default/docker/id").write_text("ab12")
    answer = ask(project)
    assert answer.stdout == "false" and "After `vagrant destroy`, commands are for the hosts" in answer.stderr
