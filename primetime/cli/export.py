"""`export`: writes files for other tools: an inventory, a host's settings, files for AWS, load plans."""

import argparse
import json
import math
from dataclasses import asdict

import yaml

from primetime.cli import add_topology
from primetime.core.parsing.quantities import count, seconds
from primetime.core.terminal.console import Console, table
from primetime.topology import Topology, load
from primetime.workflows.hosts import export, host_access, host_settings

LOAD = {"tsung": "tsung", "jmeter": "Apache JMeter", "wrk": "wrk", "k6": "k6"}


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    actions = parser.add_subparsers(dest="action", required=True, metavar="FORMAT")
    inventory = actions.add_parser("ansible", help="inventory of the hosts for Ansible, as YAML")
    add_topology(inventory, of_action=True)
    logins = actions.add_parser("ssh-config", help="configuration for ssh, scp and rsync")
    add_topology(logins, of_action=True)
    settings = actions.add_parser("settings", help="a host's resulting settings, each with the file that sets it")
    settings.add_argument("host", metavar="HOST", help="name of a host, or of its group")
    settings.add_argument("--defaults", action="store_true", help="also list the settings that no file changes")
    add_topology(settings, of_action=True)
    template = actions.add_parser("cloudformation", help="template of a topology on EC2, as JSON")
    add_topology(template, of_action=True)
    policy = actions.add_parser(
        "iam-policy", help="IAM policy with the permissions to create and delete the topology, as JSON"
    )
    policy.add_argument("--account", help="AWS account ID (default: from your credentials)")
    policy.add_argument("--output", metavar="FOLDER", help="write it there as documents that each fit a managed policy")
    policy.add_argument("--demo", action="store_true", help="instead, for `demo --provider ec2` in your region")
    add_topology(policy, of_action=True)
    for tool, title in LOAD.items():
        plan = actions.add_parser(tool, help=f"load plan for {title}: viewers join a show, answer a question, stay on")
        add_topology(plan, of_action=True)
        plan.add_argument("--people", default="1000", help="number of viewers; each sends three events (default: 1000)")
        plan.add_argument(
            "--show", help="show or broadcast to send to (default: the first show, or drill if that has a start)"
        )
        plan.add_argument("--join", default="60s", help="time in which all viewers join (default: 60s)")
        plan.add_argument("--in", dest="seconds", default="5s", help="time in which all viewers answer (default: 5s)")
        plan.add_argument("--tail", default="30s", help="time in which each viewer sends the last event (default: 30s)")
        plan.add_argument(
            "--to", metavar="URL", help="target of the load (default: the topology's hosts, which must then be up)"
        )


def run(arguments: argparse.Namespace, console: Console) -> int:
    topology = load(arguments.topology)
    if arguments.action in LOAD:
        return _load_plan(arguments, topology, console)
    if arguments.action == "settings":
        return _settings(arguments, topology, console)
    if arguments.action in ("ansible", "ssh-config"):
        return _logins(arguments, topology, console)
    return _for_aws(arguments, topology, console)


def _for_aws(arguments: argparse.Namespace, topology: Topology, console: Console) -> int:
    from primetime.workflows.ec2 import export as for_aws  # imported late: the other formats need nothing of AWS

    if arguments.action == "iam-policy":
        document, notes = for_aws.iam_policy(
            topology, arguments.account, for_demo=arguments.demo, is_divided=bool(arguments.output)
        )
    else:
        document, notes = for_aws.cloudformation(topology)
    for note in notes:
        console.print_error(f"primetime: {note}")
    if arguments.action == "iam-policy" and arguments.output is not None:
        files = for_aws.write_policies(document, arguments.output, "demo" if arguments.demo else topology.name)
        for file in files:
            console.print(f"wrote {file}")
        console.result({"files": list(map(str, files))})
    else:
        console.print(json.dumps(document, indent=2))
        console.result(document)
    return 0


def _settings(arguments: argparse.Namespace, topology: Topology, console: Console) -> int:
    node = host_settings.find_host(topology, arguments.host)
    settings = host_settings.list_settings(topology, node, with_defaults=arguments.defaults)
    rows = []
    for each in settings:
        rows.append((each.name, each.source, _text(each.value)))
        rows += [("  replaces", weaker.source, _text(weaker.value)) for weaker in each.replaces]
    if rows:
        console.print(table(rows, ("setting", "from", "value")))
    if not arguments.defaults:
        console.print(f"all other settings of {node.name} have their defaults, which --defaults lists")
    console.result({"topology": topology.name, "host": node.name, "settings": list(map(asdict, settings))})
    return 0


def _text(value: object) -> str:
    return host_settings.HIDDEN if value == host_settings.HIDDEN else json.dumps(value, ensure_ascii=False)


def _logins(arguments: argparse.Namespace, topology: Topology, console: Console) -> int:
    if arguments.action == "ansible":
        inventory = host_access.ansible_inventory(topology)
        console.print(yaml.safe_dump(inventory, sort_keys=False, width=math.inf).rstrip())
        console.result(inventory)
    else:
        config = host_access.ssh_config(topology)
        console.print(config)
        console.result({"topology": topology.name, "config": config})
    return 0


def _load_plan(arguments: argparse.Namespace, topology: Topology, console: Console) -> int:
    phases_s = seconds(arguments.join), seconds(arguments.seconds), seconds(arguments.tail)
    text, crowd = export.load_plan(
        topology, arguments.action, arguments.show, count(arguments.people), phases_s, arguments.to
    )
    console.print(text.rstrip("\n"))
    console.result({"plan": text, "events": crowd.events, "ids_begin_with": crowd.name, "lasts_s": crowd.lasts_s})
    return 0
