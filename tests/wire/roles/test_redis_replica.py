"""A real replica that fails every sync is named by `verify`, and by the health check of `patch` and `roll`."""

from contextlib import closing
from types import SimpleNamespace

import pytest

from primetime.inventory.clients import redis as redis_client
from primetime.inventory.model import Inventory
from primetime.topology import load
from primetime.topology.secrets.value import Value
from roles.redis import health, verify
from tests.support.servers.redis_sentinels import PASSWORDS, Replicated
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release


def test_a_replica_without_a_copy_is_named_until_it_has_one(tmp_path, monkeypatch):
    inventory = Inventory(load("ha"), {}, "127.0.77.0/24", ())
    last = inventory.topology.in_group("redis")[-1]
    with closing(Replicated(tmp_path)) as cluster:
        primary, replica, _ = cluster.hosts
        monkeypatch.setattr(redis_client, "client_on", lambda _, node: (replica if node == last else primary).client())
        node = SimpleNamespace(
            address=replica.address,
            settings=lambda _: cluster.redis,
            secret=lambda name: Value(name, PASSWORDS["controller"]),
        )
        replica.kill()
        (copy := replica.folder / "dump.rdb").unlink(missing_ok=True)
        copy.mkdir()
        replica.start()
        wait_for(lambda: "Failed trying to rename" in (replica.folder / "log").read_text(), "a failed sync")

        problem = f"the Redis replica has not completed a sync with the primary {primary.address}"
        assert list(health.before_next_host(inventory)) == [f"{last.name}: {problem}"]
        with monkeypatch.context() as later, pytest.raises(AssertionError, match=problem):
            later.setattr(verify, "RESYNC_S", 0)
            later.setattr(verify, "MIN_RESYNC_S", 0)
            verify.test_is_the_primary_or_has_a_copy(node)

        copy.rmdir()
        verify.test_is_the_primary_or_has_a_copy(node)  # waits for the next sync
        assert list(health.before_next_host(inventory)) == []
