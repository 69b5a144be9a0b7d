"""Machines of vagrant-lxc with primetime's own box: created, converged, verified and stopped, and their failures.

The first tests share one machine. The last ones use a box with roles, vagrant by hand, and the whole demo.
"""

import fcntl
import hashlib
import os
import re
import shutil
import subprocess
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from primetime.core.paths import REPO, cache, home
from primetime.drivers.nspawn import network
from primetime.drivers.vagrant import boxes, containers, errors, project
from primetime.inventory.live import live
from primetime.inventory.providers import driver_for
from primetime.providers.doctor import prerequisites
from primetime.topology import load
from primetime.workflows.control.cluster_control import ClusterControl
from tests.conftest import Cli, Demo
from tests.support.docs.documented import block_with
from tests.support.hosts.vagrant_cli import VagrantCli, gone
from tests.support.waiting import CLUSTER_S, wait_for

pytestmark = pytest.mark.release

NAME = f"test-vagrant-{os.getpid()}"
TOPOLOGY = f"""name: {NAME}
provider: vagrant:lxc
image: bookworm
shows: [quiz]
partial: true
groups:
  redis: {{roles: [redis], count: 1, memory_mb: 256}}
"""


def vagrants_own_home() -> Path:
    return Path(os.environ.get("VAGRANT_HOME") or cache() / "vagrant")


@pytest.fixture(scope="module", autouse=True)
def plain_boxes() -> Iterator[None]:
    """What vagrant needs is here; boxes with roles that somebody has baked are left out."""
    prerequisites.install(prerequisites.missing_for("vagrant:lxc"), print)
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv(project.PLAIN, "1")
        yield


@pytest.fixture(scope="module")
def cli(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cli]:
    """One machine, converged."""
    path = tmp_path_factory.mktemp("topology") / f"{NAME}.yml"
    path.write_text(TOPOLOGY)
    with Cli(path).converged() as cli:
        yield cli
    assert gone(NAME) == []


@pytest.fixture
def driver(cli: Cli) -> Any:
    return driver_for(load(str(cli.topology)))


@pytest.fixture
def node(cli: Cli, driver: Any) -> Any:
    """The machine, running and open to us, whatever the test before has done to it."""
    cli.run("up", "--yes")
    (found,) = driver.list_nodes()
    return found


def test_a_stopped_machine_starts_with_its_data_and_passes_its_checks(cli: Cli, driver: Any, node: Any) -> None:
    cli.ssh("redis-1", "touch", "/root/kept")
    driver.stop_node(node)
    assert [each.state for each in driver.list_nodes()] == ["stopped"]
    cli.run("up", "--yes")
    cli.ssh("redis-1", "test", "-f", "/root/kept")
    assert cli.json("verify")["failed"] == []


def test_its_memory_limit_works(node: Any) -> None:
    tree, payload = Path("/sys/fs/cgroup"), f"lxc.payload.primetime_{NAME}_redis-1"
    (limit,) = [*tree.glob(f"memory/{payload}/memory.limit_in_bytes"), *tree.glob(f"{payload}/memory.max")]
    assert int(limit.read_text()) == 256 << 20


def test_vagrant_ssh_works_too(driver: Any, node: Any, tmp_path: Path) -> None:
    config = tmp_path / "ssh_config"
    config.write_text(driver.ex_ssh_config(node))
    done = subprocess.run(["ssh", "-F", config, "redis-1", "sudo", "hostname"], capture_output=True, text=True)
    assert done.stdout == "redis-1\n", done.stderr


def test_a_snapshot_brings_a_machine_s_disk_back(cli: Cli, driver: Any, node: Any) -> None:
    cli.ssh("redis-1", "touch", "/root/before")
    driver.ex_snapshot(node, "clean")
    cli.ssh("redis-1", "rm", "/root/before")
    driver.ex_restore(node, "clean")
    cli.ssh("redis-1", "test", "-f", "/root/before")


def test_a_frozen_machine_is_reported_and_up_resumes_it(cli: Cli, node: Any) -> None:
    subprocess.run(["lxc-freeze", "--name", f"primetime_{NAME}_redis-1"], check=True)
    status = cli.run("status", check=False)
    assert (status.returncode, "redis-1: paused" in status.stdout) == (3, True)
    cli.run("up", "--yes")
    assert cli.ssh("redis-1", "hostname") == "redis-1\n"


def test_a_machine_locked_by_another_vagrant_is_busy(driver: Any, node: Any) -> None:
    place = f"{project.VAGRANTFILE}{project.recorded_or_new(NAME, 'lxc').dotfile}redis-1"
    machine = hashlib.md5(place.encode()).hexdigest()  # as vagrant names its lock
    with (vagrants_own_home() / "data" / f"lock.machine-action-{machine}.lock").open("w") as held:
        fcntl.flock(held, fcntl.LOCK_EX)
        with pytest.raises(errors.MachineBusy, match="another process is already executing"):
            driver.stop_node(node)


