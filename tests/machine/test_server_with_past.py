"""Roles on a server with a past. Its owner's checks pass at every step. The tests depend on their order."""

from contextlib import contextmanager
from dataclasses import dataclass

import pytest

from primetime.core.paths import REPO
from primetime.inventory.clients.warehouse import warehouse_of
from primetime.inventory.live import live
from primetime.project.role_matrix.hosts import BUILT_IN_ROLES, host_of
from primetime.rolespec.dependencies import daemons, label
from primetime.rolespec.settings import packages
from primetime.topology import load
from primetime.topology.secrets import topology as secrets
from tests.support.broadcasts import event, put
from tests.support.hosts.company_servers import FIRST, GATE, PORT, company
from tests.support.hosts.edited_cluster import Edited
from tests.support.hosts.server_with_past import Past
from tests.support.servers import hudson
from tests.support.waiting import CLUSTER_S, wait_for

pytestmark = [pytest.mark.release, pytest.mark.random_order(disabled=True)]

PREFIX, NODE = "10.47.187", "show-1"
LEFT_OUT = ("base", "jenkins", "hdfs_journalnode")  # a journal needs three hosts
EVERY = [label(group) for role in BUILT_IN_ROLES for group in daemons(role) if group not in LEFT_OUT]
WITH_JENKINS = ["collector", "redis", "monitoring", "jenkins"]  # on Debian 13, as Jenkins and its stand-in need


def topology(roles, ssh_config):
    gate, mail = f"{PREFIX}.10", {"to": "ops@example.org", "from": "tv@example.org", "tls": False}
    group = {"roles": roles, "memory_mb": 768, "hosts": [{"address": f"{PREFIX}.21"}]}
    document = {
        **{"name": "test-past", "provider": "ssh", "partial": True, "shows": ["quiz-1"], "groups": {"show": group}},
        **{"network": f"{PREFIX}.0/24", "controllers": [f"{gate}/32"]},
        "ssh": {"user": "ops", "port": PORT, "jump": "gate.example.org", "config": str(ssh_config)},
        "settings": {
            "base_allow": [f"in tcp 81 from {gate}", f"out tcp 514 to {gate}"],
            **{"hdfs_replication": 1, "monitoring_group_wait_s": 1, "monitoring_resend_s": 3},
        },
        "notify": {"page": "mail", "mail": {**mail, "server": f"{gate}:587"}},
    }
    if roles == EVERY:
        group["memory_mb"] = 6144
        document["app"] = {"name": "page", "source": "page", "queues": {"jobs": None}}
        document["backup"] = {"to": "s3://backups/nightly", "every": "1d"}
        document["audiences"] = {"voters": {"did": "vote", "in": "this one"}}
        document["settings"]["warehouse_engine"] = "spark"
    if "jenkins" in roles:
        group["memory_mb"], document["image"] = 2048, hudson.RELEASE
        document["settings"] |= hudson.settings() | {"jenkins_http_port": 8088}
    return document


@dataclass(frozen=True)
class Site:
    """`audit` has the findings of lynis before the claim."""

    past: Past
    cli: Edited
    audit: set[str]

    def with_settings(self, **settings):
        document, other = self.cli.document, Edited(self.cli.topology.with_name("changed.yml"))
        other.declare(document | {"settings": document["settings"] | settings})
        return other


@contextmanager
def prepared(roles, folders):
    release = hudson.RELEASE if "jenkins" in roles else "bookworm"
    with (
        company(
            "test-past-company", PREFIX, folders.mktemp("company"), count=1, memory_mb=8192, release=release
        ) as made,
        pytest.MonkeyPatch.context() as patch,
    ):
        patch.setenv("PRIMETIME_HOME", str(folders.mktemp("home")))
        operators = {"ops": (made.folder / "key.pub").read_text().strip()}
        cli = Edited.of(folders.mktemp("project"), topology(roles, made.ssh_config) | {"operators": operators})
        declared, past = load(str(cli.topology)), Past(made)
        if roles == EVERY:
            patch.setenv("AWS_ENDPOINT_URL_S3", "http://127.0.0.1:9")  # the server is gone before the first backup
            secrets.store(declared).set(host_of("backup").secrets)
        past.build(packages(declared.nodes[0].groups, release), ["lynis"])
        yield Site(past, cli, past.audit())


@pytest.fixture(scope="class", params=[EVERY, WITH_JENKINS], ids=["all_roles", "jenkins"])
def site(request, tmp_path_factory):
    with prepared(request.param, tmp_path_factory) as made:
        yield made


