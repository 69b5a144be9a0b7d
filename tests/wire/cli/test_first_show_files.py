"""The commands that need no host, with both topologies that the manual recommends."""

import json
import shutil
import subprocess
from datetime import timedelta

import boto3
import pytest
import yaml

from primetime.certificates import own_authority
from primetime.cli import _run, export
from primetime.core import paths
from primetime.core.terminal.console import Console
from primetime.drivers.ssh.site import FREE, ReachedServer, Site
from primetime.project.upgrade_trial import local_copy
from primetime.providers.plan_warnings import plan_warnings
from primetime.providers.servers import subject
from primetime.topology import parse
from roles.app.settings import AppWeb
from tests.support.docs import first_show_page as page
from tests.support.docs.documented import texts
from tests.support.first_show.steps import move_show
from tests.support.hosts.server_facts import SUITABLE
from tests.support.team import new_key

LOGIN = {"connection": "10.0.1.10 50000 10.0.1.21 22", "has_python": True}
BOTH = pytest.mark.parametrize("file", ["ec2", "ssh"], indirect=True)


@pytest.fixture
def file(request, tmp_path, monkeypatch):
    """The topology's file in a project, which is in use."""
    key = new_key(tmp_path / ".ssh/id_ed25519")
    data = page.filled_in({"ec2": page.EC2, "ssh": page.SERVERS}[request.param], {page.KEY: key})
    (file := tmp_path / f"project/inventories/{page.NAME}.yml").parent.mkdir(parents=True)
    file.write_text(yaml.safe_dump(data, sort_keys=False))
    (tmp_path / "project" / paths.PROJECT_FILE).write_text(f'topology = "{page.NAME}"\n')
    monkeypatch.setenv("PRIMETIME_CACHE", str(paths.cache()))
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv(paths.PROJECT_VARIABLE, str(tmp_path / "project"))
    # The page's addresses are not ours, so its servers are new ones that exist only as data.
    monkeypatch.setattr(Site, "_survey", lambda _, server, config: ReachedServer(server, config, FREE, **LOGIN))
    monkeypatch.setattr(subject, "read", read_new_server)
    return file


def read_new_server(topology, node, server, peers, is_doctor):
    facts = {"release": "trixie", "memory_mb": node.memory_mb, "addresses": [node.address]}
    return subject.Subject(topology, node, server, SUITABLE | facts | {"listeners": []}, 100.0, 160.0)


@pytest.fixture
def run(file, capsys):
    def run(*words, code=0):
        found = _run([*words, "--json"], Console(as_json=True, quiet=True))
        printed = capsys.readouterr()
        assert found == code, printed
        return json.loads(printed.out.splitlines()[-1])

    return run


@BOTH
def test_check_accepts_the_topology(run):
    assert page.NAME in run("check")["topologies"]


@pytest.mark.parametrize("file", ["ssh"], indirect=True)
def test_plan_claims_all_servers(run):
    planned = run("plan")
    assert (len(planned["steps"]), planned["refused"]) == (9, [])


@pytest.mark.parametrize("file", ["ec2"], indirect=True)
def test_plan_creates_the_hosts_on_ec2(run, account, file):
    account.declare(file.read_text())
    assert any("store-3" in step for step in run("plan")["steps"])


@pytest.mark.parametrize("file", ["ec2"], indirect=True)
def test_the_template_has_no_plain_listener_and_the_policy_names_the_backups(run):
    resources = run("export", "cloudformation")["Resources"].values()
    assert 443 in (ports := {each["Properties"]["Port"] for each in resources if each["Type"].endswith("::Listener")})
    assert ports.isdisjoint({80, 8080})
    assert "company-backups/shows" in json.dumps(run("export", "iam-policy", "--account", "123456789012"))


