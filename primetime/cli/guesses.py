"""Guesses what a refused command line was meant to do. Each function returns a next step, or "" without a guess."""

import re
import shlex
from collections.abc import Collection, Mapping, Sequence
from itertools import pairwise

from primetime.core.messages.suggestions import suggestion
from primetime.core.paths import page, project, role_files
from primetime.workflows.guards.policy import Command

TASKS_PAGE = "run/everyday.md"
_DOWN = "down, which deletes the cluster and its data"
# command → words of other tools and of everyday speech that may follow it → their meaning here
_SYNONYMS = {
    "": {
        "start create launch resume": "demo, or up for your own topology",
        "run command adhoc": "exec -- COMMAND, or converge to apply the roles",
        "stop halt shutdown suspend pause": "down --keep-data, which stops a local cluster until the next up",
        "destroy teardown clean": _DOWN,
        "delete remove rm": "show delete for a show, forget for a viewer, or down for the cluster",
        "apply provision configure play playbook reload": "converge",
        "deploy": "converge for the roles, or app deploy for your application",
        "undo revert": "git revert and then converge",
        "rollback": "app rollback, or for a converge git revert and then converge",
        "setup new": "init for a project folder, or doctor for this machine",
        "install": "init for a project folder, doctor for this machine, or the setting base_extra_packages for hosts",
        "package packages apt": "the setting base_extra_packages and then converge, or patch for updates",
        "user users": "a role for all hosts, which init --role NAME starts and `roles: [NAME]` in the topology applies",
        "restart service systemctl": "ssh HOST -- systemctl restart primetime-ROLE",
        "reboot": "maintain HOST --for 1h to drain it, ssh HOST -- systemctl reboot, and maintain HOST --end",
        "update upgrade": "patch for packages, or converge for changed roles",
        "list ls ps info hosts nodes groups state output": "status",
        "ping health": "status --check",
        "facts": "exec -- COMMAND for a host's state, or export settings HOST for its settings",
        "settings setting vars config": "export settings HOST",
        "inventory ansible": "export ansible",
        "scp rsync copy cp fetch ssh-config": "export ssh-config, whose file works with scp -F and rsync",
        "vault secrets password": "secret list, secret set NAME or secret rotate",
        "drift refresh": "verify --drift",
        "vote votes voting": "poll, or stage for the voting page",
        "results winner count": "poll result",
        "dashboard ui web serve live": "stage",
        "load burst send simulate": "rehearse",
        "shell login": "ssh",
        "diff preview": "converge --dry-run, or plan for the hosts",
        "query": "warehouse sql",
        "cert tls ssl https": "certificate",
        "erase": "forget",
        "lint fmt": "check",
        "docs man manual": "help README.md, which lists the pages of the manual",
    },
    "demo": {
        "stop down destroy delete remove": f"{_DOWN}, or demo end on EC2",
        "start up run": "demo without an action",
        "restart": "demo reset, which deletes all data but the seeded shows",
        "status": "status",
        "open --port": "stage, which serves the live page and takes --port",
    },
    "plan": {"--check --diff --dry-run --limit -l": "converge --dry-run, which shows the changes on the hosts"},
    "poll": {
        "start begin create": "poll open",
        "stop end finish": "poll close",
        "ls status": "poll list",
        "show count winner": "poll result SHOW POLL",
    },
    "show": {"list": "show calendar", "status check": "show ready", "events": "events", "result": "poll result"},
    "backup": {"create take run now": "backup without an action", "restore": "restore", "verify": "backup check"},
    "app": {
        "config env config:set": "env under app in the topology, or secret set NAME, and then converge",
        "ps releases list info": "app status",
        "restart": "ssh HOST -- systemctl try-restart 'primetime-app-*', which interrupts that host",
        "exec console shell": "app run -- COMMAND",
        "scale ps:scale": "count of the app's group in the topology, and then up and converge",
    },
    "snapshot": {"create save": "snapshot take"},
    "secret": {
        "get show": "secret list, which prints no values",
        "add create edit": "secret set",
        "undo revert rollback restore": "secret set NAME --previous",
    },
    "ledger": {"check status": "ledger without an action"},
    "open": {"hdfs hadoop namenode": "ssh HOST -- hdfs dfsadmin -report, as HDFS has no page here"},
    "warehouse": {"query": "warehouse sql"},
}
_ALL_ROLES = "converge applies all roles of a host, because they share its firewall and monitoring"
# options of Ansible and Terraform that primetime does not offer → the reason, or the way
_NOT_OFFERED = {
    "--tags --skip-tags --start-at-task --step": f"{_ALL_ROLES}: --role ROLE selects the hosts that have a role",
    "-e --extra-vars --var": "the next converge would undo such a value: write it under settings: in the topology",
    "-b --become -K --ask-become-pass": "commands always run as root on the hosts: remove it",
    "--forks --serial -parallelism": "all hosts converge at once: roll converges one at a time",
    "--list-hosts": "status lists the hosts, and plan the missing ones",
    "--list-tasks": "converge --dry-run -v lists every operation",
    "--syntax-check": "check finds mistakes in the project's files, without any host",
    "-m --module-name -a --args": "exec -- COMMAND runs a command, and export ansible writes an inventory for modules",
    "--target": "--limit HOST selects hosts",
}
# options of the last release → their upgrade step
_REMOVED = {
    "test --all": "every test now runs before a release: run .ci/run and test --release, or test --release -- PATH",
    "test --resume": "a run is no longer continued: repeat its failed files with test --release -- PATH",
    "test --minutes": "every test now runs before a release: choose a part with --shard",
}
_LIKE_ANSIBLE = ("converge", "verify", "exec")  # the commands that get these answers
# option → the look of a value that was probably meant for it
_VALUES = {
    "-t": r".*\.ya?ml",
    "--node": r"[a-z][\w-]*-\d{1,3}",
    "--updates": r"\d[\d,_e]*",
    "--to": ".*/.*",
    "--from": ".*/.*",
}


