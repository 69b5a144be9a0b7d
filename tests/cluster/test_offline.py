"""With a filled cache, everything works without a network. Tested without any route or name server.

The demo starts in a shell whose proxy, PATH, umask, locale and time zone are all unusual.
"""

import json
import subprocess
import tempfile
from pathlib import Path
from typing import Any

import pytest

from primetime.core.paths import REPO, cache
from primetime.drivers.nspawn import cgroup, leftovers
from tests.conftest import Cli
from tests.support.docs.documented import texts

# A namespace that ends with its first process, and what is in it: no link but lo, no route, a resolver that is nowhere,
# and nothing of this machine's own hosts. sysfs anew, since it shows the links of the namespace that mounted it.
# One control group becomes the top of each hierarchy, or `doctor` would take the hosts of other tests for leftovers.
NAMESPACE = "test-isle-namespace"
GROUP = f"primetime/{NAMESPACE}"
ALONE = f"""
for hierarchy in $(findmnt --noheadings --list --types cgroup,cgroup2 --output TARGET); do
    [ -d "$hierarchy/{GROUP}" ] || continue
    echo 0 > "$hierarchy/{GROUP}/first/cgroup.procs"
    mount --bind "$hierarchy/{GROUP}/first" "$hierarchy"
done
mount --bind "$0" /var/lib
mount -t tmpfs tmpfs /run
mkdir /run/groups
mount --rbind /sys/fs/cgroup /run/groups
mount -t sysfs sysfs /sys
mount --rbind /run/groups /sys/fs/cgroup
echo nameserver 192.0.2.53 > /run/resolv.conf
mount --bind /run/resolv.conf "$(readlink -f /etc/resolv.conf)"
ip link set lo up
[ -z "$(ip route)" ]
exec unshare --cgroup sh -ec "$1"
"""
WITHIN = ("setpriv", "--pdeathsig", "KILL", "unshare", "--net", "--mount", "--pid", "--mount-proc", "--fork")
VERBS = ("demo", "converge", "verify", "demo reset", "down --yes")
PROXY = "http://127.0.0.1:9"  # refuses every connection
AWKWARD = {
    **dict.fromkeys(("http_proxy", "https_proxy", "all_proxy", "HTTP_PROXY", "HTTPS_PROXY"), PROXY),
    **{"no_proxy": "", "NO_PROXY": "", "PATH": "/usr/bin:/bin", "TZ": "Pacific/Chatham"},
    **{"LC_ALL": "POSIX", "LANGUAGE": "de", "PYTHONUTF8": "0", "PYTHONCOERCECLOCALE": "0"},
}
ROLES = (
    "collector, shipper, redis, zookeeper, hdfs/namenode, hdfs/datanode, hbase/master, hbase/regionserver, hbase/thrift"
)
METAL = f"""\
name: test-metal
provider: nspawn
image: bookworm
network: 10.47.243.0/24
shows: [quiz]
groups:
  one: {{roles: [{ROLES}], count: 1, memory_mb: 4096, addresses: [10.47.243.21]}}
"""
# The included file exists only while the stand-in does.
SSH_CONFIG = "Include /var/lib/primetime/test-metal/ssh_config\nHost one-1\n  HostName 10.47.243.21\n"
RACKS = f"""\
name: test-isle-racks
provider: ssh
network: 10.47.243.0/24
controllers: [10.47.243.1/32]
ssh: {{config: ssh_config}}
shows: [quiz]
groups:
  one: {{roles: [{ROLES}], memory_mb: 4096, hosts: [{{address: 10.47.243.21, reached_at: one-1}}]}}
"""