@pytest.mark.parametrize("file", ["ssh"], indirect=True)
@pytest.mark.parametrize("kind", ["cloudformation", "iam-policy"])
def test_an_export_for_aws_is_refused_for_servers(run, kind):
    assert "EC2" in run("export", kind, code=2)["error"]["message"].upper()


@BOTH
@pytest.mark.parametrize("tool", export.LOAD)
def test_a_load_plan_sends_to_the_show_for_rehearsals(run, tool):
    plan = run("export", tool, "--to", "https://vote.example.org")["plan"]
    assert "vote.example.org" in plan and "drill" in plan


@BOTH
def test_the_local_copy_has_a_certificate_and_no_way_to_the_real_cluster(file):
    original = local_copy.read(file, [paths.REPO])
    text = yaml.safe_dump(local_copy.copy_of(original, original, "trial").data)

    copy = parse(text, "copy.yml")

    assert copy.hardened and copy.settings["collector_tokens"] == "marked"
    assert "vote.example.org" not in text and "company-backups" not in text
    assert not copy.settings.get("collector_public_port")
    assert own_authority.authority().issue([*copy.settings["collector_names"], "10.0.0.1"], 1)


@pytest.fixture
def screen(file):
    """The same file with the second screen, and a show in three days."""
    data = page.with_second_screen(yaml.safe_load(file.read_text()))
    move_show(data, timedelta(days=3))
    file.write_text(yaml.safe_dump(data, sort_keys=False))
    shutil.copytree(paths.REPO / "examples/second-screen", file.parents[1] / "app")
    return file


@BOTH
def test_plan_has_no_warning_about_the_second_screen(screen):
    collectors, web_hosts = plan_warnings(parse(screen.read_text(), str(screen)))
    assert "collectors" in collectors and "web host" in web_hosts and "warning" not in collectors + web_hosts


@BOTH
def test_the_local_copy_of_the_second_screen_has_no_public_name(screen):
    original = local_copy.read(screen, [paths.REPO])
    copy = parse(yaml.safe_dump(local_copy.copy_of(original, original, "trial").data), "copy.yml")
    assert "play.example.org" not in copy.app.names


@pytest.mark.parametrize("file", ["ec2"], indirect=True)
def test_the_web_group_has_its_listener_record_and_actions_under_the_exported_policy(account, moto, screen):
    dns, balancing, scaling = (
        boto3.client(name, region_name="eu-central-1", endpoint_url=moto.url)
        for name in ("route53", "elbv2", "autoscaling")
    )
    zone, group = (
        dns.create_hosted_zone(Name="example.org", CallerReference="1")["HostedZone"]["Id"],
        f"{page.NAME}-web",
    )

    account.up(screen.read_text())

    [web] = [each for each in balancing.describe_load_balancers()["LoadBalancers"] if "web" in each["LoadBalancerName"]]
    listeners = balancing.describe_listeners(LoadBalancerArn=web["LoadBalancerArn"])["Listeners"]
    assert {each["Port"] for each in listeners} >= {80, 443}
    records = dns.list_resource_record_sets(HostedZoneId=zone)["ResourceRecordSets"]
    [record] = [each for each in records if (each["Name"], each["Type"]) == ("play.example.org.", "A")]
    assert web["DNSName"] in record["AliasTarget"]["DNSName"]
    actions = scaling.describe_scheduled_actions(AutoScalingGroupName=group)["ScheduledUpdateGroupActions"]
    assert sorted(each["MinSize"] for each in actions) == [2, 36] and account.authority.refused == []


@pytest.mark.needs("haproxy")
def test_haproxy_accepts_the_lines_for_the_second_screen(tmp_path):
    text = "".join([*texts(page.SERVERS_PAGE, "haproxy"), *texts(page.APP_PAGE, "haproxy")])
    (config := tmp_path / "haproxy.cfg").write_text(text)
    subprocess.run(["haproxy", "-c", "-f", config], check=True)
    assert f":{AppWeb.proxied_https_port}\n" in text and f"check port {AppWeb.port} " in text