def guess_command(word: str, commands: Mapping[str, Command]) -> str:
    owners = [f"{name} {word}" for name, command in commands.items() if word and word in command.actions]
    as_action = f"did you mean {' or '.join(owners)}?" if owners else ""
    return _synonym("", word) or as_action or _as_role(word) or suggestion(word.lower(), [*commands, "help"], 0.7)


def _as_role(word: str) -> str:
    roles = sorted(role_files("settings.py"))
    if word in ("role", "roles", "galaxy", "doc"):
        return f"the roles are {', '.join(roles)} (see {page('roles.md')}), and init --role NAME starts your own"
    if word in roles:
        return f"{word} is a role: export settings HOST --defaults lists its settings, and --role selects its hosts"
    return ""


def guess_action(command: str, word: str, actions: Collection[str], options: Collection[str]) -> str:
    return _synonym(command, word) or suggestion(word.lower(), actions, 0.7) or _missing_option(word, options)


def guess_argument(command: str, word: str, options: Collection[str], positionals: Sequence[str]) -> str:
    if not word.startswith("-"):
        return _missing_option(word, options)
    option = word.partition("=")[0]
    name = option.lstrip("-")
    if step := _REMOVED.get(f"{command} {option}"):
        return step
    if name in positionals:
        return f"write the {name} without {option}"
    return _synonym(command, option) or _not_offered(command, option) or suggestion(f"--{name}", options, 0.8)


def guess_missing_dashes(words: Sequence[str], value: str, options: Collection[str]) -> str:
    """For `init role motd`, in which the name of an option was taken for an argument."""
    for name, following in pairwise(words):
        if following == value and f"--{name}" in options:
            return f"did you mean --{name} {shlex.quote(value)}?"
    return ""


def _not_offered(command: str, option: str) -> str:
    answers = (answer for options, answer in _NOT_OFFERED.items() if option in options.split())
    return next(answers, "") if command in _LIKE_ANSIBLE else ""


def _synonym(command: str, word: str) -> str:
    meanings = (meant for words, meant in _SYNONYMS.get(command, {}).items() if word.lower() in words.split())
    return next((f"did you mean {meant}?" for meant in meanings), "")


def _missing_option(word: str, options: Collection[str]) -> str:
    if f"--{word}" in options:
        return f"did you mean --{word}?"
    is_topology = any(file.stem == word for file in project().glob("inventories/*.y*ml"))
    fitting = [option for option, pattern in _VALUES.items() if re.fullmatch(pattern, word)]
    if is_topology:
        fitting = ["-t"]
    if word.partition("/")[0] in role_files("settings.py") and "--limit" in options:
        fitting.append("--role")
    fitting.append("--package")
    for option in fitting:
        if option in options:
            return f"did you mean {option} {shlex.quote(word)}?"
    return ""
