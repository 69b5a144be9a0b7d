"""`hardened` restricts the running sshd of a host, and its removal restores the defaults."""

import pytest

from tests.conftest import Cli

pytestmark = [pytest.mark.long, pytest.mark.gate]

TOPOLOGY = """\
name: test-hardened
provider: nspawn
image: bookworm
shows: [quiz]
partial: true
groups:
  cache: {roles: [redis], count: 1, memory_mb: 192}
"""
LOGIN = "ssh -vv -o BatchMode=yes -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null 127.0.0.1 true 2>&1"
OFFERS = f"{LOGIN} | sed -n '/peer server KEXINIT/,/MACs stoc/p; /can continue/p'; sshd -T | grep ^x11forwarding"
WEAK = ["nistp", "sha1", "password", "x11forwarding yes"]


def test_sshd_follows_the_key(tmp_path):
    (path := tmp_path / "t.yml").write_text(TOPOLOGY)
    with Cli(path).converged() as cli:
        for text, expected in ((f"{TOPOLOGY}hardened: true\n", []), (TOPOLOGY, WEAK)):
            path.write_text(text)
            assert cli.json("converge", "--dry-run")["changes"] == cli.json("converge")["changes"] != []
            offers = cli.ssh("cache-1", "sh", "-c", OFFERS)
            assert "publickey" in offers and [word for word in WEAK if word in offers] == expected
            assert cli.json("converge")["changes"] == []