def test_down_removes_a_machine_that_vagrant_does_not_know(cli: Cli, driver: Any, node: Any) -> None:
    (Path(project.recorded_or_new(NAME, "lxc").dotfile) / "machines/redis-1/lxc/id").unlink()
    with pytest.raises(errors.VagrantError, match=r"primetime_.*_redis-1"):
        driver.ex_create_nodes(["redis-1"])
    assert cli.json("down", "--yes", "--purge")["left"] == []
    cli.run("up", "--yes")
    cli.run("converge")


def test_a_machine_deleted_without_vagrant_is_created_again(cli: Cli, node: Any) -> None:
    containers.remove(f"primetime_{NAME}_redis-1")
    refused = cli.run("converge", check=False)
    assert (refused.returncode, "bin/primetime up" in refused.stderr) == (2, True)
    cli.run("up", "--yes")
    assert cli.ssh("redis-1", "hostname") == "redis-1\n"


def test_a_box_with_missing_files_is_repaired(cli: Cli, driver: Any, node: Any) -> None:
    driver.destroy_node(node)
    box = boxes.ensure("bookworm")
    (vagrants_own_home() / "boxes" / f"primetime-VAGRANTSLASH-{box.stem}" / "0" / "lxc" / "rootfs.tar.gz").unlink()
    cli.run("up", "--yes")
    assert cli.ssh("redis-1", "hostname") == "redis-1\n"


@pytest.mark.parametrize(
    ("provider", "brings"),
    [
        ("libvirt", "apt-get install (-y )?(vagrant-libvirt|libvirt-daemon-system)"),
        ("vmware_desktop", "vagrant plugin install vagrant-vmware-desktop"),
        ("virtualbox", "install VirtualBox, so that VBoxManage is on the PATH"),
    ],
)
def test_a_missing_provider_is_refused_with_the_command_that_installs_it(
    tmp_path: Path, provider: str, brings: str
) -> None:
    if shutil.which("VBoxManage") and provider == "virtualbox":
        pytest.skip("VirtualBox is here")
    path = tmp_path / "test-vagrant-none.yml"
    path.write_text(TOPOLOGY.replace(NAME, "test-vagrant-none").replace("vagrant:lxc", f"vagrant:{provider}"))
    refused = Cli(path).run("up", "--yes", check=False)
    assert refused.returncode == 1 and re.search(brings, refused.stderr), refused.stderr
    assert gone("test-vagrant-none") == []


def other_cli(folder: Path, kind: str) -> Cli:
    path = folder / f"test-vagrant-{kind}-{os.getpid()}.yml"
    path.write_text(TOPOLOGY.replace(NAME, path.stem))
    return Cli(path)


