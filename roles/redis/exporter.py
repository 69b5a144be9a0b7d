"""Redis' metrics for Prometheus."""

import json

from pyinfra.api import deploy
from pyinfra.operations import apt, systemd

from primetime.converge import server_owner, systemd_unit, this_host
from primetime.converge.operations import secret_file, system_user
from primetime.topology.secrets.value import Value
from roles.redis.settings import Redis, RedisExporter

PASSWORDS = "/etc/primetime/redis/exporter.json"


@deploy("Redis exporter")
def redis_exporter() -> None:
    settings, service = this_host.settings(RedisExporter), "primetime-redis-exporter"
    apt.packages(name="Install Redis' exporter", packages=this_host.packages(RedisExporter))
    if not server_owner.keeps(settings.packages[0]):
        systemd.service(
            name="Stop the distribution's exporter", service=settings.packages[0], running=False, enabled=False
        )
    system_user(name="Create the user of Redis' exporter", user="redis-exporter")
    passwords = secret_file(
        name="Write the exporter's password for Redis",
        content=_passwords(f"{this_host.address()}:{this_host.settings(Redis).port}"),
        dest=PASSWORDS,
        user="redis-exporter",
        group="redis-exporter",
        mode="400",
    )
    systemd_unit.keep(
        service,
        "Redis' exporter",
        passwords,
        src=f"templates/redis/{service}.service.j2",
        new="password or unit",
        reads=PASSWORDS,
        exporter=settings,
        redis=this_host.settings(Redis),
        address=this_host.address(),
        passwords=PASSWORDS,
        within=this_host.network(settings.port),
    )


def _passwords(at: str) -> Value:
    """Return the exporter's password file. Newer versions look for an address with the user, older ones without it."""
    password = this_host.secret("redis_monitoring").text
    return Value(PASSWORDS, json.dumps({f"redis://{at}": password, f"redis://monitoring@{at}": password}))
