"""How to make the checks of the shipper fail."""

from roles.shipper.settings import Shipper
from tests.checks.breaking import (
    CONVERGED,
    KEPT,
    Break,
    changed,
    commanded,
    halted,
    mode,
    outage,
    overridden,
    process,
)

FILE = "/etc/primetime/shipper/shipper.toml"
COPY = f"{KEPT}/shipper.toml"


def configured(edit: str, *also: str) -> Break:
    """Restart it on a copy of its configuration with this edit."""
    files = f"mkdir -p {KEPT}; sed '{edit}' {FILE} > {COPY}; chmod 644 {COPY}"
    return commanded("primetime-shipper", f"s#{FILE}#{COPY}#", *also, files=files)


METRICS = "metrics match the status file"
TELLER = f"$(ss -Hltnp sport = :{Shipper.metrics_port} | grep -o 'pid=[0-9]*' | cut -d= -f2)"  # who tells metrics

BREAKS = {
    METRICS: outage(f"kill -STOP {TELLER}", f"kill -CONT {TELLER}"),
    "runs as its own user": overridden("primetime-shipper", "printf '%s\\n' User=root Group=root"),
    "password files are private": mode(
        "/etc/primetime/shipper/redis.password",
        "444",
        "400",
        f"shipper: {CONVERGED}Write the shipper's password for Redis",
    ),
    "can write to the spool": Break(
        "gpasswd -d shipper primetime-spool",
        "gpasswd -a shipper primetime-spool",
        (f"shipper: {CONVERGED}Make the shipper's user",),
    ),
    "has its declared cpu priority": process("shipper", "renice -n 0 -p $PID", "renice -n 10 -p $PID"),
    "each lane has a process": configured(r"/^\[hbase\]/,/^\[/s/^lanes = .*/lanes = 1/"),
    "the status file is up to date": halted("shipper"),
    # its status is read as it is on disk: the writer must not put it right again
    "the status file lists every sink": halted(
        "shipper", "sed -i s/redis/stranger/ /run/primetime-shipper/status.json"
    ),
    "matches the declaration": changed(
        FILE,
        "$ a # by hand",
        f"shipper: {CONVERGED}Write shipper.toml",
        f"shipper: {CONVERGED}Restart the shipper on its new configuration",
    ),
}
