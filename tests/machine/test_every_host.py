"""Follows "Install packages and add users on all hosts" of the manual, then edits, exports and stops that cluster."""

from collections.abc import Iterator

import pytest
import yaml

from primetime.core.paths import REPO
from primetime.drivers.nspawn.ssh import new_key
from tests.conftest import Cli
from tests.support.docs.documented import block_with, named_files, texts
from tests.support.docs.shown_output import assert_shown
from tests.support.hosts.company_servers import SECOND, company
from tests.support.hosts.other_tools import assert_tools_reach_cache
from tests.support.projects import Project

pytestmark = pytest.mark.release

PAGE, FILE = "docs/develop/add-a-role.md", "inventories/office.yml"
PRIVATE, PUBLIC = new_key("ada@example.org")


@pytest.fixture(scope="module")
def office(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Project]:
    project = Project(tmp_path_factory.mktemp("office"), REPO / "bin")
    project.write("primetime.toml", 'topology = "office"')
    for name, text in named_files(PAGE).items():
        project.write(name, text)
    project.edit(FILE, "name: office", "name: test-office")
    project.edit("group_data/users.py", "ssh-ed25519 AAAA... ada@example.org", PUBLIC.strip())
    try:
        project.shell("\n".join(block_with(PAGE, "-t office")))
        yield project
    finally:
        project.shell("primetime down --purge")


def test_the_user_logs_in_and_has_the_packages_which_stay_when_they_leave_the_list(office: Project) -> None:
    office.write("ada", PRIVATE)
    office.shell("chmod 600 ada; primetime export ssh-config >ssh_config")
    assert (
        office.shell("ssh -F ssh_config -i ada ada@cache-1.office 'id -un; which tree'").stdout
        == "ada\n/usr/bin/tree\n"
    )
    assert "converge: no changes" in office.shell("primetime converge").stdout
    office.edit(FILE, "[rsync, tree]", "[rsync]")
    office.shell("primetime converge; primetime ssh cache-1 -- which tree")


def test_plan_names_a_groups_setting_until_a_converge_has_applied_it(office: Project) -> None:
    office.write("group_data/cache.py", "redis_maxmemory_mb = 48\n")
    office.write("group_data/redis.yml", "redis_maxmemory_mb: 32\n")
    assert_shown("docs/settings.md", office.shell("primetime plan").stdout, "differ")
    assert_shown("docs/settings.md", office.shell("primetime export settings cache-1").stdout, "<hidden>")
    assert "redis.yml: primetime does not read this file" in office.shell("primetime converge").stdout
    office.shell("primetime ssh cache-1 -- grep -x 'maxmemory 48mb' /etc/primetime/redis/redis.conf")
    assert "no changes" in office.shell("primetime plan").stdout.splitlines()


def test_a_stopped_cluster_starts_again_with_its_data(office: Project) -> None:
    office.shell("primetime ssh cache-1 -- 'echo kept >/root/note'")
    stop, start = block_with("docs/hosts/local.md", "--keep-data")
    assert "would stop cache-1" in office.shell(f"{stop} --dry-run".replace("-t demo", "")).stdout
    assert "1 host stopped" in office.shell(stop.replace("-t demo", "")).stdout
    assert "cache-1: stopped" in office.shell("primetime status", 3).stdout
    office.shell(start.replace("-t demo", ""))
    assert office.shell("primetime ssh cache-1 -- cat /root/note").stdout == "kept\n"
    office.shell("primetime verify")


def test_ansible_scp_and_rsync_reach_a_local_host(office: Project, tmp_path) -> None:
    assert_tools_reach_cache(office.folder / FILE, tmp_path)


def test_they_reach_a_server_as_a_sudo_user_through_a_jump_host(tmp_path_factory: pytest.TempPathFactory) -> None:
    prefix = "10.47.184"
    declared = yaml.safe_load(texts("docs/hosts/servers.md", "yaml")[0].replace("10.0.1.", f"{prefix}."))
    with company("test-tools-company", prefix, tmp_path_factory.mktemp("company")) as servers:
        servers.console(SECOND, "apt-get -qq update; apt-get -qq install rsync >/dev/null")
        declared["name"] = "test-tools"
        declared["ssh"]["config"] = str(servers.ssh_config)
        file = tmp_path_factory.mktemp("racks") / "racks.yml"
        file.write_text(yaml.safe_dump(declared))
        Cli(file).run("up", "--yes")
        assert_tools_reach_cache(file, tmp_path_factory.mktemp("tools"))
