"""`plan`: previews what `up` would change, and names what differs from the last converge."""

import argparse

from primetime.cli import add_topology, markdown
from primetime.core.terminal.console import Console
from primetime.inventory import early_logins


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    markdown.add(parser)
    parser.add_argument("--save", metavar="FILE", help="save the plan for `up --plan FILE` (EC2)")
    parser.add_argument("--against", metavar="TOPOLOGY", help="only print how the topology differs from this one")
    parser.add_argument("--refresh-prices", action="store_true", help="get current prices from AWS first (EC2)")
    parser.add_argument(
        "--newest-image", action="store_true", help="with a release as `image`: plan with Debian's newest image (EC2)"
    )


def start_logins(arguments: argparse.Namespace) -> None:
    if not arguments.against:
        early_logins.start(arguments.topology)


@markdown.reported
def run(arguments: argparse.Namespace, console: Console) -> int:
    from primetime.cli import plan_against  # these are imported during the logins
    from primetime.cli.reports import print_plan
    from primetime.providers.base import PlanOptions
    from primetime.topology import load
    from primetime.workflows.lifecycle.plan import plan

    if arguments.against:
        return plan_against.run(arguments, console)
    topology = load(arguments.topology, fresh=True)
    topology.brand.logo_url_or_warn()
    options = PlanOptions(
        save=arguments.save,
        refresh_prices=arguments.refresh_prices,
        newest_image=arguments.newest_image,
        in_full=console.verbose or bool(arguments.markdown),
    )
    return print_plan(console, topology, plan(topology, options))
