"""The table of commands. Every action states whether it reads, changes or destroys, and which guards apply."""

from __future__ import annotations

from typing import Any

from primetime.workflows.guards.policy import Command, Effect, Lock, Policy, Trace, named_action

START, INSPECT, SHOW = "Start", "Inspect", "Run a show"
DATA, OPERATE, DEVELOP = "Viewers and data", "Operate", "Develop"
READS, CHANGES, DESTROYS = Effect.READS, Effect.CHANGES, Effect.DESTROYS
CLUSTER = Lock.CLUSTER

READ = Policy(READS)
CHANGE = Policy(CHANGES)  # works beside other commands, and on air
LOCKED = Policy(CHANGES, CLUSTER)
_APPLY = LOCKED._replace(applies_checkout=True)
_CONVERGE = _APPLY._replace(selectors=("node", "role", "plan"), announced_as="A converge")
_PARENT = CHANGE  # its child commands take the lock, so it must not hold it
_SHELL = Policy(CHANGES, selectors=("node",), trace=Trace.NONE)  # the operator's own command may contain secrets
_RECOUNT = Policy(READS, harm="make the live counts stand still while they are compared", only_pauses=True)
_RESTORE_HARM = "change its tables"
_HOST_HARM = "take a host out of service"


def _ledger_action(given: Any) -> str:
    if given.action == "deadletters":
        return f"deadletters {given.what}"
    return "reconcile --apply" if getattr(given, "apply", False) else named_action(given)


def _secret_action(given: Any) -> str:
    if getattr(given, "folder", None) is not None:
        return "set --from"
    return named_action(given) if getattr(given, "to", None) is None else "keep --to"


def _down_action(given: Any) -> str:
    if given.node is not None:
        return "--node"
    return "--keep-data" if given.keep_data else ""


