"""When `demo` runs processes instead of hosts, and what `doctor` says about it."""

import pytest

from primetime.core import ssh
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.paths import REPO, process_folder
from primetime.inventory import providers
from primetime.providers import doctor
from primetime.providers.doctor import fallback, host
from primetime.topology import as_processes, load
from primetime.workflows.commands import NEEDS_HOSTS
from primetime.workflows.demo.local import topology_for
from primetime.workflows.guards.changing import changing

V1 = "40 36 0:36 {root} /sys/fs/cgroup/memory {mode},relatime - cgroup cgroup rw,memory\n"
V2 = "46 36 0:42 / /sys/fs/cgroup/unified {mode},relatime - cgroup2 cgroup2 rw\n"


@pytest.fixture(autouse=True)
def machine_without_hosts(monkeypatch, tmp_path):
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path))
    monkeypatch.setattr(host, "why_no_hosts", lambda: "hosts need root")
    monkeypatch.setattr(fallback, "RUN", tmp_path / "run")
    for module in (fallback, providers):
        monkeypatch.setattr(module, "remembered", lambda name: "")


def test_the_demo_falls_back_with_its_reason():
    topology, reason = topology_for("demo")
    assert (topology.provider, reason) == ("processes", "hosts need root")


def test_a_provider_that_the_user_named_stays(tmp_path):
    (own := tmp_path / "own.yml").write_text((REPO / "inventories/demo.yml").read_text())
    assert topology_for("demo", "nspawn")[0].provider == topology_for(str(own))[0].provider == "nspawn"


def test_existing_hosts_stay(tmp_path):
    (tmp_path / "run/demo").mkdir(parents=True)
    assert topology_for("demo")[0].provider == "nspawn"


def test_privileges_give_hosts_unless_processes_exist(monkeypatch):
    for probe in ("why_no_hosts", "container_problems", "overlay_problem"):
        monkeypatch.setattr(host, probe, lambda *_: "")
    assert topology_for("demo")[0].provider == "nspawn"
    process_folder("demo").mkdir(parents=True)
    assert topology_for("demo")[0].provider == "processes"


def test_a_large_topology_keeps_its_collectors_and_one_of_each_store():
    declared, running = load("ha"), as_processes(load("ha"))
    assert len(running.in_group("collector")) == len(declared.in_group("collector"))
    assert [len(running.in_group(group)) for group in ("hbase_thrift", "redis", "zookeeper")] == [1, 1, 0]


def test_the_guard_and_ssh_refuse_what_needs_hosts():
    topology = as_processes(load("demo"))
    for action in NEEDS_HOSTS:
        with pytest.raises(UsageError, match="needs hosts"), changing(topology, action):
            pass
    with pytest.raises(UsageError, match="needs hosts"):
        ssh.command("", "redis-1", "true")


@pytest.mark.parametrize(("name", "verdict"), [("demo", doctor.WARNING), ("ha", doctor.BROKEN)])
def test_doctor_fails_for_missing_privileges_only_if_the_demo_would(name, verdict):
    [root] = [finding for finding in doctor.findings(load(name), name) if finding.check == "root"]
    assert root.verdict == verdict and root.mend


def test_doctor_reports_a_probe_that_fails(monkeypatch):
    def refuse(*_):
        raise PrimetimeError("nft list tables failed")

    monkeypatch.setattr(host, "why_no_hosts", lambda: "")
    monkeypatch.setattr(doctor, "gather", refuse)
    [finding] = doctor.findings(load("ha"), "ha")
    assert finding.verdict == doctor.BROKEN and "nft" in finding.found


def test_root_with_dockers_default_capabilities_lacks_two():
    assert host.missing_capabilities("CapEff:\t00000000a80425fb\n") == ["CAP_SYS_ADMIN", "CAP_NET_ADMIN"]
    assert host.missing_capabilities("CapEff:\t000001ffffffffff\n") == []


@pytest.mark.parametrize(
    ("mounts", "root", "mode", "fixes"),
    [
        (V1 + V2, "/", "rw", []),
        (V1, "/", "rw", ["/sys/fs/cgroup/unified"]),
        (V1 + V2, "/libpod_parent/libpod-1", "rw", ["private"]),
        (V2, "/", "ro", ["--privileged"]),
    ],
)
def test_the_control_groups_of_a_container(mounts, root, mode, fixes):
    assert [fix.split()[-1] for _, fix in host.cgroup_problems(mounts.format(root=root, mode=mode))] == fixes
