"""Redis as a process of this user (provider `processes`)."""

from contextlib import suppress

from redis import RedisError

from primetime.artifacts import programs
from primetime.data.storage.counts.client import Login, connect
from primetime.drivers.processes.node import Service
from primetime.providers.processes.setup import NodeSetup
from roles.redis import values
from roles.redis.settings import Redis


def configure(node: NodeSetup) -> None:
    settings = values.with_client_limit(node.settings(Redis), node.inventory.topology)
    hashes, memory = values.password_hashes(node.secret), (node.spec.memory_mb, "hbase" in node.spec.groups)
    users = node.render("templates/redis/users.acl.j2", **hashes, replica="", sentinel="")
    node.files["users.acl"] = "".join(line for line in users.splitlines(keepends=True) if line.startswith("user "))
    node.files["redis.conf"] = node.render(
        "templates/redis/redis.conf.j2",
        **values.redis_conf(settings, node.address, memory, replicas=0),
        run_path=".",
        data_path=".",
    )
    command = [str(programs.SERVERS.folder / "bin/redis-server"), "redis.conf", "--supervised", "no"]
    node.services.append(Service("redis", command))
    node.after_start.append(lambda: node.wait_until("redis", lambda: _has_loaded(node, settings.port)))


def _has_loaded(node: NodeSetup, port: int) -> bool:
    """Whether Redis has loaded its data. It opens its port before that, and loading may fail."""
    login = Login("controller", lambda: node.secret("redis_controller").text)
    with suppress(RedisError), connect(login, host=node.address, port=port) as client:
        return bool(client.ping())
    return False
