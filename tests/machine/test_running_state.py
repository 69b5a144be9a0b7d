"""Running state that differs from its file: `converge` never says "no changes"."""

import json

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from primetime.core.paths import REPO
from primetime.core.ssh.config import key_pair
from tests.conftest import Cli
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

STAYS, LEAVES = (key_pair(Ed25519PrivateKey.generate(), "laptop")[1].strip() for _ in range(2))
TOPOLOGY = f"""\
name: test-state
provider: nspawn
image: bookworm
partial: true
shows: [quiz]
groups:
  db: {{roles: [warehouse, collector, shipper], count: 1, memory_mb: 1024}}
operators:
  stays: {STAYS}
"""
FIREWALL = "Base | Restore the firewall's rules in the kernel"
SQL = "cd /; runuser -u postgres -- psql -h /run/primetime-warehouse -c"
STATE = f"nft -s list ruleset; {SQL} 'SELECT rolname, rolpassword FROM pg_authid ORDER BY 1'"


@pytest.fixture(scope="module")
def cli(tmp_path_factory):
    path = tmp_path_factory.mktemp("topology") / "t.yml"
    path.write_text(f"{TOPOLOGY}  leaves: {LEAVES}\n")
    with Cli(path).converged() as converged:
        yield converged


def shell(cli, script):
    return cli.ssh("db-1", "sh", "-ec", script)


def verify_failures(cli):
    done = cli.run("verify", "--role", "base", check=False)
    assert done.returncode == 3
    return done.stdout


@pytest.mark.parametrize(
    ("damage", "repair"),
    [
        ("nft flush ruleset", FIREWALL),
        ("nft insert rule inet primetime input accept", FIREWALL),
        (f"{SQL} \"ALTER ROLE reader PASSWORD 'mine'\"", "Warehouse | Restore the passwords and limits of the logins"),
    ],
    ids=["no firewall", "another rule", "another password"],
)
def test_a_converge_restores_running_state(cli, damage, repair):
    before = shell(cli, STATE)
    shell(cli, damage)
    assert [change["operation"] for change in cli.json("converge")["changes"]] == [repair]
    assert shell(cli, STATE) == before


def test_one_converge_repairs_a_service_that_crashes_while_it_starts(cli):
    shell(cli, "echo broken >>/etc/primetime/shipper/shipper.toml; systemctl restart --no-block primetime-shipper")
    wait_for(lambda: "start-post" in shell(cli, "systemctl show -P SubState primetime-shipper"), "the doomed start")
    operations = [change["operation"] for change in cli.json("converge")["changes"]]
    assert operations == ["Shipper | Write shipper.toml", "Shipper | Restart the shipper on its new configuration"]
    assert shell(cli, "systemctl is-active primetime-shipper").strip() == "active"


def test_verify_says_that_the_firewall_is_not_loaded(cli):
    shell(cli, "nft flush ruleset")
    assert "the firewall is not loaded" in verify_failures(cli)
    shell(cli, "systemctl reload primetime-firewall")


def test_the_drop_in_of_servers_restores_the_rules_after_nftables_service(cli):
    folder, text = "/run/systemd/system/nftables.service.d", (REPO / "templates/base/after-nftables.conf").read_text()
    shell(cli, f"mkdir {folder}; cat >{folder}/a.conf <<END\n{text}END\nsystemctl daemon-reload")
    for verb in ("start", "reload", "restart", "stop"):
        shell(cli, f"systemctl {verb} nftables")
        wait_for(lambda: "inet primetime" in shell(cli, "nft list tables"), f"the rules after a {verb}", 30)


def test_a_revoked_key_fails_each_converge_until_it_is_gone(cli):
    cli.topology.write_text(TOPOLOGY)
    assert cli.json("converge")["changed"] == 1
    assert cli.json("converge")["changes"] == []
    shell(cli, f"echo {LEAVES} >/root/.ssh/authorized_keys2")
    sentence = "leaves can still log in as root, by a line in /root/.ssh/authorized_keys2"
    for _ in range(2):
        [failure] = json.loads(cli.run("converge", "--json", check=False).stdout.splitlines()[-1])["failed"]
        assert failure["said"].startswith(sentence)
    assert sentence in verify_failures(cli)
    shell(cli, "rm /root/.ssh/authorized_keys2")
    cli.run("verify", "--role", "base")
