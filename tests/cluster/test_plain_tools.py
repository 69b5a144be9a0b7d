"""pyinfra and pytest, as they stand, build and check a store whose parts are on different new hosts."""

import subprocess
import sys

import pytest

from primetime.core.paths import REPO
from tests.support.compared_checks import compare_built_in
from tests.support.hosts.edited_cluster import Edited

pytestmark = pytest.mark.release

TOPOLOGY = {
    **{"name": "test-plain-tools", "provider": "nspawn", "image": "bookworm", "shows": ["quiz"]},
    "groups": {
        "tables": {"roles": ["hbase/master", "hbase/regionserver", "hbase/thrift"], "count": 1, "memory_mb": 2048},
        "files": {"roles": ["hdfs/namenode", "hdfs/datanode"], "count": 1, "memory_mb": 1024},
        "quorum": {"roles": ["zookeeper"], "count": 1, "memory_mb": 512},
    },
    "settings": {"hdfs_replication": 1},
}


def test_pyinfra_builds_a_cluster_that_passes_in_pytest_and_that_converge_does_not_change(tmp_path):
    cluster, inventory = Edited.of(tmp_path, TOPOLOGY), tmp_path / "inventory.py"
    inventory.write_text((REPO / "inventories/demo.py").read_text().replace('"demo"', repr(str(cluster.topology))))
    try:
        cluster.run("up", "--yes")
        command = [sys.executable, "-m", "pyinfra", "-y", inventory, "deploy.py"]
        done = subprocess.run(command, cwd=REPO, capture_output=True, text=True)
        assert done.returncode == 0, done.stderr[-3000:]
        results = compare_built_in(cluster, tmp_path)
        assert ("tables-1", "primetime-hbase-master is running", "passed") in results
        assert [result for result in results if result[2] not in ("passed", "skipped")] == []
        assert cluster.json("converge")["changes"] == []
    finally:
        cluster.run("down", "--yes", "--purge")
