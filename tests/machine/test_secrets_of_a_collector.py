"""A collector with the recommended keys: what `roll --back` leaves it, and what its image would contain."""

import base64
import subprocess

import pytest
import yaml

from primetime.drivers.nspawn.state import Network
from primetime.providers import image_cleanup
from primetime.topology import load
from primetime.topology.secrets import topology as secrets
from roles.collector.deploy import CONF, TLS
from tests.conftest import Cli
from tests.support.first_show.steps import SITE, issue_certificate
from tests.support.guarded_cluster import KEY

pytestmark = pytest.mark.release

NAME, NODE = "test-kept-secrets", "edge-1"
SETTINGS = {"collector_certificate": "given", "collector_names": [SITE], "collector_plain": False}
SETTINGS |= {"collector_tokens": "marked", "collector_origins": ["https://www.show.test"]}
TOPOLOGY = {
    **{"name": NAME, "provider": "nspawn", "image": "bookworm", "partial": True, "shows": ["quiz"]},
    **{"operators": {"first": KEY}, "hardened": True, "protect_shows": True, "settings": SETTINGS},
    "groups": {"edge": {"roles": ["collector"], "count": 1, "memory_mb": 384}},
}


@pytest.fixture(scope="module")
def cli(tmp_path_factory):
    folder = tmp_path_factory.mktemp("collector")
    cli = Cli(folder / "t.yml")
    cli.topology.write_text(yaml.safe_dump(TOPOLOGY))
    issue_certificate(folder)
    files = [str(folder / name) for name in ("chain.pem", "key.pem")]
    done = cli.execute(["bin/primetime", "certificate", "set", *files, "-t", str(cli.topology)], cli.repository)
    assert done.returncode == 0, done.stderr
    with cli.converged():
        yield cli


def test_an_image_has_no_private_key_and_no_secret_in_any_form(cli, tmp_path):
    topology, root = load(str(cli.topology)), tmp_path / "disk"
    values = [secrets.value(topology, name).text for name in secrets.readable(topology, ["base", "collector"])]
    tar = "tar -C / -c --exclude var/lib/apt --exclude var/cache/apt etc home opt root var"
    root.mkdir()
    ssh = ["ssh", "-F", Network(NAME).ssh_config, NODE, tar]
    with subprocess.Popen(ssh, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as copy:
        subprocess.run(["tar", "-xC", root], stdin=copy.stdout, check=True)
    files = list((root / TLS.lstrip("/")).iterdir())
    forms = {"PRIVATE KEY-----", *values, *(base64.b64encode(value.encode()).decode() for value in values)}
    forms |= {line for file in files for line in file.read_text().splitlines() if len(line) > 40}
    for file in files:
        file.chmod(0o600)  # so that only the host's list names it

    def find_secrets():
        search = ["grep", "-rlF", "-f-", root]
        return set(subprocess.run(search, input="\n".join(forms), text=True, capture_output=True).stdout.split())

    assert len(files) == 3 and find_secrets() >= set(map(str, files))
    image_cleanup.clean(root, [value.encode() for value in values])
    assert find_secrets() == set() and (root / CONF.lstrip("/") / "nginx.conf").exists()


def test_going_back_restores_a_setting_but_keeps_a_new_show_and_a_rotated_secret(cli):
    def declare(**settings):
        cli.topology.write_text(
            yaml.safe_dump(TOPOLOGY | {"shows": ["quiz", "final"], "settings": SETTINGS | settings})
        )

    declare(collector_retry_after_s=17)
    cli.run("secret", "rotate", "collector_token_key")
    cli.run("roll", "--yes")
    assert "retry_after_s = 17" in cli.ssh(NODE, "cat", f"{CONF}/lua/collector/config.lua")
    assert f"{TLS}/tokens.keys" in cli.run("roll", "--yes", "--back").stderr
    declare()
    assert cli.json("converge")["changes"] == []
