"""A command line for every action that changes something or takes the lock, with the guards that it must have.

This is written apart from the table of commands, so that a guard cannot be dropped unnoticed. `<...>` marks a selector.
On air, an action that `stops` something is refused, and the others are judged by their plans.
`protect_data` refuses those with `data`.
"""

import re
import shlex

ACTIONS = {
    "demo": ("demo", "lock commit"),
    "demo reset": ("demo reset --accept no-demo", "destroys lock stops commit data"),
    "demo extend": ("demo extend <demo-1> --expires 1h", ""),
    "demo end": ("demo end <demo-1>", "destroys"),
    "up": ("up --yes [--plan <plan.json> --with <cache>]", "lock commit"),
    "up --prepare": ("up --prepare --yes", "lock commit"),
    "converge": ("converge --node <cache-1> --role <redis> [--plan <plan.json>]", "lock commit"),
    "converge --purge": (
        "converge --purge --limit <cache> --role <redis> --except <cache-2> [--plan <plan.json>]",
        "destroys lock commit data",
    ),
    "verify": ("verify", "reads"),
    "down": ("down --yes", "destroys lock stops data"),
    "down --node": ("down --node <cache-2> --yes", "destroys lock stops"),
    "down --keep-data": ("down --keep-data", "lock stops"),
    "ssh": ("ssh <cache-1>", "untraced"),
    "exec": ("exec --node <cache-1> --role <redis> -- true", "untraced"),
    "stage": ("stage", ""),
    "stage --desk": ("stage --desk", ""),
    "show ready": ("show ready quiz", "reads"),
    "show delete": ("show delete <quiz> --yes", "destroys"),
    "show delete --compact": ("show delete <pilot> --compact --yes", "destroys stops"),
    "show extend": ("show extend <quiz> 30m", "lock"),
    "show freeze": ("show freeze", ""),
    "rehearse": ("rehearse", "lock"),
    "poll open": ("poll open <quiz> <q1>", ""),
    "poll close": ("poll close <quiz> <q1>", ""),
    "poll result": ("poll result <quiz> <q1>", ""),
    "poll token": ("poll token <quiz>", ""),
    "drill": ("drill <burst.feature>", ""),
    "ledger deadletters replay": ("ledger deadletters replay <all>", ""),
    "ledger reconcile --apply": ("ledger reconcile <quiz> --apply", ""),
    "ledger again": ("ledger again <collector-1/1>", ""),
    "ledger accept": ("ledger accept <collector-1/1> --yes", ""),
    "archive --accept-loss": ("archive <quiz> --to shows --accept-loss", "destroys"),
    "warehouse rebuild": ("warehouse rebuild <quiz>", ""),
    "audience friends": ("audience friends friends.csv", ""),
    "audience settle": ("audience settle <quiz>", ""),
    "audience settle --remove": ("audience settle <quiz> --remove <film>", "destroys"),
    "forget": ("forget <u-17> --yes [--file <names.txt>]", "destroys"),
    "app deploy": ("app deploy", "lock stops commit"),
    "app rollback": ("app rollback", "lock"),
    "app run": ("app run --node <cache-1> -- true", "untraced"),
    "backup": ("backup --to backups", ""),
    "backup key": ("backup key", ""),
    "backup retire": ("backup retire --to <backups>", ""),
    "restore": ("restore --from backups", "lock stops"),
    "restore --drill": ("restore --from backups --drill", ""),
    "snapshot take": ("snapshot take", ""),
    "snapshot delete": ("snapshot delete <20261122T023412Z> --yes", "destroys lock"),
    "snapshot restore": ("snapshot restore <20261122T023412Z> --yes", "destroys lock stops data"),
    "secret set": ("secret set <redis_shipper>", ""),
    "secret rotate": ("secret rotate <redis_shipper>", ""),
    "secret set --from": ("secret set --from <safe>", ""),
    "secret keep --to": ("secret keep --to <safe>", ""),
    "secret accept": ("secret accept <redis_shipper>", ""),
    "certificate set": ("certificate set chain.pem", ""),
    "certificate renew": ("certificate renew", "lock commit"),
    "scale": ("scale <collector> 2", "lock stops"),
    "roll": ("roll <cache> --yes", "lock commit"),
    "maintain": ("maintain <cache-1> --for 1h", "lock stops"),
    "patch": ("patch --node <cache-1> --role <redis> --yes [--package <jq>]", "lock"),
    "spool adopt": ("spool adopt <vol-1>", ""),
    "spool delete": ("spool delete <vol-1> --yes", "destroys data"),
}


def guards_of(action):
    return set(ACTIONS.get(action, ("", "reads"))[1].split())


def words_of(action):
    """The command line, without its optional part."""
    return shlex.split(re.sub(r"\[.*\]|[<>]", "", ACTIONS[action][0]))


def with_each_selector(action, value):
    """The whole command line, once for each selector, with this value in its place."""
    words = shlex.split(re.sub(r"[][]", "", ACTIONS[action][0]))
    for selector in (place for place, word in enumerate(words) if word.startswith("<")):
        yield [value if place == selector else word.strip("<>") for place, word in enumerate(words)]
