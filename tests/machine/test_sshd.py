"""The running sshd of a host offers no password and no weak algorithm, and a converge restores that."""

import pytest

from roles.base.sshd import DROP_IN
from tests.conftest import Cli

pytestmark = pytest.mark.release

TOPOLOGY = """\
name: test-sshd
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


def test_sshd_is_restricted_by_default(tmp_path):
    def find_weak():
        offers = cli.ssh("cache-1", "sh", "-c", OFFERS)
        assert "publickey" in offers
        return [word for word in WEAK if word in offers]

    (path := tmp_path / "t.yml").write_text(TOPOLOGY)
    with Cli(path).converged() as cli:
        assert find_weak() == []
        cli.ssh("cache-1", f"rm {DROP_IN} && systemctl restart ssh")
        assert find_weak() == WEAK
        assert cli.json("converge", "--dry-run")["changes"] == cli.json("converge")["changes"] != []
        assert (find_weak(), cli.json("converge")["changes"]) == ([], [])
