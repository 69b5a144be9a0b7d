"""Help text shared by all commands: their groups and examples, and which command lines change something."""

from __future__ import annotations

import argparse
from collections.abc import Callable

# In the order in which a new user needs them.
GROUPS = {
    "Start": ("demo", "init", "doctor", "up", "converge", "verify", "down"),
    "Inspect": ("status", "history", "plan", "logs", "ssh", "exec", "open", "stage"),
    "Run a show": ("show", "rehearse", "drill", "ledger", "events", "archive", "signal"),
    "Viewers and data": ("warehouse", "audience", "suggest", "forget"),
    "Operate": (
        *("app", "backup", "restore", "snapshot", "secret", "certificate", "notify"),
        *("scale", "roll", "maintain", "patch", "spool", "export", "completion"),
    ),
    "Develop": ("check", "validate", "test", "bench"),
}

# Without the program's name; the most common use comes first.
EXAMPLES = {
    "demo": ("demo", "demo --expires 2h", "demo reset", "demo --provider ec2 --expires 4h"),
    "init": ("init my-show", "init my-show --ec2", "init --role counter", "init --ci github"),
    "doctor": ("doctor", "doctor -t production"),
    "up": ("up", "up -t production --yes"),
    "plan": ("plan -t production", "plan -t staging --against production"),
    "converge": ("converge --dry-run", "converge --limit redis-1"),
    "verify": ("verify", "verify --role hdfs,redis --node store-1"),
    "status": ("status", "status --runs"),
    "history": ("history -t production", "history --last 100 --from /mnt/backups"),
    "ssh": ("ssh redis-1", "ssh redis-1 -- systemctl status primetime-redis", "ssh redis-1 -- 'df -h | sort'"),
    "exec": ("exec -- uptime", "exec --role hdfs --except store-1 -- 'df -h | sort'"),
    "open": ("open prometheus -t production", "open postgresql --port 15432"),
    "logs": ("logs", "logs --since 20:35 --until 20:37 --severity warning"),
    "backup": ("backup --to /mnt/backups", "backup list --to /mnt/backups"),
    "restore": ("restore --from /mnt/backups --drill",),
    "snapshot": ("snapshot list", "snapshot take", "snapshot restore 20261122T023412Z --yes"),
    "archive": ("archive quiz-20261121 --to /srv/shows",),
    "secret": ("secret list", "secret set nagios_viewer <password.txt", "secret rotate --all"),
    "certificate": ("certificate show", "certificate set chain.pem key.pem -t production", "certificate renew"),
    "notify": ("notify test -t production",),
    "app": ("app deploy", "app status", "app rollback", "app run -- python manage.py check"),
    "scale": ("scale collector 6 -t production",),
    "roll": ("roll -t production --yes",),
    "maintain": ("maintain store-2 --for 2h", "maintain store-2 --end", "maintain"),
    "patch": ("patch --dry-run", "patch --security --yes"),
    "spool": ("spool list -t production",),
    "down": ("down", "down -t production --yes"),
    "export": ("export cloudformation -t production",),
    "rehearse": ("rehearse --updates 1e6 --in 5s",),
    "drill": ("drill drills/burst.feature", "drill drills --junit drills.xml", "drill --steps"),
    "ledger": ("ledger", "ledger reconcile --apply", "ledger deadletters list"),
    "events": ("events quiz-20261121 --from 1:00 --to 1:10",),
    "signal": (
        "signal mark quiz-20261121 master.mov marked.mov",
        "signal check quiz-20261121 marked.mov",
        "signal pipe quiz-20261121 --starts-at 2026-11-21T20:15:00+01:00",
    ),
    "warehouse": ("warehouse sql", "warehouse status", "warehouse check quiz-20261121"),
    "audience": ("audience list", "audience export loyal-but-away --to loyal.csv", "audience friends friends.csv"),
    "suggest": ("suggest u-17",),
    "forget": ("forget u-17 --yes",),
    "stage": ("stage", "stage --share"),
    "show": (
        "show capacity --updates 1e6 --in 5s",
        "show calendar -t production",
        "show ready quiz -t production",
        "show report quiz-20261121",
        "show audience quiz-20261121",
    ),
    "completion": ("completion bash",),
    "check": ("check",),
    "validate": (
        "validate redis --on bookworm",
        "validate --changed-since main --list",
        "validate --upgrade-from main",
    ),
    "test": ("test", "test --group unit", "test -- -q tests/unit/core/test_event.py"),
    "bench": ("bench burst --help",),
}

_ALWAYS: Callable[[argparse.Namespace], bool] = lambda _: True  # noqa: E731
# Command → whether its arguments change something; such a run gets a log. `forget` has none, since a log would keep the
# viewer's name.
CHANGES: dict[str, Callable[[argparse.Namespace], bool]] = {
    "demo": lambda given: given.what != "list",
    "up": lambda given: not given.dry,
    "converge": lambda given: not given.dry,
    "app": lambda given: given.action in ("deploy", "rollback"),
    "scale": _ALWAYS,
    "roll": _ALWAYS,
    "maintain": lambda given: given.host is not None,
    "patch": lambda given: not given.dry,
    "down": lambda given: not given.dry,
    "rehearse": _ALWAYS,
    "drill": lambda given: bool(given.file) and not (given.dry or given.steps),
    "stage": _ALWAYS,
    "secret": lambda given: given.action != "list",
    "certificate": lambda given: given.action in ("set", "renew"),
    "warehouse": lambda given: given.action == "rebuild",
    "audience": lambda given: given.action == "friends",
    "spool": lambda given: given.action == "adopt",
    "restore": _ALWAYS,
    "snapshot": lambda given: given.action != "list",
    "show": lambda given: given.action == "freeze" or (given.action == "delete" and given.yes),
    "ledger": lambda given: given.action == "again" or getattr(given, "apply", False) or _replays(given),
}


def _replays(given: argparse.Namespace) -> bool:
    return bool(given.action == "deadletters" and given.what == "replay")
