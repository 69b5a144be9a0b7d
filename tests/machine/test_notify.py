"""Notifications by the real Alertmanager of a host. ssh forwards the host's loopback to stand-ins of the services.

The webhook and mail are direct. Only a company's proxy, beside the host, reaches the other channels.
"""

import json
import shlex
import ssl
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import ExitStack
from dataclasses import dataclass, replace
from urllib.request import Request
from uuid import uuid4

import pytest
import yaml

from primetime.core import http_client, ssh
from primetime.inventory.live import live
from primetime.maintenance import notifications
from primetime.topology import load
from primetime.topology.secrets import topology as secrets
from tests.conftest import Cli
from tests.support.monitoring import channels as stand_in
from tests.support.servers.company_proxy import DOMAIN, PASSWORD, USER, CompanyProxy, company_proxy
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

NAME, NODE = "test-notify", "watch-1"
HTTP_PORT, MAIL_PORT = 8099, 8587
URL = f"http://127.0.0.1:{HTTP_PORT}"
OUTSIDE, PLAIN_OUTSIDE = f"https://api.{DOMAIN}", f"http://ping.{DOMAIN}"
SECRETS = {
    "base_proxy_password": PASSWORD,
    "monitoring_pagerduty_key": stand_in.PAGERDUTY_KEY,
    "monitoring_opsgenie_key": stand_in.OPSGENIE_KEY,
    "monitoring_slack_url": OUTSIDE + stand_in.SLACK_PATH,
    "monitoring_teams_url": OUTSIDE + stand_in.TEAMS_PATH,
    "monitoring_mail_password": stand_in.MAIL_PASSWORD,
    "monitoring_heartbeat_url": PLAIN_OUTSIDE + stand_in.HEARTBEAT_PATH,
}


@dataclass(frozen=True)
class Watch:
    cli: Cli
    channels: stand_in.Channels
    teams: list[str]
    ssh_config: str
    proxy: CompanyProxy

    def shell(self, script: str) -> str:
        return ssh.run(self.ssh_config, NODE, script)

    def fire(self, name: str, severity: str, says: str, topology: str = NAME, **more: str) -> None:
        """Send an alert as Prometheus does."""
        labels = {"alertname": name, "severity": severity, "topology": topology}
        alert = {"labels": labels, "annotations": {"says": says, "runbook": f"docs/runbooks/{name}.md"}, **more}
        address, port = live(load(str(self.cli.topology))).endpoint("monitoring", "alertmanager")
        url, body = f"http://{address}:{port}/api/v2/alerts", json.dumps([alert]).encode()
        http_client.urlopen(Request(url, body, {"Content-Type": "application/json"}), 60).close()

    def wait_for(self, channel: str, part: str) -> str:
        wait_for(lambda: bool(self.channels.texts(channel, part) or self.channels.refused), f"{channel} gets {part}")
        assert self.channels.refused == []
        return self.channels.texts(channel, part)[0]


def topology(release: str, teams: list[str], proxy: str) -> str:
    mail = {"to": "ops@example.org", "from": "tv@example.org", "server": f"localhost:{MAIL_PORT}"}
    notify = {
        **{"page": ["pagerduty", "opsgenie", "slack"], "ticket": ["opsgenie", "mail", *teams], "changes": "slack"},
        **{"heartbeat": True, "mail": {**mail, "user": stand_in.MAIL_USER}},
        **{"pagerduty": {"url": f"{OUTSIDE}/v2/enqueue"}, "opsgenie": {"url": OUTSIDE}},
    }
    head = {"name": NAME, "provider": "nspawn", "image": release, "shows": ["rehearsal"], "partial": True}
    settings = {"monitoring_webhook": URL + stand_in.WEBHOOK_PATH, "monitoring_group_wait_s": 1}
    settings |= {"monitoring_resend_s": 3, "monitoring_scrape_interval_s": 1}  # they set the time between two messages
    settings |= {"base_proxy": f"http://{USER}@{proxy}"}
    groups = {"watch": {"roles": ["monitoring"], "count": 1, "memory_mb": 256}}
    if release == "trixie":  # the long run has an app too
        groups["watch"] |= {"roles": ["monitoring", "app/web"], "memory_mb": 512}
        head["app"] = {"name": "page", "source": "page", "watch": "1s", "drain_within": "1s"}
    return yaml.safe_dump({**head, "notify": notify, "settings": settings, "groups": groups})


