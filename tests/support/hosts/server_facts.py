"""The facts that `plan` and `doctor` read from a server, as data."""

SYSTEM_DISK = {"folders": ["/var/lib"], "has_data": True, "free_mb": 200_000, "sync_ms": 1.0}
SUITABLE = {
    **{"disks": [SYSTEM_DISK], "unmounted": [], "links": {}},
    **{"release": "bookworm", "memory_mb": 7900, "addresses": ["10.0.1.5"]},
    **{"services": ["ssh"], "has_own_clock": False, "other_firewalls": [], "unreached": []},
    **{"began_s": 130.0, "ended_s": 131.0, "connection": "10.0.3.7 50000 10.0.1.5 22", "image": "bookworm"},
    **{"packages": ["redis-server"], "clocks": [], "before": "", "kernel": "", "hosts": "", "upgrades": "", "java": ""},
    **{"journal_mb": 900, "journald": {}, "users": [], "filled": [], "lacks": [], "prohibited_port": 0},
    "connections": [("tcp", "10.9.0.1", 443, "agent"), ("tcp", "10.0.1.6", 6379, "primetime-redis")],
    "listeners": [("tcp", "0.0.0.0", 22, "ssh"), ("tcp", "*", 10050, "agent"), ("tcp", "127.0.0.1", 6379, "own")],
}
