"""Faults as shell scripts, for hosts whose driver cannot break them. ssh keeps working, so that they can be repaired.

A reboot also repairs them.
"""

import shlex

from primetime.core.paths import program_beside

_CRASH = program_beside(__file__, "crash_service.sh")
_STOPPED = "/run/primetime-drill.stopped"
_TABLE = "inet primetime_drill"
_RUNNING = (
    "systemctl list-units --plain --no-legend --state running 'primetime-*.service' 'app-*.service' | cut -d' ' -f1"
)

KILL = f"""
    {_RUNNING} >> {_STOPPED}
    systemctl kill --signal KILL $(cat {_STOPPED}) || true  # it also fails for processes that have just ended
    systemctl stop $(cat {_STOPPED})
"""
START = f"if [ -s {_STOPPED} ]; then systemctl start --no-block $(cat {_STOPPED}); fi; rm -f {_STOPPED}"
UNPLUG = f"""
nft -f - <<END
table {_TABLE} {{
    chain input {{
        type filter hook input priority -10; policy drop;
        iif lo accept
        udp sport 67 udp dport 68 accept
        tcp dport ${{SSH_CONNECTION##* }} accept
    }}
    chain output {{
        type filter hook output priority -10; policy drop;
        oif lo accept
        udp sport 68 udp dport 67 accept
        tcp sport ${{SSH_CONNECTION##* }} accept
    }}
}}
END
"""
PLUG = f"nft add table {_TABLE}; nft delete table {_TABLE}"


def crash(service: str) -> str:
    """Kill the processes of a running service. systemd starts it again."""
    name = service.removeprefix("primetime-").removesuffix(".service")
    command = shlex.join(["sh", "-c", _CRASH, "crash", f"primetime-{name}.service"])
    return f'{command} "$({_RUNNING})"'
