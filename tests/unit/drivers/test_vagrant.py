"""The vagrant driver with recorded output: parsed rows, errors, and the commands that it runs.

The recordings are from vagrant 2.3.4 with vagrant-lxc 1.4.3 (with other folder names). A program that prints a
recording replaces vagrant on the PATH; tests/machine/test_vagrant_lxc.py uses the real one.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace
from ipaddress import IPv4Network
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from libcloud.compute.base import NodeAuthSSHKey
from libcloud.compute.providers import get_driver
from libcloud.compute.types import NodeState

from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.paths import REPO
from primetime.drivers.base import Resizes
from primetime.drivers.errors import NodeNotFound
from primetime.drivers.nspawn import state
from primetime.drivers.vagrant import containers, errors, project, ssh_config
from primetime.drivers.vagrant.driver import VagrantNodeDriver
from primetime.drivers.vagrant.errors import VagrantError, error_of
from primetime.drivers.vagrant.machine_readable import Row, by_target, parse, progress, rows
from primetime.inventory import host_differences, providers
from primetime.providers.vagrant.driver import declaration_in
from primetime.topology import load

RECORDED = REPO / "tests" / "unit" / "recorded" / "vagrant"
NAME = "test-vagrant"
TOPOLOGY = """name: test-vagrant
provider: vagrant:lxc
image: bookworm
shows: [quiz]
partial: true
groups:
  redis: {roles: [redis], count: 2, memory_mb: 256}
