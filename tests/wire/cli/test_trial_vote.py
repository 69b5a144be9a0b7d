"""The curl line of `status` runs as it stands against a real collector, and never votes in a real show."""

import json
import shlex
import shutil
import subprocess
from contextlib import contextmanager

import pytest

from bench.ports import free_port
from primetime.certificates import own_authority
from primetime.core.errors import PrimetimeError
from primetime.inventory.model import HostAccess, Inventory
from primetime.topology import parse
from primetime.topology.secrets import topology as secrets
from primetime.topology.secrets.value import Value
from primetime.workflows.diagnosis import trial_vote
from tests.support.production import PRODUCTION
from tests.support.servers.collector_server import collector

pytestmark = pytest.mark.needs("curl")
TIMED = {"start": "2099-03-06 20:15", "time_zone": "Europe/Berlin", "lasts": "1h", "updates": 1000, "within": "5s"}


def declare(shows=("quiz", "drill"), **settings):
    keys = {
        "name": "trial",
        "provider": "nspawn",
        "image": "trixie",
        "partial": True,
        "shows": list(shows),
        "polls": {"final": ["it's a", "b"]},
        "groups": {"edge": {"roles": ["collector"], "count": 1, "memory_mb": 384}},
        "settings": {f"collector_{name}": value for name, value in settings.items()},
    }
    return parse(json.dumps(keys), "trial.yml")


def addresses_of(topology):
    inventory = Inventory(topology, {"edge-1": HostAccess("127.0.0.1", "", "", "")}, "", ())
    return trial_vote.find_addresses(inventory, {})


@contextmanager
def voting(**settings):
    """Yield a collector and its topology. Afterwards, the vote must be on its disk."""
    settings |= {"port": free_port(), "https_port": free_port()}
    with collector(shows=("quiz", "drill"), **settings) as server:
        yield server, declare(**settings)
        [vote] = map(json.loads, server.stored())
    assert (vote["show"], vote["data"]) == ("drill", {"poll": "final", "choice": "it's a"})


def cast(topology):
    [address] = addresses_of(topology)
    command = trial_vote.curl_command(topology, address)
    done = subprocess.run(command, shell=True, capture_output=True, text=True, timeout=60)
    assert done.stdout.startswith("HTTP/1.1 204"), command + done.stdout + done.stderr


@pytest.fixture(autouse=True)
def home_with_a_space_and_a_dead_proxy(tmp_path, monkeypatch):
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "my home"))
    for name in ("http_proxy", "https_proxy"):
        monkeypatch.setenv(name, f"http://127.0.0.1:{free_port()}")
    for name in ("no_proxy", "NO_PROXY"):
        monkeypatch.delenv(name, raising=False)


def test_the_line_votes_by_plain_http():
    with voting() as (_, topology):
        cast(topology)


def test_the_line_trusts_the_machines_own_authority():
    with voting(certificate="own") as (server, topology):
        shutil.copytree(server.root / "authority", own_authority.file().parent)
        cast(topology)


@pytest.mark.parametrize("names", [("vote.tv.test",), ()])
def test_the_line_asks_for_a_name_of_a_given_certificate_without_dns(names, monkeypatch):
    with voting(certificate="given", names=names) as (server, topology):
        given = own_authority.authority(server.root / "authority").issue(["vote.tv.test"], 2)
        server.stop()
        (server.root / "tls/certificate.pem").write_text(given)
        server.start()
        monkeypatch.setattr(secrets, "value", lambda _, name: Value(name, given))
        monkeypatch.setenv("CURL_CA_BUNDLE", str(server.root / "authority/certificate.pem"))
        cast(topology)


@pytest.mark.parametrize("tokens", ["required", "marked"])
def test_the_line_has_a_token_for_only_its_own_viewer_and_show(tokens, monkeypatch):
    monkeypatch.setattr(secrets, "value", lambda _, name: Value(name, "first"))
    with voting(tokens=tokens) as (server, topology):
        cast(topology)
        assert [segment for segment in server.segments() if segment.unverified] == []
        assert ".drill.trial." in trial_vote.curl_command(topology, addresses_of(topology)[0])


@pytest.mark.parametrize(
    ("shows", "chosen"),
    [
        (["quiz", "drill"], "drill"),
        ([{"name": "quiz", **TIMED}], "drill"),
        ([{"name": "drill", **TIMED}], "drill-rehearsal"),
        (["quiz", {"name": "drill", **TIMED}], ""),
        (["quiz"], ""),
    ],
)
def test_a_trial_goes_only_to_a_show_that_is_never_on_air(shows, chosen):
    assert trial_vote.trial_show(declare(shows)) == chosen


def test_without_such_a_show_the_error_says_how_to_get_one():
    topology = declare(["quiz"])
    with pytest.raises(PrimetimeError, match="add drill at the end of shows"):
        trial_vote.curl_command(topology, addresses_of(topology)[0])


def test_a_balancer_of_the_team_is_the_address_for_phones():
    topology = declare(certificate="given", names=["vote.example.org"], public_port=443)
    [address] = addresses_of(topology)
    assert shlex.split(trial_vote.curl_command(topology, address))[:3] == [
        "curl",
        "-i",
        "https://vote.example.org/events",
    ]


@pytest.mark.parametrize(("dns", "options"), [("dns: vote.example.org\n", []), ("", ["--connect-to", "::nlb.test:"])])
def test_on_ec2_the_line_needs_no_record_that_the_team_must_create(dns, options):
    topology = parse(PRODUCTION + dns, "production.yml")
    details = {"urls": {"collector": ["https://vote.example.org"]}, "balancers": {"collector": "nlb.test"}}
    inventory = Inventory(topology, {}, "", ())
    [address] = trial_vote.find_addresses(inventory, details)
    words = shlex.split(trial_vote.curl_command(topology, address))
    assert words[:-2] == ["curl", "-i", *options, "https://vote.example.org/events"]
    assert trial_vote.find_addresses(inventory, {"urls": {}}) == []
