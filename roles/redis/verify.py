"""Checks of Redis, beyond running and listening. They connect from the control machine, which has the passwords."""

from contextlib import closing, suppress
from typing import Any

import pytest
import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from primetime.core.paths import page
from primetime.core.waiting import scale_by_load, wait_while
from primetime.data.storage import REDIS_PRIMARY
from primetime.data.storage.counts.client import Login, connect, routed
from primetime.data.storage.counts.replication import describe_broken_link, link_down_s
from primetime.verify import LiveNode, server_owner
from primetime.verify.host import Host
from primetime.verify.readiness import awaited
from primetime.verify.ssh_backend import read
from roles.redis.alerts import RESYNC_S
from roles.redis.settings import Redis, RedisExporter, RedisSentinel

GROUP = "redis"

# user → commands that it must be able to run, and commands that it must not
ALLOWED: dict[str, list[tuple[str, ...]]] = {
    "shipper": [("GET", "position:x"), ("EVALSHA", "0" * 40, "1", "position:x")],
    "monitoring": [("INFO",)],
    "controller": [("HGETALL", "count:x"), ("INFO",), ("CONFIG", "GET", "maxmemory")],
}
FORBIDDEN: dict[str, list[tuple[str, ...]]] = {
    "shipper": [("FLUSHALL",), ("KEYS", "*"), ("CONFIG", "SET", "maxmemory", "0"), ("GET", "other"), ("ACL", "LIST")],
    "monitoring": [("GET", "total:x"), ("SET", "total:x", "0"), ("FLUSHALL",), ("CONFIG", "GET", "*")],
    "controller": [("FLUSHALL",), ("SHUTDOWN",), ("CONFIG", "SET", "maxmemory", "0"), ("ACL", "SETUSER", "x")],
    "reload": [("GET", "total:x"), ("INFO",), ("ACL", "LIST")],
}

ANONYMOUS_COMMANDS = [("PING",), ("INFO",), ("GET", "total:x"), ("FLUSHALL",)]  # without a login
RESPONSE_TIMEOUT_S = 5
MIN_RESYNC_S = 20  # Redis does not say when a failover has made it a replica
SECRETS = [secret.name for secret in Redis.secrets]


def _connect_as(node: LiveNode, user: str) -> closing[Any]:
    login = Login(user, lambda: str(node.secret(f"redis_{user}").text))
    return closing(connect(login, host=node.address, port=node.settings(Redis).port))


def _config(node: LiveNode, key: str) -> str:
    with _connect_as(node, "controller") as controller:
        return str(controller.config_get(key)[key])


def _is_refused(client: Any, *words: str) -> bool:
    try:
        client.execute_command(*words)
    except redis.AuthenticationError:
        return True
    return False


def test_answers_ping(node: LiveNode) -> None:
    with _connect_as(node, "controller") as controller:
        assert controller.ping()


@awaited
def test_accepts_writes(node: LiveNode) -> None:
    """Redis refuses them if its memory or disk is full, or replicas are missing. With XX, no key is created."""
    with _connect_as(node, "controller") as controller:
        if controller.info("replication")["role"] == "master":
            try:
                controller.set("verify", "", xx=True)
            except redis.ResponseError as error:
                raise AssertionError(f"live counts stand still: {error}") from None


@awaited
def has_copied_the_primary(node: LiveNode) -> None:
    """A replica can take over only after its sync."""
    with _connect_as(node, "controller") as controller:
        assert not (problem := describe_broken_link(controller.info())), problem


def test_is_the_primary_or_has_a_copy(node: LiveNode) -> None:
    """Redis repairs a lost link itself, so this waits until the link has been down for RESYNC_S."""
    with _connect_as(node, "controller") as controller:
        if describe_broken_link(info := controller.info()):
            left_s = max(RESYNC_S - link_down_s(info), MIN_RESYNC_S)
            problem = wait_while(lambda: describe_broken_link(controller.info()), left_s)
            assert not problem, f"{problem}: see {page('runbooks/RedisReplicaBroken.md')}"


def test_evicts_no_keys(node: LiveNode) -> None:
    assert _config(node, "maxmemory-policy") == "noeviction"


