"""Data that a host with other user ids has written, as on a disk that outlives its host, returns to its service."""

from pathlib import Path

import pytest

from tests.conftest import Cli

pytestmark = pytest.mark.release

TOPOLOGY = """\
name: test-owners
provider: nspawn
image: bookworm
shows: [quiz]
partial: true
groups:
  cache: {roles: [redis], count: 1, memory_mb: 192}
"""
DATA = "/var/lib/primetime-redis"


def test_a_converge_gives_all_files_of_a_data_folder_to_its_user(tmp_path: Path) -> None:
    (path := tmp_path / "t.yml").write_text(TOPOLOGY)
    with Cli(path).converged() as cli:
        earlier_host = f"systemctl stop primetime-redis; ln -s /etc/passwd {DATA}/link; chown -Rh 4242:4242 {DATA}"
        cli.ssh("cache-1", "sh", "-c", earlier_host)
        cli.run("converge")
        owners = cli.ssh("cache-1", "sh", "-c", f"find {DATA} -printf '%u:%g\\n'; stat -c %U /etc/passwd").split()
        assert len(owners) > 4
        assert (set(owners[:-1]), owners[-1]) == ({"redis:redis"}, "root")
        cli.run("verify", "--role", "redis")
        assert cli.json("converge")["changes"] == []
