"""`provider: ssh` on servers that something else has made, as a sudo user on port 2222 through a jump host.

The tests follow docs/hosts/servers.md and type its commands, so they depend on their order.
"""

import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

import pytest
import yaml

from primetime.core import connections
from primetime.drivers.ssh.on_server import STATE
from primetime.inventory.clients.redis import client_of
from primetime.inventory.live import live
from primetime.inventory.records import cluster_record
from primetime.topology import load
from tests.conftest import Cli
from tests.support.docs.documented import Shell, texts, typed
from tests.support.hosts.company_servers import FIRST, GATE, SECOND, STOP_SSHD, Company, company
from tests.support.removal import foreign_things
from tests.support.waiting import CLUSTER_S, wait_for

pytestmark = [pytest.mark.release, pytest.mark.random_order(disabled=True)]

PAGE, NAME, PREFIX = "docs/hosts/servers.md", "test-racks", "10.47.182"
START, INSPECT, DOWN, PURGE = (block.commands for block in typed(PAGE))
TOPOLOGY, ALLOW = (yaml.safe_load(text.replace("10.0.1.", f"{PREFIX}.")) for text in texts(PAGE, "yaml"))
# The company's own: a monitoring agent, a Redis on the role's port, and a file at a path that base writes.
AGENT = "systemd-run -q --unit agent python3 -m http.server 10050"
OWN_REDIS = """apt-get -qq update; apt-get -qq install --no-install-recommends redis-server >/dev/null
rm -rf /var/lib/apt/lists/*_*; sed -i 's/^bind .*/bind 0.0.0.0/' /etc/redis/redis.conf
systemctl restart redis-server; redis-cli save
echo '# ours' >/etc/sysctl.d/60-primetime.conf"""
VAULT = """from dataclasses import dataclass
from typing import ClassVar
from primetime.rolespec import Endpoint, RoleSettings

@dataclass(frozen=True)
class Vault(RoleSettings):
    group: ClassVar[str] = "vault"
    services: ClassVar[tuple[str, ...]] = ("primetime-vault",)

    def exposes(self):
        return [Endpoint("rpc", 10050, open_to=["controller"], users=["daemon"])]

SETTINGS = (Vault,)
"""
SESSIONS = """from pyinfra.operations import python, server
results = [
    server.shell("cat", _stdin="a"),
    server.shell("sleep 5; echo slow", _timeout=1, _ignore_errors=True),
    server.shell("(sleep 0.5; echo late) &"),
    server.shell("id -un", _stdin="unread" * 100_000),
    server.shell("test -t 1 && printf terminal", _get_pty=True),
]
python.call(lambda: print([each.stdout for each in results]))
"""
CHANGE_SSHD = """from io import StringIO
from pyinfra.operations import files
files.put(name="Configure sshd", src=StringIO("{line}\\n"), dest="/etc/ssh/sshd_config.d/own.conf")
"""


@dataclass(frozen=True)
class Operator:
    """An operator with a project folder. `first` has the state of each server before primetime came."""

    company: Company
    shell: Shell
    first: dict[str, set[str]]

    def declare(self, file: str = "racks", **changes: Any) -> Cli:
        """Write the page's topology, with some keys changed."""
        login = {**TOPOLOGY["ssh"], "config": str(self.company.ssh_config), **changes.pop("ssh", {})}
        path = self.shell.folder / "inventories" / f"{file}.yml"
        path.write_text(yaml.safe_dump({**TOPOLOGY, "name": NAME, "ssh": login, **changes}, sort_keys=False))
        return Cli(path)

    def refusal(self, verb: str, *words: str, code: int = 3, **changes: Any) -> str:
        """All output of a command that must fail with a changed topology."""
        done = self.declare("changed", **changes).run(verb, *words, check=False)
        assert done.returncode == code, done.stdout + done.stderr
        return done.stdout + done.stderr

    def connects(self, source: str, last_byte: int, port: int) -> bool:
        """Whether packets pass, also if nothing listens."""
        attempt = f"timeout 10 bash -c '</dev/tcp/{PREFIX}.{last_byte}/{port}' 2>/dev/null || echo $?"
        return self.company.console(source, attempt) != "124"

    @contextmanager
    def with_file(self, name: str, text: str) -> Iterator[None]:
        path = self.shell.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        try:
            yield
        finally:
            path.unlink()