@pytest.mark.release
def test_the_demo_runs_and_resets_from_a_filled_cache_without_a_route(tmp_path: Path) -> None:
    topology = tmp_path / "test-island.yml"
    topology.write_text((REPO / "inventories" / "demo.yml").read_text().replace("name: demo", "name: test-island"))
    fill_the_cache(Cli(topology))
    first, *others = (command(verb, topology) for verb in VERBS)
    variables = " ".join(f"{name}={value}" for name, value in AWKWARD.items())
    lines = [f"(umask 077; {variables} {first})", *others]
    # in /var/lib, whose file system surely carries the layers of hosts
    with tempfile.TemporaryDirectory(prefix="primetime-test-", dir="/var/lib") as state:
        demo, converged, verified, reset, down = alone(Path(state), lines)
    assert (demo["certificate"]["acked"], demo["certificate"]["missing"]) == (100_000, 0)
    assert demo["stage"].startswith("http://127.0.0.1:")
    assert converged["changes"] == []  # from a usual shell
    assert verified["failed"] == []
    assert reset["seeded"]["sha256"] == demo["seeded"]["sha256"]
    assert down["left"] == []


@pytest.mark.release
def test_a_prepared_cache_serves_the_readme_s_topology_servers_and_a_restore_test(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Local hosts with Debian's packages of the same roles stand in for the servers, which have no mirror here."""
    small, metal, racks = (tmp_path / f"test-{name}.yml" for name in ("isle", "metal", "isle-racks"))
    [readme] = [text for text in texts("README.md", "yaml") if "name: small" in text]
    small.write_text(readme.replace("name: small", "name: test-isle"))
    metal.write_text(METAL)
    racks.write_text(RACKS)
    (tmp_path / "ssh_config").write_text(SSH_CONFIG)
    with (
        tempfile.TemporaryDirectory(prefix="primetime-test-", dir="/var/lib") as state,
        tempfile.TemporaryDirectory(prefix="primetime-test-", dir=cache().parent) as empty,
    ):
        for part in ("venv", "pycache", "m2"):  # the launcher's own, and Maven's, which only saves time
            if (cache() / part).exists():
                Path(empty, part).symlink_to(cache() / part)
        monkeypatch.setenv("PRIMETIME_CACHE", empty)
        [unprepared] = alone(Path(state), [f"{command('doctor', racks)} || true"])
        assert cache_finding(unprepared)["verdict"] == "warning"
        assert "the jars of the store, the programs for Python 3.11" in cache_finding(unprepared)["found"]
        fill_the_cache(Cli(small))
        Cli(racks).run("up", "--prepare")
        place = tmp_path / "backups"
        on_hosts = ("doctor", "up", "converge", "rehearse --updates 100 --in 20s", f"backup --to {place}", "down")
        on_servers = ("doctor", "up", "converge", f"backup --to {place}")
        lines = [
            *(command(verb, small) for verb in on_hosts),
            command("up", metal),
            f'"{REPO}/bin/primetime" ssh -t "{metal}" one-1 -- rm -r /opt/primetime',  # a server has no bundles yet
            *(command(verb, racks) for verb in on_servers),
            command("down --purge", metal),
            command(f"restore --drill --from {place}", small),
        ]
        results = alone(Path(state), lines)
    assert [cache_finding(result)["found"] for result in results if "well" in result] == [
        "has the declared downloads"
    ] * 2
    assert (results[-1]["events"], results[-1]["differ"]) == (100, [])


def cache_finding(doctor: dict[str, Any]) -> dict[str, Any]:
    [finding] = [check for check in doctor["checks"] if check["check"] == "cache"]
    return finding


def fill_the_cache(cli: Cli) -> None:
    try:
        cli.run("up", "--prepare")
    finally:
        cli.run("down", "--yes", "--purge")  # the network


def command(verb: str, topology: Path) -> str:
    return f'"{REPO}/bin/primetime" {verb} --json -t "{topology}"'


def alone(state: Path, lines: list[str]) -> list[dict[str, Any]]:
    """The results of these commands, one after the other, in a namespace of their own; each must exit 0."""
    script = "\n".join(lines)
    words = [*WITHIN, "--kill-child", "sh", "-ec", ALONE, str(state), script]
    cgroup.make(GROUP)
    try:
        done = subprocess.run(words, capture_output=True, text=True, stdin=subprocess.DEVNULL)
    finally:
        leftovers.sweep(NAMESPACE)  # also the group above it, if that is empty
    assert done.returncode == 0, f"{done.stdout[-9000:]}\n{done.stderr[-6000:]}"
    return [json.loads(line) for line in done.stdout.splitlines()]