def test_every_role_is_tried_on_such_a_server():
    roles = {role.partition("/")[0] for role in (*EVERY, *WITH_JENKINS)}
    assert set(BUILT_IN_ROLES) - roles == {"base", "backup"}  # these come without being listed


class TestFromClaimToPurge:
    def test_the_owner_s_checks_pass_before_the_claim(self, site):
        assert site.past.failed_checks() == []

    def test_plan_lists_the_effects_on_the_owner(self, site):
        output = site.with_settings(base_allow=[], base_journal_max_mb=64).run("plan").stdout
        parts = ["closes tcp 81 of nginx", f"drops tcp 514 to {PREFIX}.10 of rsyslog", "deletes its oldest entries"]
        parts += ["sets net.ipv4.tcp_max_syn_backlog from 1024 to 4096", "redis-server", "table ip company"]
        assert [part for part in parts if part not in output] == []
        assert [part for part in ("somaxconn", "forwarding", "mirror", "converge stops") if part in output] == []

    def test_doctor_tries_a_forward_and_the_mirror(self, site):
        files = "/etc/ssh/sshd_config.d/0.conf", "/etc/apt/sources.list.d/gone.list"
        site.past.run(f"echo DisableForwarding yes >{files[0]}; echo deb http://GATE:3143 ./ >{files[1]}")
        try:
            site.past.run("systemctl restart ssh")
            verdicts = {check["check"]: check["verdict"] for check in site.cli.json("doctor", check=False)["checks"]}
        finally:
            site.past.run(f"rm {' '.join(files)}; systemctl restart ssh")
        assert (verdicts[f"{NODE} forwarding"], verdicts[f"{NODE} mirror"]) == ("broken", "warning")

    def test_they_pass_after_the_converge(self, site):
        site.cli.run("up", "--accept", "disturbed-services")
        if "jenkins_war" in site.cli.document["settings"]:
            site.past.company.console(FIRST, hudson.home_script(site.cli))
        site.cli.run("converge")
        if "audiences" in site.cli.document:  # Spark starts only for a job
            with warehouse_of(live(load(str(site.cli.topology)))) as postgres:
                put(postgres, [event(0, "quiz-1", "anna", "vote")])
            assert site.cli.json("audience", "settle", "quiz-1")["audiences"] == {"voters": 1}
        assert site.past.failed_checks() == []
        assert site.cli.json("converge")["changes"] == []

    def test_commands_pass_the_login_s_shell_and_greeting(self, site):
        output = site.cli.run("exec", "--", "echo", r"a\\b!").stdout
        output += site.cli.run("status").stdout + site.cli.run("patch", "--dry-run").stdout
        assert r"a\\b!" in output and "Welcome" not in output and "Take care" not in output

    def test_alert_mail_passes_the_firewall(self, site):
        site.cli.run("notify", "test")
        mail = "journalctl -u mail -o cat"
        wait_for(lambda: "To: ops@example.org" in site.past.company.console(GATE, mail), "it arrives", CLUSTER_S)

    def test_needrestart_restarts_only_the_owner_s_services(self, site):
        show = "systemctl show -P InvocationID nginx primetime-collector"
        before = site.past.run(show).split()
        site.past.run("cd /usr/sbin; cp -a nginx new; mv new nginx; needrestart -l -r a")
        assert [old == new for old, new in zip(before, site.past.run(show).split(), strict=True)] == [False, True]

    def test_they_pass_after_a_reboot(self, site):
        site.past.reboot()
        site.past.run("systemctl reload nftables")  # deletes all tables
        assert site.past.failed_checks() == []

    def test_verify_passes_and_each_new_finding_of_lynis_is_explained(self, site):
        new = sorted(site.past.audit() - site.audit)
        print(*new, sep="\n")
        site.cli.require_checks()
        page = (REPO / "docs/hosts/servers.md").read_text()
        assert [text for text in new if f"`{text.partition('|')[0]}`" not in page] == []

    def test_they_pass_after_the_purge(self, site):
        site.cli.run("down", "--purge", "--yes")
        assert site.past.failed_checks() == []
        if "jenkins_war" in site.cli.document["settings"]:
            site.past.run(f"rm -r {hudson.HOME}")  # it must stay, because the owner has created it
        assert site.past.run("find /etc /opt /var/lib /var/spool -name '*primetime*' ! -name 'stamp-*'") == ""
        assert site.past.run("sysctl -n net.ipv4.tcp_max_syn_backlog") == "1024"
