"""What a command makes of the output and exit code of a host's tool. A local shell takes the place of ssh."""

import json

import pytest

from primetime.artifacts.release import Release
from primetime.core import notices, ssh
from primetime.core.errors import PrimetimeError
from primetime.core.messages import masking
from primetime.topology import parse
from primetime.topology.secrets import topology as secrets
from primetime.topology.secrets.quoting import HostMask
from primetime.workflows.app import deploy, hosts

TOPOLOGY = """\
name: shop
provider: nspawn
image: bookworm
shows: [quiz]
app: {name: page, source: page, secrets: {MAIL: given}}
groups: {web: {roles: [app/web], count: 1, memory_mb: 256}}
"""
SECRET = 'Wint3r"Passw0rd'
RELEASE = Release(None, "", "page", "v1", "python", "bookworm", ("release",))


@pytest.fixture
def process_with(tmp_path, monkeypatch):
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    topology, tool = parse(TOPOLOGY, "shop.yml"), tmp_path / "tool"
    secrets.store(topology).set({"MAIL": SECRET})
    monkeypatch.setattr(masking, "_concealed", {})
    monkeypatch.setattr(ssh, "command", lambda config, node, remote, **_: ["sh", "-c", remote])
    monkeypatch.setattr(hosts.Process, "tool", str(tool))
    monkeypatch.setenv("MAIL", SECRET)

    def process_with(script):
        tool.write_text(f"#!/bin/sh\n{script}\n")
        tool.chmod(0o755)
        return hosts.Process("web-1", "web", "", mask=HostMask(topology, topology.all_groups()))

    return process_with


def test_a_failed_migration_shows_no_secret(process_with):
    said = []
    with pytest.raises(PrimetimeError, match=r"exit code 1:\n--password=<secret MAIL>$"):
        deploy._migrate(process_with('echo "with $MAIL"; echo "--password=$MAIL" >&2; exit 1'), RELEASE, said.append)
    assert said[-1] == "web-1: with <secret MAIL>"


def test_the_log_in_a_status_shows_no_secret(process_with):
    status = json.dumps({"trouble": {"said": f"login with {SECRET}"}})
    assert process_with(f"printf %s '{status}'").status()["trouble"]["said"] == "login with <secret MAIL>"


def test_secrets_that_cannot_be_read_give_a_warning_and_the_output(process_with, monkeypatch):
    monkeypatch.setattr(notices, "send", (said := []).append)
    secrets.store(parse(TOPOLOGY, "shop.yml")).key.file.unlink()
    assert process_with("").mask("a line") == "a line"
    assert "may show them" in said[0]


@pytest.mark.parametrize(
    ("code", "message"), [(255, "failed with exit code 255"), (137, "was killed .* out of memory")]
)
def test_a_migration_s_exit_code_is_not_taken_for_that_of_ssh(process_with, code, message):
    with pytest.raises(PrimetimeError, match=f"web-1: the release's `release` process {message}"):
        deploy._migrate(process_with(f"exit {code}"), RELEASE, print)


def test_a_lost_connection_is_named(process_with, monkeypatch):
    monkeypatch.setattr(ssh, "command", lambda *_, **__: ["sh", "-c", "echo Connection reset >&2; exit 255"])
    with pytest.raises(PrimetimeError, match="web-1: cannot connect: Connection reset"):
        deploy._migrate(process_with(""), RELEASE, print)
