"""The complete topologies of the manual and of `init --ec2`, and the keys that `plan` misses in others."""

import re

import pytest
import yaml
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from primetime.core.errors import UsageError
from primetime.core.paths import REPO
from primetime.project.scaffolds.new_project import files_of
from primetime.providers.plan_warnings import plan_warnings, show_gaps
from primetime.shows.ready.declared import declared_by
from primetime.topology import load, parse
from primetime.topology.secrets import topology as secrets
from tests.support.docs.documented import block_with
from tests.support.docs.first_show_page import APPLY, EC2, PAGE, SERVERS, SERVERS_PAGE, STAGING

KEY = Ed25519PrivateKey.generate().public_key().public_bytes(Encoding.OpenSSH, PublicFormat.OpenSSH).decode()


def filled_in(text):
    return parse(text.replace("ssh-ed25519 AAAAC3Nz...", KEY), "t.yml")


@pytest.mark.parametrize("text", [EC2, SERVERS], ids=["ec2", "servers"])
def test_a_complete_topology_gets_no_warning_and_the_page_sets_its_secrets(text):
    declared = declared_by(topology := filled_in(text))
    [line] = plan_warnings(topology)
    assert line.startswith("show quiz needs") and declared.collectors["quiz"] < declared.hosts["collector"]
    given = {name for name, (_, secret) in secrets.declared(topology).items() if not secret.random_bytes}
    steps = (REPO / (PAGE if text == EC2 else SERVERS_PAGE)).read_text()
    assert {name for name in given if name not in steps} <= {"backup_key"}


def test_the_guide_sets_the_secrets_by_the_commands_that_tests_type_on_hosts():
    of_guide = [*block_with(PAGE, "certificate set"), *block_with(PAGE, "secret set")]
    assert (*of_guide, "primetime up --yes", "primetime converge") == APPLY


@pytest.mark.parametrize("text", [EC2, SERVERS], ids=["ec2", "servers"])
def test_the_page_s_staging_has_the_shows_of_production_and_neither_its_bucket_nor_its_pager(text, tmp_path):
    (tmp_path / "tv-production.yml").write_text(text.replace("ssh-ed25519 AAAAC3Nz...", KEY))
    (tmp_path / "staging.yml").write_text(STAGING)
    production, staging = (load(str(tmp_path / name)) for name in ("tv-production.yml", "staging.yml"))
    assert (staging.provider, staging.shows) == ("nspawn", production.shows)
    for setting in ("backup_to", "monitoring_notify", "collector_names"):
        assert production.settings[setting] and not staging.settings.get(setting)


def test_plan_names_each_key_of_the_page_that_a_timed_show_lacks():
    keys = re.findall(r"`(\w+)`", "".join(re.findall(r"(?m)^\| \[.*?\]", (REPO / PAGE).read_text())))
    lines = [line for line in plan_warnings(load("production")) if line.startswith("  ")]
    assert sorted(key for line in lines for key in line.partition(": ")[2].split(", ")) == sorted(keys)
    assert show_gaps(load("demo")) == []


def test_the_topology_of_init_is_that_of_the_page_once_its_placeholders_are_uncommented():
    files = files_of("tv", {"region": "eu-central-1", "image": "trixie", "controllers": "203.0.113.7/32"})
    text = re.sub(r"(?m)^( *)# (?=[a-z_]+: )", r"\1", files["inventories/tv-production.yml"])
    assert yaml.safe_load(text) == yaml.safe_load(EC2)


@pytest.mark.parametrize(
    ("change", "problem"),
    [
        ({"acm_certificate": "request"}, "forbids acm_certificate"),
        ({"settings": {"collector_certificate": "given", "collector_plain": True}}, "forbids plain HTTP"),
        ({"settings": {"collector_plain": False}}, "forbids plain HTTP"),
        ({"public_controllers": "all"}, "gives controllers only ssh"),
    ],
)
def test_only_hardened_refuses_an_unencrypted_way_in(change, problem):
    data = yaml.safe_load(EC2) | change
    filled_in(yaml.safe_dump(data | {"hardened": False}))
    with pytest.raises(UsageError, match=problem):
        filled_in(yaml.safe_dump(data))
