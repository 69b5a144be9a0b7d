"""How to make the checks of Redis fail."""

from roles.redis.settings import Redis
from tests.checks.breaking import CONVERGED, KEPT, Break, as_root, changed, commanded, mode

FOLDER = "/etc/primetime/redis"
WRITTEN = f"redis: {CONVERGED}Write Redis' users"
USERS = (WRITTEN, f"redis: {CONVERGED}Load Redis' changed users")


def configured(edit: str) -> Break:
    """Restart it on a copy of its configuration with this edit."""
    copy = f"{KEPT}/redis.conf"
    files = f"mkdir -p {KEPT}; cp -a {FOLDER}/redis.conf {copy}; sed -i '{edit}' {copy}"
    return commanded("primetime-redis", f"s#{FOLDER}/redis.conf#{copy}#", files=files)


def allowed(user: str, words: str, *also: str) -> Break:
    """Give one of its users other rights."""
    edit = f"s/^user {user} .*/& {words}/"
    return changed(f"{FOLDER}/users.acl", edit, *USERS, *also, reload="systemctl reload primetime-redis")


BREAKS = {
    "answers ping": allowed("controller", "-ping"),
    "accepts writes": configured("$ a min-replicas-to-write 5"),
    "is the primary or has a copy": configured("$ a replicaof 127.0.0.1 9"),
    "evicts no keys": configured("s/noeviction/allkeys-lru/"),
    "has the declared memory limit": configured("s/^maxmemory .*/maxmemory 50mb/"),
    "writes an append only file": configured("s/^appendonly yes/appendonly no/"),
    "refuses commands without a login": allowed("default", "on nopass", "redis: the default user is disabled"),
    "the default user is disabled": allowed("default", "on nopass", "redis: refuses commands without a login"),
    "each user can run its commands": allowed("monitoring", "-info", "redis/exporter: exports redis metrics"),
    "no user can run forbidden commands": allowed("monitoring", "+flushall"),
    "stores passwords as hashes only": mode(f"{FOLDER}/users.acl", "644", "640", *USERS),
    "past ballots are removed every night": Break(
        "systemctl stop primetime-redis-tidy.timer",
        "systemctl start primetime-redis-tidy.timer",
        (f"redis: {CONVERGED}Keep the removal of past ballots scheduled",),
    ),
    "runs as its own user": as_root("redis", "/var/lib/primetime-redis", "redis"),
    "the distribution's redis service is disabled": Break(
        "systemctl start redis-server",
        "systemctl stop redis-server",
        (f"redis: {CONVERGED}Stop the distribution's Redis",),
    ),
    "matches the declaration": mode(
        f"{FOLDER}/redis.conf",
        "644",
        "640",
        f"redis: {CONVERGED}Write redis.conf",
        f"redis: {CONVERGED}Restart Redis on its new configuration",
    ),
}

# its Sentinels reach no Redis any more, and nobody else notices
CUT = (
    "nft add table inet stranger && nft add chain inet stranger out '{ type filter hook output priority -10; }' && "
    f"nft add rule inet stranger out meta skuid redis tcp dport {Redis.port} drop"
)

SENTINEL = {
    "sees every redis and sentinel": Break(CUT, "nft delete table inet stranger"),
    "matches the declaration": mode(
        f"{FOLDER}/sentinel.conf",
        "640",
        "644",
        f"redis/sentinel: {CONVERGED}Write sentinel.conf",
        f"redis/sentinel: {CONVERGED}Restart Redis' Sentinel on its new configuration",
    ),
}

PASSWORDS = f"{FOLDER}/exporter.json"
BY_EXPORTER = (
    f"redis/exporter: {CONVERGED}Write the exporter's password for Redis",
    f"redis/exporter: {CONVERGED}Restart Redis' exporter on its new password or unit",
)
AGAIN = "systemctl restart primetime-redis-exporter"

EXPORTER = {
    "exports redis metrics": changed(
        PASSWORDS, 's/: "/&stranger/g', *BY_EXPORTER, "redis/exporter: the password file is private", reload=AGAIN
    ),
    "the password file is private": mode(PASSWORDS, "444", "400", *BY_EXPORTER),
    "matches the declaration": changed(PASSWORDS, "$ a # by hand", *BY_EXPORTER),
}