@pytest.fixture(scope="module")
def operator(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Operator]:
    project = tmp_path_factory.mktemp("project")
    (project / "inventories").mkdir()
    with (
        company("test-company", PREFIX, tmp_path_factory.mktemp("company")) as made,
        pytest.MonkeyPatch.context() as patch,
    ):
        patch.setenv("PRIMETIME_HOME", str(tmp_path_factory.mktemp("home")))
        made.console(FIRST, AGENT)
        made.console(SECOND, OWN_REDIS)
        yield Operator(made, Shell(project, "racks"), {node: made.state(node) for node in (FIRST, SECOND)})


def test_doctor_names_what_each_server_lacks_and_changes_nothing(operator: Operator) -> None:
    edge = {**TOPOLOGY["groups"]["edge"], "memory_mb": 1 << 20}
    changes = {"groups": {**TOPOLOGY["groups"], "edge": edge}, "image": "trixie", "controllers": ["10.9.9.0/24"]}
    cli = operator.declare("changed", **changes, settings={"collector_port": 10050})
    checks = {each["check"]: each for each in cli.json("doctor", check=False)["checks"]}
    broken = {name for name, each in checks.items() if each["verdict"] == "broken"}
    assert broken == {"edge-1 login", "cache-1 login", "edge-1 memory", "edge-1 ports"}
    assert "Debian 12" in checks["edge-1 release"]["found"]  # behind `image`, which is only the target
    assert checks["edge-1 ports"]["found"] == "used: 10050 by agent"
    assert checks["edge-1 login"]["mend"] == f"add {PREFIX}.10/32 to controllers"
    assert checks["cache-1 services"]["found"] == "converge stops redis-server until down"
    assert checks["cache-1 peers"]["verdict"] == "ok"
    assert "10050 by agent" in operator.refusal("up", settings={"collector_port": 10050})
    assert {node: operator.company.state(node) for node in operator.first} == operator.first


def test_an_unknown_host_key_is_refused(operator: Operator) -> None:
    with operator.with_file("inventories/nobody", ""):
        assert "Host key verification failed" in operator.refusal("up", ssh={"known_hosts": "nobody"})


def test_a_server_with_others_files_in_primetime_s_folders_is_not_claimed(operator: Operator) -> None:
    operator.company.console(FIRST, "mkdir /opt/primetime")
    try:
        assert "has /opt/primetime of others" in operator.refusal("up")
    finally:
        operator.company.console(FIRST, "rmdir /opt/primetime")


def test_unclaimed_servers_are_not_converged(operator: Operator) -> None:
    assert "edge-1 is not claimed" in operator.refusal("converge")


def test_a_wrong_controllers_locks_nobody_out_of_a_new_server(operator: Operator) -> None:
    refused = operator.declare().run("up", check=False)
    assert refused.returncode == 2 and "on cache-1, converge stops redis-server" in refused.stderr
    operator.declare().run("up", "--accept", "disturbed-services")
    output = operator.refusal("converge", "--node", "edge-1", code=1, controllers=["10.9.9.0/24"])
    assert "so they are undone" in output and f"ssh comes from {PREFIX}.10 to port 2222" in output
    wait_for(lambda: not operator.company.console(FIRST, "nft list tables"), "the rules are gone", CLUSTER_S)
    operator.company.console(FIRST, "test ! -e /etc/primetime/base/firewall.nft")
    assert operator.connects(GATE, 21, 2222)


def test_the_page_leads_to_verified_servers_and_a_second_run_changes_nothing(operator: Operator) -> None:
    cli = operator.declare()
    operator.shell.run(*START, *INSPECT)
    assert cli.json("up")["changed"] == 0
    assert cli.json("converge", "--no-cache")["changed"] == 0
    assert cli.ssh("cache-1", "id -un; echo $SUDO_USER").split() == ["root", "ops"]
    with client_of(live(load(str(cli.topology)))) as client:
        assert client.client_info()["addr"].startswith(f"{PREFIX}.22:")  # forwarded by the server's own sshd


