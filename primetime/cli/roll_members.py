"""`roll` on EC2: replaces the members of groups that scale, using the present launch templates."""

import argparse

from primetime.cli.host_options import overrides_of
from primetime.core.plurals import plural
from primetime.core.terminal.console import Console
from primetime.providers.ec2.provider import Ec2Provider
from primetime.topology import Topology
from primetime.workflows.ec2.scaling_groups import preview_replacement, replace_members


def replace(topology: Topology, arguments: argparse.Namespace, console: Console) -> int:
    provider = Ec2Provider(topology)
    if arguments.dry:
        steps = preview_replacement(
            provider, arguments.group, resume=arguments.resume, back=arguments.back, overrides=overrides_of(arguments)
        )
        for step in steps:
            console.print_wrapped(step)
        console.result({"topology": topology.name, "steps": steps})
        return 0
    members = replace_members(
        provider,
        arguments.group,
        resume=arguments.resume,
        back=arguments.back,
        purge=arguments.purge,
        overrides=overrides_of(arguments),
        reporter=console,
    )
    console.print(f"{topology.name}: {plural(len(members), 'host')} replaced")
    calls = len(provider.services.calls)
    console.result({"topology": topology.name, "new_members": members, "came": members, "calls": calls})
    return 0