# In the order in which a new user needs them.
COMMANDS = {
    "demo": Command(
        START,
        "create a local cluster, set it up, verify it and rehearse a show",
        ("demo", "demo --expires 2h", "demo reset", "demo --provider ec2 --expires 4h"),
        {
            "": _APPLY,
            "reset": _APPLY._replace(effect=DESTROYS, harm="delete its votes", deletes_data=True),
            "list": READ,
            "extend": Policy(CHANGES, selectors=("name",)),
            "end": Policy(DESTROYS, selectors=("name",)),
        },
    ),
    "init": Command(
        START,
        "create a folder for your own topology, or add a role or a CI pipeline to it",
        ("init my-show", "init my-show --ec2", "init --role playout", "init --ci github"),
        {"": READ},
    ),
    "doctor": Command(
        START,
        "check this machine's prerequisites, and print the commands that fix them",
        ("doctor", "doctor -t production"),
        {"": READ},
    ),
    "check": Command(
        START,
        "find mistakes in a project's topologies, settings and templates, without any host",
        ("check",),
        {"": READ},
    ),
    "plan": Command(
        START,
        "preview what up would change, and name the edits since the last converge",
        ("plan -t production", "plan -t staging --against production"),
        {"": READ},
    ),
    "up": Command(
        START,
        "create the hosts of a topology, and start stopped ones",
        ("up", "up -t production --yes"),
        {"": _APPLY._replace(selectors=("plan", "also")), "--prepare": _APPLY},
        lambda given: "--prepare" if given.prepare else "",
    ),
    "converge": Command(
        START,
        "apply the roles to the hosts",
        ("converge --dry-run", "converge --limit redis-1"),
        {
            "": _CONVERGE,
            "--purge": _CONVERGE._replace(
                effect=DESTROYS, selectors=(*_CONVERGE.selectors, "excepted"), deletes_data=True
            ),
        },
        lambda given: "--purge" if given.purge else "",
    ),
    "verify": Command(
        START,
        "run every role's checks on the live hosts",
        ("verify", "verify --role hdfs,redis --node store-1"),
        {"": READ},
    ),
    "down": Command(
        START,
        "delete everything of a topology, and check that nothing is left",
        ("down", "down --keep-data", "down -t production --dry-run"),
        {
            "": Policy(DESTROYS, CLUSTER, "delete its hosts", deletes_data=True),
            "--node": Policy(DESTROYS, CLUSTER, _HOST_HARM, ("node",)),
            "--keep-data": Policy(CHANGES, CLUSTER, "stop its hosts"),
        },
        _down_action,
    ),
    "status": Command(
        INSPECT,
        "show whether votes flow, the firing alerts, and what is running where",
        ("status", "status --runs"),
        {"": READ},
    ),
    "history": Command(
        INSPECT,
        "list who ran which changing command, when, and from which git revision",
        ("history -t production", "history --last 100 --from /mnt/backups"),
        {"": READ},
    ),
    "logs": Command(
        INSPECT,
        "print the logs of all hosts, merged by time",
        ("logs", "logs --since 20:35 --until 20:37 --severity warning"),
        {"": READ},
    ),
    "ssh": Command(
        INSPECT,
        "open a shell on a host, or run one command there",
        ("ssh redis-1", "ssh redis-1 -- systemctl status primetime-redis", "ssh redis-1 -- 'df -h | sort'"),
        {"": _SHELL},
    ),
    "exec": Command(
        INSPECT,
        "run one command on many hosts, and print equal output once",
        ("exec -- uptime", "exec --role hdfs --except store-1 -- 'df -h | sort'"),
        {"": _SHELL._replace(selectors=("node", "role"))},
    ),
    "open": Command(
        INSPECT,
        "forward a service, for example Prometheus, to this machine",
        ("open prometheus -t production", "open postgresql --port 15432"),
        {"": READ},
    ),
    "stage": Command(
        INSPECT,
        "serve the live page with its bursts and faults, or the producer's desk",
        ("stage", "stage --share", "stage --desk --share", "stage --desk --producer Anna"),
        {"": _PARENT, "--desk": Policy(CHANGES, trace=Trace.HISTORY)},  # a log would keep the links
        lambda given: "" if given.desk is None else "--desk",
    ),
    "show": Command(
        SHOW,
        "plan capacity, list and check upcoming shows, report on past ones",
        (
            "show capacity quiz -t production",
            "show capacity --updates 1e6 --in 5s",
            "show calendar -t production",
            "show ready quiz -t production",
            "show extend quiz 30m -t production",
            "show report quiz-20261121",
            "show audience quiz-20261121",
        ),
        {
            "capacity": READ,
            "calendar": READ,
            "report": READ,
            "audience": READ,
            "ready": READ,
            "delete": Policy(DESTROYS, selectors=("show",), previews=True),
            "delete --compact": Policy(
                DESTROYS, harm="keep the store busy", selectors=("show",), margin_s=3600, previews=True
            ),
            "extend": LOCKED._replace(selectors=("show",)),
            "freeze": CHANGE,
        },
        lambda given: "delete --compact" if getattr(given, "compact", False) else named_action(given),
    ),
    "rehearse": Command(
        SHOW,
        "send a burst of numbered events, and prove that every one was stored",
        ("rehearse --updates 1e6 --in 5s",),
        {"": Policy(CHANGES, Lock.REHEARSAL)},
    ),
    "poll": Command(
        SHOW,
        "open and close a vote, and get its final result",
        (
            "poll open quiz-20261121 final",
            "poll close quiz-20261121 final --grace 10s",
            "poll result quiz-20261121 final --wait --output notary",
            "poll list",
        ),
        {
            **dict.fromkeys(("open", "close", "result"), Policy(CHANGES, selectors=("show", "poll"))),
            "list": READ,
            "token": Policy(CHANGES, selectors=("show",), trace=Trace.HISTORY),  # a log would keep the token
        },
    ),
    "drill": Command(
        SHOW,
        "run scenarios in plain sentences: traffic, faults, and the limits that must hold",
        ("drill drills/burst.feature", "drill drills --junit drills.xml", "drill --steps"),
        {"": _PARENT._replace(selectors=("file",)), "--steps": READ},
        lambda given: "--steps" if given.steps or not given.file else "",
    ),
    "ledger": Command(
        SHOW,
        "find missing events, replay dead letters, correct live counts",
        ("ledger", "ledger reconcile --apply", "ledger deadletters list"),
        {
            "": READ,
            "deadletters list": READ,
            "deadletters show": READ,
            "deadletters replay": Policy(CHANGES, selectors=("selection",)),
            "reconcile": _RECOUNT,
            "reconcile --apply": _RECOUNT._replace(effect=CHANGES, selectors=("show",)),
            "again": Policy(CHANGES, selectors=("segment",)),
            "accept": Policy(CHANGES, selectors=("segment",), previews=True),
        },
        _ledger_action,
    ),
    "events": Command(
        SHOW,
        "print the stored events of a show, as JSON lines or as a table",
        ("events quiz-20261121 --from 1:00 --to 1:10", "events quiz-20261121 --csv --poll final"),
        {"": READ},
    ),
    "archive": Command(
        SHOW,
        "write the events of a show as files, to a folder or S3",
        ("archive quiz-20261121 --to /srv/shows",),
        {"": READ, "--accept-loss": Policy(DESTROYS, selectors=("what",))},
        lambda given: "--accept-loss" if given.accept_loss else "",
    ),
    "signal": Command(
        SHOW,
        "hide a show's name and position in its sound, for phones to hear",
        (
            "signal mark quiz-20261121 master.mov marked.mov",
            "signal check quiz-20261121 marked.mov",
            "signal pipe quiz-20261121 --starts-at 2026-11-21T20:15:00+01:00",
        ),
        {"mark": READ, "pipe": READ, "check": READ},
    ),
    "warehouse": Command(
        DATA,
        "query recent shows in SQL, and compare them with HBase",
        ("warehouse sql", "warehouse status", "warehouse check quiz-20261121"),
        {
            "sql": READ,
            "export": READ,
            "status": READ,
            "check": READ,
            "rebuild": Policy(CHANGES, selectors=("show",), reads_checkout=True),
        },
    ),
    "audience": Command(
        DATA,
        "list the declared audiences, and export their viewers",
        ("audience list", "audience export loyal-but-away --to loyal.csv", "audience friends friends.csv"),
        {
            "list": READ,
            "show": READ,
            "export": READ,
            "friends": CHANGE,
            "settle": Policy(CHANGES, selectors=("shows",), reads_checkout=True),
            "settle --remove": Policy(DESTROYS, selectors=("shows", "remove")),
        },
        lambda given: given.action if getattr(given, "remove", None) is None else "settle --remove",
    ),
    "suggest": Command(DATA, "show the suggestions for a viewer, and the reasons", ("suggest u-17",), {"": READ}),
    "forget": Command(
        DATA,
        "erase all data of viewers, permanently",
        ("forget u-17 --dry-run", "forget --file requests.txt --dry-run"),
        {"": Policy(DESTROYS, selectors=("user", "file"), trace=Trace.HISTORY)},  # a log would keep the names
    ),
    "app": Command(
        OPERATE,
        "deploy the topology's application, roll it back, show its status",
        ("app deploy", "app status", "app rollback", "app run -- python manage.py check"),
        {
            "build": READ,
            "status": READ,
            "logs": READ,
            "deploy": LOCKED._replace(harm="replace the app that viewers use"),
            "rollback": LOCKED._replace(announced_as="A rollback"),
            "run": _SHELL,
        },
    ),
    "backup": Command(
        OPERATE,
        "back up all stored events, encrypted, to a folder or S3",
        ("backup --to /mnt/backups", "backup list --to /mnt/backups"),
        {"": CHANGE, "list": READ, "check": READ, "key": CHANGE, "retire": Policy(CHANGES, selectors=("place",))},
    ),
    "restore": Command(
        OPERATE,
        "restore a backup, or test it on scratch hosts",
        ("restore --from /mnt/backups --drill",),
        {"": Policy(CHANGES, CLUSTER, _RESTORE_HARM, reads_checkout=True), "--drill": CHANGE},
        lambda given: "--drill" if given.drill else "",
    ),
    "snapshot": Command(
        OPERATE,
        "list and take snapshots of the store, and return to one",
        ("snapshot list", "snapshot take", "snapshot restore 20261122T023412Z --dry-run"),
        {
            "list": READ,
            "take": CHANGE,
            "delete": Policy(DESTROYS, CLUSTER, selectors=("name",), previews=True),  # a restore may be reading it
            "restore": Policy(DESTROYS, CLUSTER, _RESTORE_HARM, ("name",), deletes_data=True),
        },
    ),
    "secret": Command(
        OPERATE,
        "list, set, rotate and keep secrets; their values are never printed",
        ("secret list", "secret set nagios_viewer <password.txt", "secret rotate --all", "secret keep"),
        {
            "list": READ,
            "set": Policy(CHANGES, selectors=("name",)),
            "set --from": Policy(CHANGES, selectors=("folder",)),
            "rotate": Policy(CHANGES, selectors=("name",)),
            "keep": READ,
            "keep --to": Policy(CHANGES, selectors=("to",)),  # so that the history says who has taken a copy
            "accept": Policy(CHANGES, selectors=("name",)),
        },
        _secret_action,
    ),
    "certificate": Command(
        OPERATE,
        "show, install and renew the TLS certificate that phones see",
        ("certificate show", "certificate set chain.pem key.pem -t production", "certificate renew"),
        {
            "show": READ,
            "trust": READ,
            "set": CHANGE,
            "renew": _APPLY,
        },
    ),
    "notify": Command(
        OPERATE, "send a trial to the channels that get alerts", ("notify test -t production",), {"test": READ}
    ),
    "scale": Command(
        OPERATE,
        "set the size of a group by hand, on EC2",
        ("scale collector 6 -t production",),
        {"": LOCKED._replace(selectors=("group",), reads_checkout=True)},
    ),
    "roll": Command(
        OPERATE,
        "update or replace hosts one at a time, while the others serve",
        ("roll -t production --dry-run", "roll -t production --yes"),
        {"": _APPLY._replace(selectors=("group",))},
    ),
    "maintain": Command(
        OPERATE,
        "take a host out of service for a time: hand over its work, silence its alerts",
        ("maintain store-2 --for 2h", "maintain store-2 --end", "maintain"),
        {"": LOCKED._replace(harm=_HOST_HARM, selectors=("host",)), "without a host": READ},
        lambda given: "without a host" if given.host is None else "",
    ),
    "patch": Command(
        OPERATE,
        "install package updates and reboot, one host at a time, while the others serve",
        ("patch --dry-run", "patch --security --yes"),
        {"": Policy(CHANGES, CLUSTER, selectors=("node", "role", "package"), margin_s=3600)},
    ),
    "spool": Command(
        OPERATE,
        "list the spools of terminated EC2 instances, and recover their events",
        ("spool list -t production",),
        {
            "list": READ,
            "adopt": Policy(CHANGES, selectors=("volume",), reads_checkout=True),
            "delete": Policy(DESTROYS, selectors=("volume",), deletes_data=True),
        },
    ),
    "export": Command(
        OPERATE,
        "write settings, an inventory, ssh's configuration, files for AWS, or a load plan",
        ("export ansible", "export ssh-config", "export settings redis-1", "export cloudformation -t production"),
        dict.fromkeys(
            ("ansible", "ssh-config", "settings", "cloudformation", "iam-policy", "k6", "tsung", "jmeter", "wrk"), READ
        ),
    ),
    "completion": Command(
        OPERATE, "print the completion script for bash, zsh or fish", ("completion bash",), {"": READ}
    ),
    "validate": Command(
        DEVELOP,
        "test each role alone, on fresh hosts of each distribution",
        ("validate redis --on bookworm", "validate --changed-since main --list", "validate --upgrade-from main"),
        {"": READ},
    ),
    "test": Command(
        DEVELOP,
        "run the test suite",
        ("test", "test --group unit", "test -- -q tests/unit/core/test_event.py"),
        {"": READ},
    ),
    "bench": Command(DEVELOP, "run benchmarks, side by side with other tools", ("bench burst --help",), {"": READ}),
}

