"""An app is built with the topology's settings, and for the processors of its hosts."""

import platform

import pytest

from primetime.core import architectures
from primetime.core.architectures import AMD64, ARM64
from primetime.core.messages.progress import SILENT
from primetime.topology import parse
from primetime.workflows.app import releases

APP = """\
app:
  name: shop
  source: shop
  runtime: node
  env: {THEME: dark}
  packages: [ffmpeg]
  queues: {resize: {run: images}}
"""
ON_EC2 = """\
name: tv
provider: ec2
region: eu-central-1
zones: [eu-central-1a, eu-central-1b]
network: 10.40.0.0/20
controllers: [203.0.113.7/32]
shows: [quiz]
groups: {web: {roles: [app/web, app/worker], size: %s, cores: 2, memory_mb: 4096, count: 1}}
"""
LOCAL = """\
name: tv
provider: nspawn
shows: [quiz]
groups: {web: {roles: [app/web, app/worker], count: 1, memory_mb: 1024}}
"""


@pytest.fixture
def context_of(tmp_path, monkeypatch):
    """Returns the context that the build for a topology gets."""
    monkeypatch.setattr(releases.releases, "build", lambda *arguments: arguments[-1])

    def context_of(text):
        topology = parse(f"{text}{APP}image: bookworm\npartial: true", f"{tmp_path}/tv.yml")
        return releases.build(topology, SILENT)

    return context_of


def test_the_build_gets_the_app_s_variables_packages_and_queues(context_of):
    context = context_of(LOCAL)
    assert context.env == {"THEME": "dark"}
    assert [*context.packages] == ["ffmpeg"]
    assert context.queue_processes == ["images"]


@pytest.mark.parametrize(
    ("text", "system", "own", "is_arm64"),
    [
        pytest.param(ON_EC2 % "c7g.large", "Linux", AMD64, True, id="Graviton"),
        pytest.param(ON_EC2 % "c6i.large", "Linux", ARM64, False, id="Intel"),
        pytest.param(LOCAL, "Linux", ARM64, True, id="from Linux on arm64"),
        pytest.param(LOCAL, "Linux", AMD64, False, id="from Linux on amd64"),
        pytest.param(LOCAL, "Darwin", ARM64, False, id="from a Mac"),
    ],
)
def test_the_build_is_for_arm64_if_the_hosts_are(context_of, monkeypatch, text, system, own, is_arm64):
    monkeypatch.setattr(platform, "system", lambda: system)
    monkeypatch.setattr(architectures, "local", lambda: own)
    assert context_of(text).is_arm64 is is_arm64