@pytest.fixture(scope="module", params=["bookworm", "trixie"])
def watch(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Watch]:
    folder, teams = tmp_path_factory.mktemp("topology"), ["teams"] if request.param == "trixie" else []
    cli, certificate, key = Cli(folder / f"{NAME}.yml"), folder / "mail.crt", folder / "mail.key"
    cli.topology.write_text(topology(request.param, teams, "localhost:3128"))
    make = "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=mail -addext subjectAltName=DNS:localhost"
    subprocess.run([*make.split(), "-out", certificate, "-keyout", key], check=True, capture_output=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    declared = load(str(cli.topology))
    secrets.store(declared).set({name: SECRETS[name] for name in secrets.declared(declared)})
    try:
        with stand_in.channels(context) as channels, ExitStack() as stack:
            cli.run("up", "--yes")
            config = live(declared).located[NODE].ssh_config
            bridge = ssh.run(config, NODE, "echo $SSH_CLIENT").split()[0]  # so the host's firewall must admit the proxy
            proxy = stack.enter_context(company_proxy(folder, channels.http_port, bridge))
            cli.topology.write_text(topology(request.param, teams, f"{bridge}:{proxy.port}"))
            made = Watch(cli, channels, teams, config, proxy)
            made.shell(f"echo {shlex.quote(certificate.read_text())} > /etc/ssl/certs/mail.pem")
            made.shell(f"echo {shlex.quote(proxy.authority.read_text())} > /etc/ssl/certs/outside.pem")
            ports = {HTTP_PORT: channels.http_port, MAIL_PORT: channels.mail_port}
            forwards = [f"-R127.0.0.1:{remote}:127.0.0.1:{local}" for remote, local in ports.items()]
            command = ["ssh", "-F", made.ssh_config, "-o", "ControlPath=none", *forwards, NODE, "echo; cat"]
            with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as forwarding:
                assert forwarding.stdout.readline()
                cli.run("converge")
                yield made
                forwarding.terminate()
    finally:
        assert cli.json("down", "--yes", "--purge")["left"] == []
        secrets.forget(declared)


def test_a_page_reaches_the_channels_for_pages_and_is_resolved_there(watch: Watch) -> None:
    watch.fire("SpoolOld", "page", "Events wait on <!channel> & " + "x" * 2000)
    assert json.loads(watch.wait_for("pagerduty", "SpoolOld"))["payload"]["severity"] == "critical"
    assert json.loads(watch.wait_for("opsgenie", "SpoolOld"))["priority"] == "P1"
    [message] = json.loads(watch.wait_for("slack", "SpoolOld"))["attachments"]
    assert message["title"] == f"[{NAME}] SpoolOld"
    assert message["text"].startswith("Events wait on &lt;!channel&gt; &amp; x")
    assert message["text"].endswith("Runbook: primetime help runbooks/SpoolOld.md")
    watch.wait_for("webhook", "SpoolOld")
    watch.fire("SpoolOld", "page", "Events wait.", endsAt="2020-01-01T00:00:00Z")
    watch.wait_for("pagerduty", '"event_action": "resolve"')
    watch.wait_for("slack", "SpoolOld is resolved")
    assert watch.channels.texts("mail", "SpoolOld") == []


def test_a_ticket_wakes_nobody(watch: Watch) -> None:
    watch.fire("RestoreUntested", "ticket", "No backup was restored.")
    assert watch.wait_for("mail", "RestoreUntested").startswith(
        f"tv@example.org to ops@example.org: [{NAME}] RestoreUntested\nNo backup was restored."
    )
    assert json.loads(watch.wait_for("opsgenie", "RestoreUntested"))["priority"] == "P3"
    for channel in ("webhook", *watch.teams):
        watch.wait_for(channel, "No backup was restored.")
    assert watch.channels.texts("pagerduty", "RestoreUntested") + watch.channels.texts("slack", "RestoreUntested") == []


def test_two_clusters_with_one_key_open_two_incidents(watch: Watch) -> None:
    for name in ("staging", "production"):
        watch.fire("TargetDown", "page", "It is down.", topology=name)
    events = [json.loads(watch.wait_for("pagerduty", f"[{name}] TargetDown")) for name in ("staging", "production")]
    assert events[0]["dedup_key"] != events[1]["dedup_key"]


def test_an_accepted_change_does_not_hide_a_silenced_page_or_a_missing_route(watch: Watch) -> None:
    alertmanager = notifications.alertmanager_of(live(load(str(watch.cli.topology))))
    url = "http://{}:{}/api/v2/silence".format(*alertmanager.address)
    silence = {"matchers": [{"name": "severity", "value": "page", "isRegex": False}], "createdBy": "a", "comment": "a"}
    body = json.dumps(silence | {"startsAt": "2020-01-01T00:00:00Z", "endsAt": "2100-01-01T00:00:00Z"}).encode()
    created = json.load(http_client.urlopen(Request(f"{url}s", body, {"Content-Type": "application/json"}), 60))
    not_converged = replace(alertmanager, routes=replace(alertmanager.routes, changes=("slack", "mail")))
    try:
        problems = {trial.channel: trial.problem for trial in not_converged.trial("a test")}
    finally:
        http_client.urlopen(Request(f"{url}/{created['silenceID']}", method="DELETE"), 60).close()
    assert problems["slack"].startswith("TrialPage is silenced")
    assert problems["mail"].startswith("Alertmanager does not send TrialChange there")
    assert problems["heartbeat"] == ""


def test_the_watchdog_of_prometheus_reaches_only_the_heartbeat(watch: Watch) -> None:
    watch.wait_for("heartbeat", "Alerts are delivered.")
    assert [name for name in list(watch.channels.got) if watch.channels.texts(name, "Watchdog")] == ["heartbeat"]


def test_only_outside_channels_use_the_proxy_and_alertmanager_hides_its_password(watch: Watch) -> None:
    watch.fire("DiskFull", "page", "It is full.")
    for channel, part in (("slack", "DiskFull"), ("webhook", "DiskFull"), ("heartbeat", "Watchdog")):
        watch.wait_for(channel, part)
    assert set(watch.proxy.passed) == {f"api.{DOMAIN}", f"ping.{DOMAIN}"}
    address, port = live(load(str(watch.cli.topology))).endpoint("monitoring", "alertmanager")
    with http_client.urlopen(f"http://{address}:{port}/api/v2/status", 60) as answer:
        status = answer.read().decode()
    assert "proxy_url" in status and PASSWORD not in status


def test_a_failed_converge_is_announced_in_the_channel_for_changes(watch: Watch) -> None:
    unit = "/etc/primetime/monitoring/pages/consoles"
    watch.shell(f"mv {unit} {unit}.kept && touch {unit}")
    try:
        assert watch.cli.run("converge", check=False).returncode == 1
    finally:
        watch.shell(f"rm -rf {unit} && mv {unit}.kept {unit}")
    watch.wait_for("slack", "A converge failed (run by ")
    assert [name for name in list(watch.channels.got) if watch.channels.texts(name, "ChangeFailed")] == ["slack"]


@pytest.mark.parametrize("watch", ["trixie"], indirect=True)
def test_deploys_and_rollbacks_are_announced(watch: Watch) -> None:
    source = watch.cli.topology.with_name("page")
    source.mkdir()
    versions = []
    for command in ("python -m http.server $PORT", "python -u -m http.server $PORT", "false"):
        (source / "Procfile").write_text(f"web: {command}\n")
        (source / "requirements.txt").touch()
        versions.append(watch.cli.json("app", "deploy", check=False).get("version"))
    watch.cli.run("app", "rollback")
    for says in (f"{versions[1]} of page is active", "The deploy of release", f"{versions[0]} is active again"):
        watch.wait_for("slack", says)


def test_keys_are_readable_only_by_alertmanager_and_a_second_converge_changes_nothing(watch: Watch) -> None:
    holders = watch.shell(
        f"grep -rl -e {stand_in.PAGERDUTY_KEY} -e {PASSWORD} /etc /var/log | xargs stat -c '%n %U %G %a'"
    )
    assert holders == "/etc/primetime/monitoring/alertmanager/alertmanager.yml root prometheus 640"
    assert watch.cli.json("converge")["changes"] == []


def test_a_trial_reports_for_each_channel_whether_it_was_accepted(watch: Watch) -> None:
    every = {"pagerduty", "opsgenie", "slack", "mail", "webhook", "heartbeat", *watch.teams}
    result = watch.cli.json("notify", "test")
    assert {each["channel"]: each["accepted"] for each in result["channels"]} == dict.fromkeys(every, True)
    assert {name for name in every if watch.channels.texts(name, "This is a trial")} == every
    watch.channels.revoked |= {"slack", "heartbeat"}
    with ThreadPoolExecutor() as pool:
        trial = pool.submit(watch.cli.run, "notify", "test", "--json", check=False)
        while not wait([trial], timeout=1).done:  # heartbeats fail during the webhook's trial
            watch.fire("Watchdog", "none", "Alerts are delivered.", topology=uuid4().hex)
    done = trial.result()
    problems = {each["channel"]: each["problem"] for each in json.loads(done.stdout.splitlines()[-1])["channels"]}
    assert (done.returncode, problems["pagerduty"], problems["mail"]) == (3, "", "")
    assert problems["webhook"] == ""
    assert "403" in problems["slack"] and "invalid_token" in problems["slack"] and "403" in problems["heartbeat"]
    assert "token-of" not in done.stdout + done.stderr