# By the action's full name, as in "app deploy".
POLICIES = {
    f"{name} {action}".strip(): policy
    for name, command in COMMANDS.items()
    for action, policy in command.actions.items()
}
# Vagrant's own commands in the folder vagrant/.
_STOP = Policy(CHANGES, CLUSTER, _HOST_HARM)
VAGRANT_POLICIES = {
    **dict.fromkeys(("vagrant up", "vagrant resume"), LOCKED),
    **dict.fromkeys(("vagrant halt", "vagrant reload", "vagrant suspend"), _STOP),
    **dict.fromkeys(
        ("vagrant destroy", "vagrant snapshot restore", "vagrant snapshot pop"),
        _STOP._replace(effect=DESTROYS, deletes_data=True),
    ),
}
# The live page and drills break hosts on purpose.
FAULT = "a fault"
OTHER_POLICIES = {**VAGRANT_POLICIES, FAULT: Policy(READS, harm="disturb it")}
# These work although a role or a file of settings is broken.
FOR_EMERGENCIES = ("poll", "status", "ssh", "exec", "logs", "show extend")
# The provider `processes` refuses these actions.
NEEDS_HOSTS = frozenset(
    action
    for action in POLICIES
    if action.split()[0]
    in ("converge", "verify", "ssh", "exec", "open", "snapshot", "roll", "maintain", "patch", "app")
    or action in ("down --node", "show ready", "drill", "certificate renew", "restore --drill", "show delete --compact")
)


def action_of(arguments: Any) -> str:
    """The full name of a parsed command line's action."""
    return f"{arguments.verb} {COMMANDS[arguments.verb].action(arguments)}".strip()