def test_has_the_declared_memory_limit(node: LiveNode) -> None:
    assert int(_config(node, "maxmemory")) == node.settings(Redis).bound_mb(*node.memory()) << 20


def test_writes_an_append_only_file(node: LiveNode) -> None:
    assert _config(node, "appendonly") == "yes"


def test_refuses_commands_without_a_login(node: LiveNode) -> None:
    once = Retry(NoBackoff(), 0)  # the library would treat a refusal as a broken connection, and retry
    at: dict[str, Any] = {"host": node.address, "port": node.settings(Redis).port}
    with closing(routed(redis.Redis(**at, retry=once, socket_timeout=scale_by_load(RESPONSE_TIMEOUT_S)))) as stranger:
        answered = [command for command in ANONYMOUS_COMMANDS if not _is_refused(stranger, *command)]
    assert answered == []


def test_the_default_user_is_disabled(node: LiveNode) -> None:
    with _connect_as(node, "controller") as controller:
        assert [user.split()[2] for user in controller.acl_list() if user.startswith("user default ")] == ["off"]


def test_each_user_can_run_its_commands(node: LiveNode) -> None:
    for user, commands in ALLOWED.items():
        with _connect_as(node, user) as client:
            for command in commands:
                with suppress(redis.exceptions.NoScriptError):  # the command is allowed, but the script does not exist
                    client.execute_command(*command)


def test_no_user_can_run_forbidden_commands(node: LiveNode) -> None:
    permitted = []
    with _connect_as(node, "controller") as controller:
        for user, commands in FORBIDDEN.items():
            for command in commands:
                answer = controller.acl_dryrun(user, *command)
                if "no permissions" not in str(answer):
                    permitted.append(f"{user}: {' '.join(command)}")
    assert permitted == []


def test_stores_passwords_as_hashes_only(host: Host, node: LiveNode) -> None:
    users = host.file("/etc/primetime/redis/users.acl")
    assert (users.mode, users.user, users.group) == (0o640, "root", "redis")
    text = users.content_string
    assert [name for name in SECRETS if node.secret(name).sha256 not in text or node.secret(name).text in text] == []


def test_runs_as_its_own_user(host: Host) -> None:
    pid = host.check_output("systemctl show -P MainPID primetime-redis")
    assert host.check_output("stat -c %%U /proc/%s", pid) == "redis"


def test_past_ballots_are_removed_every_night(host: Host) -> None:
    timer = host.service("primetime-redis-tidy.timer")
    assert (timer.is_enabled, timer.is_running) == (True, True)
    assert host.check_output("systemctl show -P Result primetime-redis-tidy.service") == "success"


def test_the_distribution_s_redis_service_is_disabled(host: Host, node: LiveNode) -> None:
    server_owner.require_stopped(host, node, "redis-server")


@pytest.mark.daemon("redis_sentinel")
@awaited
def test_sees_every_redis_and_sentinel(node: LiveNode) -> None:
    login = Login("controller", lambda: str(node.secret("redis_controller").text))
    with closing(connect(login, host=node.address, port=node.settings(RedisSentinel).port)) as sentinel:
        masters: Any = sentinel.sentinel_masters()
    primary = masters[REDIS_PRIMARY]
    assert primary["flags"] == "master", f"it reports the primary {primary['ip']} as {primary['flags']}"
    seen = primary["num-slaves"] + 1, primary["num-other-sentinels"] + 1
    declared = len(node.peers("redis")), len(node.peers("redis_sentinel"))
    assert seen == declared, f"it sees {seen[0]} of {declared[0]} Redis hosts and {seen[1]} of {declared[1]} Sentinels"


@pytest.mark.daemon("redis_exporter")
@awaited
def test_exports_redis_metrics(host: Host, node: LiveNode) -> None:
    """Read from the host itself, since the port is open to monitoring only."""
    url = f"http://{node.address}:{node.settings(RedisExporter).port}/metrics"
    assert "redis_memory_used_bytes " in read(host, url)


@pytest.mark.daemon("redis_exporter")
def test_the_password_file_is_private(host: Host) -> None:
    passwords = host.file("/etc/primetime/redis/exporter.json")
    assert (passwords.mode, passwords.user) == (0o400, "redis-exporter")
