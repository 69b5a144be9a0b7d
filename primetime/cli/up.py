"""`up`: creates and starts the hosts of a topology."""

import argparse

from primetime.cli import add_provider, add_take_over, add_topology, next_steps
from primetime.cli.host_options import add_accept, add_allow_behind, add_during_show, overrides_of
from primetime.cli.reports import print_plan, print_result
from primetime.core.errors import UsageError
from primetime.core.terminal.console import Console
from primetime.inventory.providers import choose
from primetime.providers.base import PlanOptions, UpOptions
from primetime.topology import load
from primetime.workflows.lifecycle.plan import plan
from primetime.workflows.lifecycle.up import up


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    add_provider(parser)
    add_take_over(parser)
    parser.add_argument(
        "--prepare",
        action="store_true",
        help="create no host, but download what the roles declare; on EC2: create what an exported template needs",
    )
    parser.add_argument(
        "--with", dest="also", action="append", metavar="GROUP", help="add an optional group; it stays until down"
    )
    parser.add_argument("--no-wait", action="store_true", help="do not wait until every host answers ssh")
    parser.add_argument(
        "--plain", action="store_true", help="create local hosts without preinstalled packages of their roles"
    )
    parser.add_argument("--dry-run", dest="dry", action="store_true", help="only show what would change, like `plan`")
    parser.add_argument(
        "--yes", action="store_true", help="confirm (required on EC2, and to replace local hosts of an older image)"
    )
    parser.add_argument(
        "--purge", action="store_true", help="replace hosts, or park them, even if that deletes an only copy"
    )
    parser.add_argument(
        "--plan", metavar="FILE", help="apply the plan saved by `plan --save FILE`, or fail if it is out of date (EC2)"
    )
    parser.add_argument(
        "--bake",
        action="store_true",
        help="build images of groups that scale (EC2), or boxes with the roles installed (vagrant:lxc)",
    )
    parser.add_argument("--scratch", action="store_true", help=argparse.SUPPRESS)  # of validate and restore --drill
    add_during_show(parser)
    add_accept(parser)
    parser.add_argument(
        "--newest-image", action="store_true", help="with a release as `image`: use Debian's newest image (EC2)"
    )
    add_allow_behind(parser, hotfix=True)


def run(arguments: argparse.Namespace, console: Console) -> int:
    groups = getattr(arguments, "also", None) or ()
    if groups and arguments.dry:
        raise UsageError("--with is remembered, so it excludes --dry-run", hint="remove one of them")
    topology = choose(load(arguments.topology, fresh=True, with_groups=groups), arguments.provider)
    if arguments.dry:
        preview = PlanOptions(newest_image=arguments.newest_image, in_full=console.verbose)
        planned = plan(topology, preview, overrides=overrides_of(arguments))
        return print_plan(console, topology, planned)
    options = UpOptions(
        yes=arguments.yes,
        purge=arguments.purge,
        wait=not arguments.no_wait,
        plain=arguments.plain,
        prepare=arguments.prepare,
        bake=arguments.bake,
        plan=arguments.plan,
        newest_image=arguments.newest_image,
        take_over=arguments.take_over,
        is_scratch=arguments.scratch,
    )
    for role in topology.lone_roles:
        console.print(role.warning)
    created = up(topology, options, overrides=overrides_of(arguments), reporter=console)
    print_result(console, topology, created, **({} if arguments.prepare else {"changed": created.changed}))
    console.print_next_step(next_steps.after_up(topology, options, created))
    return 3 if "dropped_edits" in created.details else 0