def test_the_company_keeps_its_names(operator: Operator) -> None:
    names = operator.company.console(FIRST, "getent hosts wiki.corp.example cache-1").split()
    assert names == ["10.9.9.9", "wiki.corp.example", f"{PREFIX}.22", "cache-1"]


def test_a_converge_starts_sudo_for_a_few_sessions_and_not_for_each_command(operator: Operator) -> None:
    count = "journalctl --sync; journalctl -q -t sudo | grep -c COMMAND="
    before = int(operator.company.console(FIRST, count))
    assert operator.declare().json("converge", "--dry-run")["changed"] == 0
    assert 0 < int(operator.company.console(FIRST, count)) - before < 15  # it reads about a hundred facts


def test_base_allow_admits_the_company_s_agents(operator: Operator) -> None:
    assert not operator.connects(GATE, 21, 10050) and not operator.connects(FIRST, 10, 8140)
    operator.declare(**ALLOW).run("converge", "--node", "edge-1")
    assert operator.connects(GATE, 21, 10050) and operator.connects(FIRST, 10, 8140)
    assert not operator.connects(FIRST, 10, 8141)


def test_a_wrong_controllers_leaves_the_earlier_rules(operator: Operator) -> None:
    rules = "nft list ruleset; cat /etc/primetime/base/firewall.nft"
    before = operator.company.console(FIRST, rules)
    assert "so they are undone" in operator.refusal("converge", "--node", "edge-1", code=1, controllers=["10.9.9.0/24"])
    wait_for(lambda: operator.company.console(FIRST, rules) == before, "the earlier rules apply", CLUSTER_S)


def test_the_sudo_user_reaches_a_port_that_is_closed_to_other_users(operator: Operator) -> None:
    edge = {**TOPOLOGY["groups"]["edge"], "roles": ["collector", "shipper", "vault"]}
    with operator.with_file("roles/vault/settings.py", VAULT):
        operator.declare(groups={**TOPOLOGY["groups"], "edge": edge}).run("converge", "--node", "edge-1")
    operator.company.console(FIRST, f"! runuser -u nobody -- bash -c '</dev/tcp/{PREFIX}.21/10050'")
    live(load(str(operator.declare().topology)))
    with connections.connect((f"{PREFIX}.21", 10050), CLUSTER_S) as connection:
        connection.sendall(b"HEAD / HTTP/1.0\r\n\r\n")
        assert connection.recv(12) == b"HTTP/1.0 200"


@pytest.mark.parametrize(("line", "code"), [("DenyUsers ops", 1), ("MaxAuthTries 5", 0)])
def test_a_change_of_sshd_stays_only_if_a_new_login_succeeds(operator: Operator, line: str, code: int) -> None:
    with operator.with_file("deploy.py", CHANGE_SSHD.format(line=line)):
        output = operator.refusal("converge", "--node", "edge-1", code=code)
    assert ("the change of /etc/ssh is undone" in output) == bool(code)
    assert (line.lower() in operator.company.console(FIRST, "sshd -T")) == (not code)


def test_each_command_of_a_deploy_has_its_own_session(operator: Operator) -> None:
    with operator.with_file("deploy.py", SESSIONS):
        assert operator.declare().run("converge").stdout.count("['a', '', 'late', 'root', 'terminal']") == 2


def test_another_topology_or_name_is_refused_and_changes_nothing(operator: Operator) -> None:
    assert f"belongs to the topology {NAME}" in operator.refusal("up", name="test-other")
    assert f"belongs to the topology {NAME}" in operator.refusal("down", "--purge", "--yes", name="test-other")
    groups = {"edge": TOPOLOGY["groups"]["edge"], "store": TOPOLOGY["groups"]["cache"]}
    assert "is cache-1 of this topology" in operator.refusal("up", groups=groups)
    operator.company.console(SECOND, "systemctl is-active primetime-redis")


