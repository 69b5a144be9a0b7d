"""Which commands can change the result of which facts."""

import pytest

from primetime.converge.dry_run.footprint import Footprint, may_change

STAT = "! (test -e {0} || test -L {0} ) || ( stat -c 'user=%U' {0} )"
REDIS = "systemctl show --all --property Id --property SubState primetime-redis.service"
ALLOWED = "nft list set inet primetime_users allowed 2>/dev/null || true"
APT = "bash -c 'apt-get install redis-server'"


@pytest.mark.parametrize(
    ("command", "question"),
    [
        ("/etc/primetime/redis/redis.conf", STAT.format("/etc/primetime/redis/redis.conf")),
        ("rm -rf /opt/primetime", STAT.format("/opt/primetime/jars-1")),
        ("/etc//site/../shop/./x.conf", STAT.format("/etc/shop/x.conf")),
        ("mkdir -p /srv/a", "find /srv -type f"),
        ("systemctl restart primetime-redis", REDIS),
        ("/etc/systemd/system/primetime-redis.service", REDIS),
        ("useradd --system --home /nonexistent redis", "id -Gn redis 2>/dev/null || true"),
        ("sysctl -q -w vm.swappiness=1", "sysctl -n vm.swappiness"),
        ("systemctl restart primetime-firewall.service", ALLOWED),
        ("nft 'add element inet primetime_users allowed { hdfs . 8020 }'", ALLOWED),
        (APT, "dpkg -l"),
        (APT, "systemctl is-enabled redis-server"),
        (APT, STAT.format("/etc/nginx/nginx.conf")),
    ],
)
def test_a_command_that_names_the_same_object_invalidates_a_fact(command: str, question: str) -> None:
    assert may_change((Footprint.of(command),), (Footprint.of(question),))


@pytest.mark.parametrize(
    ("command", "question"),
    [
        ("/etc/primetime/redis/redis.conf", STAT.format("/etc/primetime/redis/users.acl")),
        ("/etc/primetime/redis/redis.conf", STAT.format("/etc/primetime")),  # the folder itself, not what is in it
        ("systemctl restart primetime-redis", REDIS.replace("redis", "collector")),
        ("systemctl restart primetime-redis 2>/dev/null", "id -Gn collector 2>/dev/null || true"),
        ("chmod 640 /etc/primetime/base/firewall.nft && systemctl restart primetime-redis", ALLOWED),
        ("/etc//site/../site/./x.conf", "cat /etc/passwd"),
        ("mkdir -p /srv/a", STAT.format("/srv/a/b")),
        (APT, STAT.format("/etc/primetime/redis/redis.conf")),  # no package writes there
        (APT, "systemctl is-enabled primetime-redis"),
    ],
)
def test_a_command_that_names_another_object_does_not(command: str, question: str) -> None:
    assert not may_change((Footprint.of(command),), (Footprint.of(question),))


def test_waiting_does_not_change_the_program_that_waits() -> None:
    program = "/opt/primetime/bin/wait-for"
    asked = (Footprint.of(f"sha1sum {program}"),)
    assert not may_change((Footprint.of_change(f"{program} 60 && systemctl restart a && {program} 90"),), asked)
    assert may_change((Footprint.of_change(program),), asked)  # an upload
    assert may_change((Footprint.of_change(f"chmod 755 {program}"),), asked)