"""


@pytest.fixture(autouse=True)
def no_containers_of_this_machine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(containers, "folder", lambda: tmp_path / "lxc")


def recorded(name: str) -> list[Row]:
    return rows((RECORDED / name).read_text())


def test_a_row_is_time_target_kind_and_data() -> None:
    assert parse("1795593306,redis-1,state,running") == Row(1795593306, "redis-1", "state", ("running",))


def test_a_row_s_data_have_their_commas_and_line_ends_again() -> None:
    row = parse("1,,ui,info,a%!(VAGRANT_COMMA) b\\nc\\rd,second")
    assert row and row.data == ("info", "a, b\nc\rd", "second")


def test_a_row_may_have_no_data() -> None:
    assert parse("1,redis-1,action") == Row(1, "redis-1", "action", ())


@pytest.mark.parametrize("line", ["", "Host redis-1", "  User vagrant", "a,b,c", "12,no comma after"])
def test_other_lines_are_ignored(line: str) -> None:
    assert parse(line) is None


def test_the_repeated_ssh_configuration_is_read_once() -> None:
    blocks = by_target(recorded("ssh-config"), "ssh-config")
    assert blocks.keys() == {"redis-1"}
    assert blocks["redis-1"].startswith("Host redis-1\n  HostName 10.")


def test_vagrant_s_messages_are_shown_without_arrows_and_details() -> None:
    progress_lines = [line for row in recorded("up-two") for line in progress(row)]
    assert "redis-1: Machine booted and ready!" in progress_lines
    assert not [line for line in progress_lines if line.startswith("==>") or "SSH address" in line]


ERRORS = {
    "up-locked": (errors.MachineBusy, "another process is already executing an action", "wait until the other vagrant"),
    "up-no-provider": (errors.ProviderMissing, "'nonsense' could not be found, but was requested", "fix this"),
    "up-no-plugin": (errors.ProviderMissing, "'libvirt' could not be found", "apt-get install -y vagrant-libvirt"),
    "up-no-virtualbox": (errors.ProviderMissing, "could not detect VirtualBox", "install VirtualBox"),
    "up-no-libvirt": (
        errors.HypervisorSilent,
        "Failed to connect socket to '/var/run/libvirt/",
        "libvirt-daemon-system",
    ),
    "status-no-machine": (errors.MachineUnknown, "'redis-9' was not found configured", "bin/primetime status"),
    "snapshot-unsupported": (errors.NoSnapshots, "doesn't support snapshots", "vagrant snapshot list"),
    "up-other-provider": (errors.OtherProvider, "Active provider: lxc", "removes it; or use that provider"),
    "up-half-box": (errors.BoxBroken, "the box has no rootfs.tar.gz", "vagrant box remove"),
    "up-two-failed": (errors.ToolFailed, "redis-2: this command failed: lxc-create -B dir", "run this command by hand"),
}


@pytest.mark.parametrize("name", ERRORS)
def test_an_error_has_a_type_vagrant_s_own_reason_and_the_next_step(name: str) -> None:
    kind, reason, step = ERRORS[name]
    error = error_of(["up", "redis-1"], recorded(name), "")
    assert type(error) is kind
    assert str(error).startswith("vagrant up redis-1: ")
    assert reason in str(error)
    assert step in str(error).rpartition(": ")[2] or str(error).endswith(step)
    assert "\n" not in str(error)


def test_each_machine_that_failed_is_named_with_its_own_reason() -> None:
    error = error_of(["up"], recorded("up-two-failed"), "")
    assert [reason.machine for reason in error.reasons] == ["redis-1", "redis-2"]
    assert all(f'"primetime-{NAME}-{reason.machine}"' in reason.text for reason in error.reasons)


def test_an_error_before_the_first_row_is_shown_as_vagrant_printed_it() -> None:
    error = error_of(["up"], [], (RECORDED / "early-end.stderr").read_text())
    assert type(error) is errors.BoxBroken
    assert 'vagrant up: The "metadata.json" file for the box' in str(error)


def test_a_crash_of_a_parallel_run_keeps_its_reason() -> None:
    text = "Please report this as a bug:\n\nLog level must be in 0..8\n\n/lib/logger.rb:8:in `default'\n"
    error = str(error_of(["up"], [Row(1, "", "error-exit", ("Vagrant::Errors::BatchMultiError", text))], ""))
    assert "Log level" in error and "logger.rb" not in error


def test_a_failure_without_a_message_is_an_error() -> None:
    assert "no error message" in str(error_of(["halt"], [], ""))


Stand = Callable[..., VagrantNodeDriver]


def stand_in(folder: Path, program: str, script: str) -> None:
    """A program that takes the place of another, first on the PATH."""
    file = folder / "bin" / program
    file.parent.mkdir(exist_ok=True)
    file.write_text(f"#!/bin/sh\n{script}")
    file.chmod(0o755)


@pytest.fixture
def vagrant(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Stand:
    """A driver whose vagrant is a stand-in that prints a recording and notes what it was called with."""
    monkeypatch.setattr(state, "STATE", tmp_path / "state")
    monkeypatch.setattr(state, "RUN", tmp_path / "run")
    monkeypatch.setenv("PATH", f"{tmp_path}/bin:/usr/bin:/bin")
    monkeypatch.setenv("VAGRANT_LOG", "debug")
    (tmp_path / "t.yml").write_text(TOPOLOGY)

    def stand(recording: str, made: bool = True, code: int = 0, provider: str = "libvirt") -> VagrantNodeDriver:
        noted = f'echo "${{VAGRANT_LOG+set}}$VAGRANT_DOTFILE_PATH $*" >> {tmp_path}/calls'
        stand_in(tmp_path, "vagrant", f"{noted}\ncat {RECORDED / recording}\nexit {code}\n")
        if made:
            here = project.recorded_or_new(NAME, provider)
            here.network.remember(IPv4Network("10.141.239.0/24"))
            Path(here.dotfile).mkdir(exist_ok=True)
            addresses = {"redis-1": "10.141.239.133", "redis-2": "10.141.239.36"}
            declared = declaration_in(tmp_path / "t.yml")
            machines = {name: replace(each, address=addresses[name]) for name, each in declared.machines.items()}
            here.remember(replace(declared, machines=machines))
        driver: VagrantNodeDriver = get_driver("vagrant")(
            NAME, ex_provider=provider, ex_topology=str(tmp_path / "t.yml")
        )
        return driver

    return stand


def note(made: project.Project, machine: str) -> None:
    """As vagrant notes what a machine of its is called."""
    noted = Path(made.dotfile) / "machines" / machine / made.provider / "id"
    noted.parent.mkdir(parents=True)
    noted.write_text(f"primetime_{NAME}_{machine}")


def calls(tmp_path: Path) -> Sequence[str]:
    noted = tmp_path / "calls"
    return noted.read_text().splitlines() if noted.exists() else []


def test_nodes_are_listed_with_address_and_state_by_one_call(vagrant: Stand, tmp_path: Path) -> None:
    nodes = vagrant("status-running").list_nodes()
    found = [(node.name, node.state, node.private_ips) for node in nodes]
    assert found == [
        ("redis-1", NodeState.RUNNING, ["10.141.239.133"]),
        ("redis-2", NodeState.RUNNING, ["10.141.239.36"]),
    ]
    assert calls(tmp_path) == [f"{tmp_path}/state/{NAME}/vagrant --machine-readable status"]


def test_deleted_machines_are_not_listed(vagrant: Stand) -> None:
    assert vagrant("status-none").list_nodes() == []


def test_a_frozen_machine_exists_but_does_not_run(vagrant: Stand) -> None:
    node = vagrant("status-frozen").list_nodes()[0]
    assert (node.state, node.extra["state"]) == (NodeState.PAUSED, "frozen")


def test_the_state_of_containers_is_that_of_lxc(vagrant: Stand, tmp_path: Path) -> None:
    driver = vagrant("status-none", provider="lxc")
    for machine in ("redis-1", "redis-2"):
        note(project.recorded_or_new(NAME, "lxc"), machine)
    stand_in(tmp_path, "lxc-info", f'test "$2" = primetime_{NAME}_redis-1 && echo "State:          FROZEN"\n')
    found = [(node.name, node.state, node.extra["state"], node.private_ips) for node in driver.list_nodes()]
    assert found == [("redis-1", NodeState.PAUSED, "frozen", ["10.141.239.133"])]
    assert calls(tmp_path) == []


def test_vagrant_is_not_called_for_a_topology_that_it_never_created(vagrant: Stand, tmp_path: Path) -> None:
    assert vagrant("status-running", made=False).list_nodes() == []
    assert calls(tmp_path) == []


def test_a_failed_call_raises_vagrant_s_error(vagrant: Stand) -> None:
    with pytest.raises(VagrantError, match="another process is already executing"):
        vagrant("up-locked", code=1).list_nodes()


def test_machines_are_removed_in_one_call(vagrant: Stand, tmp_path: Path) -> None:
    driver = vagrant("status-running")
    driver.ex_destroy_nodes(driver.list_nodes())
    assert calls(tmp_path)[1:] == [
        f"{tmp_path}/state/{NAME}/vagrant --machine-readable destroy --force --parallel redis-1 redis-2"
    ]


@pytest.mark.parametrize(("id_of_another", "machines"), [(True, 2), (False, 1)])
def test_an_undeclared_machine_stays_recorded_while_it_exists(
    vagrant: Stand, tmp_path: Path, id_of_another: bool, machines: int
) -> None:
    vagrant("status-running")
    made = project.recorded_or_new(NAME, "libvirt")
    if id_of_another:
        note(made, "redis-2")
    narrower = tmp_path / "narrower.yml"
    narrower.write_text(TOPOLOGY.replace("count: 2", "count: 1"))
    get_driver("vagrant")(NAME, ex_provider="libvirt", ex_topology=narrower).ex_create_network()
    assert [each.is_declared for each in made.declaration().machines.values()] == [True, False][:machines]


def test_machines_of_a_release_before_the_upgrade_stop_are_not_taken_for_absent(vagrant: Stand) -> None:
    driver = vagrant("status-none")
    folder = project.recorded(NAME).network.folder
    (folder / "machines.json").rename(folder / "topology.yml")
    with pytest.raises(PrimetimeError, match=r"with primetime 0\.12\.0 first"):
        driver.list_nodes()


def test_network_faults_are_refused_for_machines_that_are_no_containers(tmp_path: Path) -> None:
    driver = VagrantNodeDriver(NAME, ex_provider="libvirt")
    node: Any = SimpleNamespace(name="redis-1")
    assert not driver.ex_breaks
    with pytest.raises(PrimetimeError, match=r"redis-1 runs in vagrant:libvirt, .* the provider's own tools"):
        driver.ex_kill(node)


def test_a_provider_that_vagrant_lacks_is_refused() -> None:
    with pytest.raises(UsageError, match="vagrant:docker is not a provider: choose one of lxc, virtualbox"):
        VagrantNodeDriver(NAME, ex_provider="docker")


@pytest.mark.usefixtures("no_local_hosts")
def test_the_provider_of_existing_machines_is_remembered(vagrant: Stand, tmp_path: Path) -> None:
    vagrant("status-running", provider="lxc")
    topology = load("demo")
    assert providers.provider_of(topology) == "nspawn"
    (tmp_path / "t.yml").write_text(TOPOLOGY.replace("vagrant:lxc", "nspawn"))
    assert providers.provider_of(load(str(tmp_path / "t.yml"))) == "vagrant:lxc"
    with pytest.raises(
        UsageError, match=r"already runs in vagrant:lxc, not nspawn: remove it first with bin/primetime down"
    ):
        providers.choose(load(str(tmp_path / "t.yml")), "nspawn")


def test_a_misspelt_provider_is_refused_with_a_suggestion() -> None:
    with pytest.raises(UsageError, match="--provider vagrant:lcx: unknown provider: did you mean vagrant:lxc"):
        providers.choose(load("demo"), "vagrant:lcx")


@pytest.fixture
def enlarged(vagrant: Stand, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> VagrantNodeDriver:
    """Two running machines of 256 MiB, which the topology now declares with 512."""
    vagrant("status-running")
    for machine in ("redis-1", "redis-2"):
        note(project.recorded_or_new(NAME, "libvirt"), machine)
    stand_in(
        tmp_path,
        "vagrant",
        f"""cd {tmp_path}
        case $2 in halt) touch off-$3 ;; up) rm -f off-$3 ;; esac
        [ $2 = status ] ||
            echo $2 $3 $(echo ${project.MACHINES} | grep -o 'memory_mb[^,]*' | uniq | tr -d '"') >>calls
        for name in redis-1 redis-2; do echo 1,$name,state,$([ -e off-$name ] && echo shutoff || echo running); done
        """,
    )
    monkeypatch.setattr(ssh_config, "admit", lambda *_: None)
    (tmp_path / "t.yml").write_text(TOPOLOGY.replace("256", "512").replace("lxc", "libvirt"))
    return get_driver("vagrant")(NAME, "libvirt", tmp_path / "t.yml", ex_nodes=["redis-1", "redis-2"])


def test_a_machine_keeps_its_size_until_it_boots_with_the_new_topology(
    enlarged: VagrantNodeDriver, tmp_path: Path
) -> None:
    topology = load(str(tmp_path / "t.yml"))
    enlarged.ex_create_nodes(["redis-1"])  # records the new topology, but the machine is already running
    assert host_differences.resized(topology) == dict.fromkeys(("redis-1", "redis-2"), "memory_mb 256 to 512")
    assert isinstance(enlarged, Resizes)
    enlarged.ex_resize(enlarged.list_nodes()[0], 512, None, 100)
    assert calls(tmp_path)[1:] == ["halt redis-1 memory_mb: 512", "up redis-1 memory_mb: 512"]
    assert [node.extra["memory_mb"] for node in enlarged.list_nodes()] == [512, 256]
    [refused] = map(str, host_differences.too_small(topology))
    assert refused.startswith("redis-2: it has 256 MiB, not 512")


def test_no_machine_is_restarted_for_a_size_that_vagrant_would_not_read(
    enlarged: VagrantNodeDriver, tmp_path: Path
) -> None:
    with pytest.raises(PrimetimeError, match="redis-1 is declared with another size"):
        enlarged.ex_resize(enlarged.list_nodes()[0], 1024, None, 100)
    assert calls(tmp_path) == []


@pytest.mark.parametrize("method", ["start_node", "stop_node", "reboot_node"])
def test_a_destroyed_node_is_not_created_again(vagrant, tmp_path, method):
    node = vagrant("status-running").list_nodes()[0]
    with pytest.raises(NodeNotFound):
        getattr(vagrant("status-none"), method)(node)
    assert all(call.endswith(" status") for call in calls(tmp_path))


def test_an_empty_list_does_not_mean_all_machines(enlarged, tmp_path):
    enlarged.ex_stop_nodes([])
    enlarged.ex_create_nodes([])
    assert calls(tmp_path) == []


def test_create_node_installs_a_key_and_warns_of_another_size(enlarged, tmp_path, caplog):
    stand_in(tmp_path, "ssh", f'echo "$*" >{tmp_path}/remote; echo ssh-ed25519 HOST')
    node = enlarged.create_node("redis-1", enlarged.ex_size(64), auth=NodeAuthSSHKey("ssh-ed25519 MINE"))
    assert "ssh-ed25519 MINE" in (tmp_path / "remote").read_text()
    assert "does not apply size:" in caplog.text
    assert (node.size.ram, node.image.id, [size.ram for size in enlarged.list_sizes()]) == (256, "bookworm", [512])
    assert enlarged.wait_until_running([node], timeout=5)[0][1] == node.private_ips