def test_a_machine_from_a_box_with_roles_has_them_installed_but_not_started(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv(project.PLAIN)
    cli = other_cli(tmp_path, "box")
    name = cli.topology.stem
    boxes_before = set((cache() / "boxes").glob("*.box"))
    try:
        (made,) = cli.json("up", "--bake", "--yes")["boxes"]
        (node,) = driver_for(load(str(cli.topology))).list_nodes()
        assert node.extra["box"] == f"primetime/{Path(made).stem}"
        assert (gone(f"{name}-bake"), [*home().glob(f"*/{name}-bake*")]) == ([], [])
        cli.ssh("redis-1", "test", "-x", "/usr/bin/redis-server")
        started = cli.ssh("redis-1", "systemctl", "list-units", "--no-legend", "--state=active,failed", "primetime-*")
        assert started == ""
        cli.run("converge")
        assert cli.json("verify")["failed"] == []
        assert cli.json("converge")["changed"] == 0
    finally:
        assert cli.json("down", "--yes", "--purge")["left"] == []
        for box in {*(cache() / "boxes").glob("*.*.box")} - boxes_before:
            box.unlink()
            shutil.rmtree(vagrants_own_home() / "boxes" / f"primetime-VAGRANTSLASH-{box.stem}", ignore_errors=True)


def test_both_tools_take_turns_on_one_cluster(tmp_path: Path) -> None:
    name, unit = f"test-vagrant-turns-{os.getpid()}", "/etc/systemd/system/primetime-redis.service"
    text = TOPOLOGY.replace(NAME, name) + "  keep: {roles: [base], count: 1, memory_mb: 128}\n"
    with VagrantCli.of(tmp_path / f"{name}.yml", text + "protect_data: true\n") as cli:

        def expect(redis: str) -> None:
            assert cli.states() == {"redis-1": redis, "keep-1": "running"}
            assert cli.on("keep-1", "test", "-f", "/root/data") == 0

        cli.run("up")
        cli.vagrant("ssh keep-1 -c 'sudo touch /root/data'")
        cli.topology.write_text(text)  # the cluster still has the protection
        assert "has protect_data" in cli.vagrant("destroy -f", 1)
        expect("running")
        cli.vagrant("halt redis-1")
        expect("stopped")
        cli.run("up", "--yes")
        assert "TTY" in cli.vagrant("destroy redis-1", 1)  # it wants to ask
        expect("running")
        cli.vagrant("destroy -f redis-1")
        expect("not_created")
        cli.vagrant("up")
        expect("running")
        cli.ssh("redis-1", "rm", unit)
        cli.vagrant("provision redis-1")
        assert cli.on("redis-1", "test", "-f", unit) == 0
        expect("running")
        cli.ssh("keep-1", "touch", "/run/before")
        cli.vagrant("reload")
        assert cli.on("keep-1", "test", "-f", "/run/before") == 1
        expect("running")
        assert cli.json("converge")["changed"] == 0
        cli.vagrant("destroy -f")
        assert (set(cli.states().values()), gone(name)) == ({"not_created"}, [])


def test_the_commands_of_the_manual_give_the_shipped_demo_and_leave_nothing(tmp_path: Path) -> None:
    name = f"test-vagrant-manual-{os.getpid()}"
    own = f"name: {name}\nnetwork: {network.free_subnet(name)}"
    text = (REPO / "inventories" / "demo.yml").read_text().replace("name: demo", own)
    enter, up, ssh, destroy = block_with("docs/hosts/local.md", "vagrant up")
    with VagrantCli.of(tmp_path / f"{name}.yml", text) as cli:
        output = cli.shell(f"{enter}; {up}")
        assert "checks passed" in output and "all 100,000 acknowledged updates are stored" in " ".join(output.split())
        with urllib.request.urlopen(re.findall(r"(http://\S+)#", output)[-1], timeout=60) as page:
            assert b"<title>" in page.read()
        assert cli.states() == dict.fromkeys(("collector-1", "store-1", "redis-1", "watch-1"), "running")
        assert "active" in cli.shell(f"{enter}; echo systemctl is-active primetime-redis | {ssh}").split()
        cli.shell(f"{enter}; {destroy}")
        assert gone(name) == []


@pytest.fixture(scope="module")
def whole(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Demo]:
    """The whole demo, by vagrant."""
    name = f"test-vagrant-demo-{os.getpid()}"
    path = tmp_path_factory.mktemp("topology") / f"{name}.yml"
    path.write_text((REPO / "inventories" / "demo.yml").read_text().replace("name: demo", f"name: {name}"))
    try:
        yield Demo(path, result=Cli(path).json("demo", "--provider", "vagrant:lxc"))
    finally:
        assert Cli(path).json("down", "--yes", "--purge")["left"] == []
        assert gone(name) == []


def test_a_reset_restores_the_seeded_state_after_network_faults_kills_and_edits(whole: Demo) -> None:
    driver = driver_for(load(str(whole.topology)))
    nodes = {node.name: node for node in driver.list_nodes()}
    driver.ex_link_down(nodes["redis-1"])
    driver.ex_kill(nodes["watch-1"])
    whole.ssh("store-1", "systemctl", "stop", "primetime-hbase-thrift")
    whole.ssh("collector-1", "sh", "-c", "echo '# by hand' >> /etc/primetime/collector/nginx.conf")
    reset = whole.json("demo", "reset")
    assert reset["healed"] == ["ended fault: link down", "created or started 1 host"]
    assert (reset["seeded"], reset["beside"]) == (whole.result["seeded"], {})
    other = whole.json("demo", "reset", "--seed", "2")["seeded"]
    assert other["sha256"] != reset["seeded"]["sha256"]


def test_a_reset_creates_a_machine_that_cannot_be_repaired_again(whole: Demo) -> None:
    whole.ssh("redis-1", "rm", "-rf", "/usr/sbin", "/usr/bin")
    reset = whole.json("demo", "reset", "--seed", "1")
    assert (reset["healed"], reset["seeded"], reset["beside"]) == (
        ["redis-1 created again"],
        whole.result["seeded"],
        {},
    )
    assert whole.json("verify")["failed"] == []


def test_the_live_page_adds_removes_and_kills_machines(whole: Demo) -> None:
    control, progress = ClusterControl(live(load(str(whole.topology)))), list[str]()
    try:
        assert control.add(progress.append)["checked"] > 0
        assert control.accepts("collector-2")
    finally:
        control.remove("collector-2", progress.append)
    assert [node["name"] for node in whole.json("status")["nodes"]] == control.nodes("base")
    control.kill("collector-1")
    control.start("collector-1")
    wait_for(lambda: control.accepts("collector-1"), "it accepts again", CLUSTER_S)
    assert control.no_small_disk.startswith("only with the provider nspawn")


def test_a_demo_with_vagrant_expires(whole: Demo) -> None:
    assert whole.json("demo", "--no-stage", "--updates", "1000", "--expires", "1s")["expires"]
    wait_for(lambda: gone(whole.topology.stem) == [], "it has removed itself", CLUSTER_S)