def test_a_second_operator_shares_the_lock_and_the_records(
    operator: Operator, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    cli = operator.declare()
    cluster_record.write(load(str(cli.topology)), "note", "from the first")
    hold = "import sys; from primetime.providers.base import provider_for; from primetime.topology import load\n"
    hold += "with provider_for(load(sys.argv[1])).lock('roll'): print(flush=True); input()"
    pipes: dict[str, Any] = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen([sys.executable, "-c", hold, cli.topology], **pipes) as first:
        assert first.stdout.readline()
        monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path))
        assert "converge has to wait: `roll` (pid " in operator.refusal("converge", code=1)
        first.kill()
    assert cluster_record.read(load(str(cli.topology)), "note") == "from the first"
    assert cli.json("up")["changed"] == 0  # so the killed command's lock is free


def test_hosts_come_from_a_libcloud_driver(operator: Operator) -> None:
    source = {"libcloud": "nspawn", "names": "rack-1", "options": {"key": operator.company.name}}
    groups = {**TOPOLOGY["groups"], "edge": {"roles": ["collector", "shipper"], "memory_mb": 512, "hosts_from": source}}
    assert operator.declare("listed", groups=groups).json("up")["changed"] == 0
    assert f"{PREFIX}.21" in (operator.shell.folder / "inventories" / "listed.hosts.json").read_text()


def test_a_server_that_is_no_longer_declared_is_named_and_released_alone(operator: Operator) -> None:
    cli = operator.declare("changed", groups={"edge": TOPOLOGY["groups"]["edge"]})
    assert cli.json("plan")["undeclared"] == ["cache-1"]
    assert cli.json("down", "--node", "cache-1", "--yes")["data"] == {"cache-1": ["/var/lib/primetime-redis"]}
    assert cli.json("plan")["undeclared"] == []
    operator.company.console(SECOND, "systemctl is-active redis-server; ! systemctl is-active primetime-redis")
    operator.company.console(FIRST, "systemctl is-active primetime-collector")


def test_commands_go_on_without_a_server_that_does_not_answer(operator: Operator) -> None:
    cli = operator.declare()
    assert cli.json("up", "--accept", "disturbed-services")["changed"] == 1
    operator.company.console(FIRST, STOP_SSHD)
    try:
        result = cli.json("converge", check=False)
        assert result["down"] == ["edge-1"] and result["changed"] > 0
        assert "edge-1" in operator.refusal("down", "--dry-run")
    finally:
        operator.company.console(FIRST, "systemctl start ssh")


def test_down_removes_the_roles_and_keeps_their_data(operator: Operator) -> None:
    spool = operator.company.console(FIRST, 'grep -o \'"spool": "[^"]*\' /var/lib/primetime-roles.json').split('"')[-1]
    operator.company.console(FIRST, f"echo events >{spool}/kept; echo '10.9.9.8 later.corp.example' >>/etc/hosts")
    assert "add --yes" in operator.refusal("down", code=2)
    folders = ("/etc/primetime/collector", "/etc/primetime/base", "/opt/primetime")
    with foreign_things(partial(operator.company.console, FIRST), folders) as planted:
        assert {entry["path"] for entry in operator.declare().json("down", "--dry-run")["kept"]} == planted
        operator.shell.run(*DOWN)
    assert operator.company.console(FIRST, f"cat {spool}/kept; nft list tables 2>/dev/null || true") == "events"
    assert operator.company.console(FIRST, "systemctl list-units --plain --no-legend 'primetime*'") == ""
    operator.company.console(FIRST, "grep later.corp /etc/hosts; sed -i /later.corp/d /etc/hosts")
    assert f"has data of the topology {NAME}" in operator.refusal("up", name="test-other")


def test_after_a_purge_the_servers_are_as_they_were_found(operator: Operator) -> None:
    with foreign_things(partial(operator.company.console, SECOND), (), ["/var/lib/primetime-redis"]) as planted:
        assert {entry["path"] for entry in operator.declare().json("down", "--purge", "--dry-run")["kept"]} == planted
        operator.shell.run(*PURGE)
    for node, first in operator.first.items():
        assert sorted(operator.company.state(node) ^ first) == []
        operator.company.console(node, f"test ! -e {STATE}")
