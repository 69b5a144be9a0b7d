"""A role of a project reads a secret that no class declares, and a replaced value comes back."""

import io
import sys

import pytest

import roles
from primetime.cli import _parser, secret
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.paths import PROJECT_VARIABLE, role_folders
from primetime.core.terminal.console import Console
from primetime.project.project_checks import own_secrets, templates
from primetime.project.scaffolds import own_role
from primetime.topology import idle_settings, load
from primetime.topology.secrets import topology as secrets
from primetime.workflows.credentials.secrets import list_secrets, rotate
from tests.support.projects import Project

pytestmark = pytest.mark.usefixtures("no_local_hosts")

TOPOLOGY = """\
name: lab
provider: nspawn
image: trixie
groups:
  first: {roles: [redis, playout], count: 1, memory_mb: 256}
  second: {roles: [ticker], count: 1, memory_mb: 256}
"""
ON_EC2 = """\
name: live
provider: ec2
region: eu-central-1
zones: [eu-central-1a, eu-central-1b]
image: trixie
network: 10.40.0.0/20
groups:
  first: {roles: [playout], size: m6i.large, cores: 2, memory_mb: 8192, count: 1}
"""
TICKER = "roles/ticker/deploy.py"


@pytest.fixture
def project(tmp_path, monkeypatch):
    project = Project(tmp_path / "tv", tmp_path)
    files = {"primetime.toml": 'topology = "lab"', "inventories/lab.yml": TOPOLOGY, TICKER: "print()"}
    for name, text in (files | own_role.files("playout")).items():
        project.write(name, text)
    monkeypatch.setenv(PROJECT_VARIABLE, str(project.folder))
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    monkeypatch.setattr(roles, "__path__", role_folders())
    return project


@pytest.fixture
def run(project, monkeypatch):
    def running(line, given=""):
        monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(given.encode())))
        words = line.split()
        assert secret.run(_parser(words).parse_args(words), Console()) == 0

    return running


def value(name):
    return secrets.value(load("lab"), name).text


def test_it_is_missing_until_a_person_sets_it(run):
    topology = load("lab")
    secrets.make_missing(topology)
    [warning] = own_secrets.warnings(topology)
    assert "playout_key of the role playout is not set" in warning and "secret set playout_key" in warning
    with pytest.raises(PrimetimeError, match="secret set playout_key"):
        secrets.check(topology)

    run("secret set playout_key", "issued\n")

    assert (value("playout_key"), list(own_secrets.warnings(topology))) == ("issued", [])
    assert "playout_key" in rotate(topology, every=True).not_rotated


def test_check_names_it_without_asking_aws(project):
    project.write("inventories/live.yml", ON_EC2)
    [note] = own_secrets.notes(load("live"))
    assert "playout_key" in note and list(own_secrets.warnings(load("live"))) == []


@pytest.mark.parametrize(
    ("code", "expected"),
    [
        ("this_host.secret('playout_key')", ["playout_key"]),
        ('key = this_host.secret(\n    "api_key",\n).text; a syntax error', ["api_key"]),
        ('print()  # this_host.secret("old_key")', []),
        ('vault.secret("a_key"); secret("b_key"); this_host.secret("ticker_" + name)', []),
        ('this_host.secret("redis_shipper"); this_host.secret("redis_shiper")', []),
    ],
)
def test_the_hosts_of_a_role_may_read_only_the_own_secrets_that_it_names(project, code, expected):
    project.write(TICKER, code)
    assert secrets.readable(load("lab"), ["ticker"]) == expected
    assert secrets.readable(load("lab"), ["playout"]) == ["playout_key"]


def test_an_unknown_name_leads_to_the_declaration(run):
    with pytest.raises(UsageError, match=r'has no secret other_key .*this_host\.secret\("ROLE_key"\)'):
        run("secret set other_key", "a")


def test_a_replaced_value_can_be_put_back_and_that_can_be_undone(run, capsys):
    run("secret set playout_key", "first")
    with pytest.raises(UsageError, match="has no previous value"):
        run("secret set playout_key --previous")
    run("secret set playout_key", "a mistake")
    for expected in ("first", "a mistake"):
        run("secret set playout_key --previous")
        assert value("playout_key") == expected
    assert "put back the previous value of playout_key" in capsys.readouterr().out
    assert not [entry.name for entry in list_secrets(load("lab")) if not entry.owner]


def test_a_rotated_value_cannot_be_put_back(run):
    run("secret set redis_shipper", "known elsewhere")
    run("secret rotate redis_shipper")
    with pytest.raises(UsageError, match="has no previous value"):
        run("secret set redis_shipper --previous")


@pytest.mark.parametrize(
    ("given", "template", "is_refused"),
    [
        ('this_host.secret("ticker_token")', "{{ token }}", True),
        ("key", "{{ token | trim }}", True),
        ("key.text", "{{ token }}", False),
        ("key", "{{ token.text }}", False),
        ("changed", "{{ token }}", False),
    ],
)
def test_check_finds_a_secret_that_files_template_would_not_write(project, given, template, is_refused):
    code = 'key = this_host.secret("ticker_token")\nchanged = this_host.secret("ticker_token")\n'
    code += f'changed = changed.text\nfiles.template("templates/a.j2", "/a", token={given})'
    project.write(TICKER, code)
    project.write("roles/ticker/templates/a.j2", template)
    found = ["deploy.py:4: files.template would write a placeholder" in text for text in templates.problems()]
    assert found == [True] * is_refused


@pytest.mark.parametrize(("key", "hint"), [("playout_ulr", "did you mean playout_url?"), ("playout_size", "remove it")])
def test_a_misspelt_setting_of_the_role_gets_the_name_that_it_reads(project, key, hint):
    project.write("inventories/lab.yml", f"{TOPOLOGY}settings: {{{key}: a}}")
    assert [problem.hint for problem in idle_settings.in_topology(load("lab"))] == [hint]
