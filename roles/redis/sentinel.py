"""Redis with replicas and Sentinels: how a Redis follows the primary, and the Sentinels themselves."""

from pyinfra import host
from pyinfra.api import deploy
from pyinfra.api.operation import OperationMeta
from pyinfra.operations import apt, files, systemd

from primetime.converge import server_owner, systemd_unit, this_host
from primetime.converge.operations import rendered, secret_file
from primetime.data.storage import REDIS_PRIMARY
from primetime.rolespec.settings import from_data
from primetime.topology.store_limits import redis_clients
from roles.redis.settings import Redis, RedisSentinel

FOLDER = "/etc/primetime/redis"
DATA = "/var/lib/primetime-redis-sentinel"
FOLLOW_SCRIPT = f"{FOLDER}/follow"
REPLICA_PASSWORD = f"{FOLDER}/replica.password"
CONFIG = f"{FOLDER}/sentinel.conf"
USERS = f"{FOLDER}/sentinel.acl"
SENTINEL_PASSWORD = f"{FOLDER}/sentinel.password"
SCRIPT = f"{FOLDER}/sentinel"


def is_replicated() -> bool:
    """Whether all hosts of the role redis form one replicated Redis. Without Sentinels, each is independent."""
    return bool(this_host.peers("redis_sentinel"))


def replicas() -> int:
    return len(this_host.peers("redis")) - 1 if is_replicated() else 0


def hashes() -> dict[str, str]:
    """Return {user: SHA-256 of the password} for the users with which hosts of Redis log in to each other."""
    if not is_replicated():
        return {"replica": "", "sentinel": ""}
    return {
        "replica": this_host.secret("redis_sentinel_replica").sha256,
        "sentinel": this_host.secret("redis_sentinel_watch").sha256,
    }


def follow(config: str, data: str) -> list[OperationMeta]:
    """Let Redis follow the primary from its next start on. Returns the operations whose changes need a restart."""
    sentinel, port = from_data(RedisSentinel, host.data), from_data(Redis, host.data).port
    password = secret_file(
        name="Write the password of Redis' replicas",
        content=this_host.secret("redis_sentinel_replica"),
        dest=REPLICA_PASSWORD,
        user="redis",
        group="redis",
        mode="400",
    )
    script = files.template(
        name="Write the program that lets Redis follow the primary",
        src="primetime/agents/standalone/redis/follow.sh.j2",
        dest=FOLLOW_SCRIPT,
        mode="755",
        data=data,
        config=config,
        password=REPLICA_PASSWORD,
        sentinels=[peer.address for peer in this_host.peers("redis_sentinel")],
        sentinel_port=sentinel.port,
        watched=REDIS_PRIMARY,
        servers=[peer.address for peer in this_host.peers("redis")],
        address=this_host.address(),
        port=port,
    )
    return [password, script]


def install_cli(port: int) -> None:
    """Install primetime-redis-cli, which connects to `port` unless it is given another one."""
    files.template(
        name="Install primetime-redis-cli",
        src="primetime/agents/standalone/redis/cli.sh.j2",
        dest="/usr/local/bin/primetime-redis-cli",
        mode="755",
        redis=from_data(Redis, host.data),  # for a project's copy of the template
        address=this_host.address(),
        port=port,
        sentinel_port=from_data(RedisSentinel, host.data).port,
        sentinel_password=SENTINEL_PASSWORD,
    )


@deploy("Redis Sentinel")
def redis_sentinel() -> None:
    settings, service = this_host.settings(RedisSentinel), "primetime-redis-sentinel"
    apt.packages(name="Install Redis' Sentinel", packages=this_host.packages(RedisSentinel))
    if not server_owner.keeps("redis-server"):
        systemd.service(name="Stop the distribution's Redis", service="redis-server", running=False, enabled=False)
    users = secret_file(
        name="Write Sentinel's users",
        content=rendered(
            "templates/redis/sentinel.acl.j2",
            **hashes(),
            **{user: this_host.secret(f"redis_{user}").sha256 for user in ("shipper", "controller")},
        ),
        dest=USERS,
        group="redis",
        mode="640",
    )
    password = secret_file(
        name="Write Sentinel's password",
        content=this_host.secret("redis_sentinel_watch"),
        dest=SENTINEL_PASSWORD,
        user="redis",
        group="redis",
        mode="400",
    )
    config = files.template(
        name="Write sentinel.conf",
        src="templates/redis/sentinel.conf.j2",
        dest=CONFIG,
        mode="644",
        sentinel=settings,
        clients=redis_clients(this_host.declared_topology()),
        address=this_host.address(),
        data=DATA,
        watched=REDIS_PRIMARY,
    )
    files.directory(name="Create Sentinel's data folder", path=DATA, user="redis", group="redis", mode="700")
    sentinels = this_host.peers("redis_sentinel")
    script = files.template(
        name="Write the program that creates Sentinel's configuration",
        src="primetime/agents/standalone/redis/sentinel.sh.j2",
        dest=SCRIPT,
        mode="755",
        data=DATA,
        config=CONFIG,
        users=USERS,
        password=SENTINEL_PASSWORD,
        watched=REDIS_PRIMARY,
        port=from_data(Redis, host.data).port,
        servers=[peer.address for peer in this_host.peers("redis")],
        sentinels=[peer.address for peer in sentinels],
        sentinel_port=settings.port,
        quorum=len(sentinels) // 2 + 1,
    )
    systemd_unit.keep(
        service,
        "Redis' Sentinel",
        users,
        password,
        config,
        script,
        src=f"templates/redis/{service}.service.j2",
        new="configuration",
        reads=CONFIG,
        data=DATA,
        script=SCRIPT,
        within=this_host.network(settings.port),
    )
    if "redis" not in host.groups:
        install_cli(settings.port)
