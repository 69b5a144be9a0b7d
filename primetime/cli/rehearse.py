"""`rehearse`: sends a burst of numbered events through the normal ingest path, and certifies that all were stored."""

import argparse

from primetime.cli import add_topology
from primetime.cli.parser import reading
from primetime.core.errors import UsageError
from primetime.core.parsing.quantities import count, seconds
from primetime.core.terminal.console import Console
from primetime.providers.base import provider_for
from primetime.shows.rehearsal.plan import AUTO_CONNECTIONS, Plan
from primetime.shows.rehearsal.record import runs
from primetime.shows.rehearsal.tokens import default_batch
from primetime.topology import load
from primetime.topology.shows import series
from primetime.workflows.shows.rehearse import PAGE, recertify, rehearse


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    parser.add_argument(
        "--updates", type=reading(count), default="1e5", help="number of events, for example 1e6 (default: 1e5)"
    )
    parser.add_argument(
        "--in",
        dest="seconds",
        type=reading(seconds),
        default="5s",
        help="length of the burst; a slower one exits with 3 (default: 5s)",
    )
    parser.add_argument(
        "--batch",
        type=reading(count),
        help="events per request, 1 to 100 (default: 10; 1 for --poll with viewer tokens)",
    )
    parser.add_argument(
        "--connections", type=reading(count), help="open connections (default: 64 to 1024, depending on the rate)"
    )
    parser.add_argument(
        "--ahead", type=reading(seconds), help="connect so long before the burst; fails if an idle connection is lost"
    )
    parser.add_argument(
        "--show", help="show or broadcast to send to (default: the first show, or drill if that has a start)"
    )
    parser.add_argument("--poll", default="", help="send only votes in this poll (default: a typical mix of events)")
    # The live page passes the choices of a demo's poll, the winner first.
    parser.add_argument("--choice", action="append", default=[], help=argparse.SUPPRESS)
    parser.add_argument("--plain", action="store_true", help="use plain HTTP, even if phones use HTTPS")
    parser.add_argument("--direct", action="store_true", help="bypass your own load balancer (collector_public_port)")
    parser.add_argument(
        "--wait",
        type=reading(seconds),
        default="2m",
        help="how long to wait for acknowledged events to be stored (default: 2m)",
    )
    parser.add_argument(
        "--generators",
        metavar="N",
        type=reading(count),
        help="send from N temporary instances, which cost money (EC2; default: from this machine)",
    )
    parser.add_argument("--check", metavar="RUN", help="send nothing; compare an earlier run with HBase again")


def run(arguments: argparse.Namespace, console: Console) -> int:
    topology = load(arguments.topology)
    if arguments.check and arguments.generators is not None:
        raise UsageError("--check sends nothing", hint="remove --generators")
    plan = Plan(
        show=arguments.show or series.rehearsal_show(topology),
        updates=arguments.updates,
        seconds=arguments.seconds,
        batch=default_batch(topology, arguments.poll) if arguments.batch is None else arguments.batch,
        connections=arguments.connections or AUTO_CONNECTIONS,
        stored_deadline_s=arguments.wait,
        poll=arguments.poll,
        choices=tuple(arguments.choice),
        ahead_s=arguments.ahead or 0,
    )
    if arguments.check:
        certificate = recertify(topology, arguments.check, console)
    else:
        certificate = rehearse(
            topology,
            plan,
            plain=arguments.plain,
            direct=arguments.direct,
            generators=arguments.generators,
            is_show_named=bool(arguments.show),
            reporter=console,
        )
    console.print(f"rehearsal certificate: {runs(topology) / certificate.run / PAGE}")
    if certificate.refused:
        apply = provider_for(topology).applying_command()
        console.print(f"if the collectors do not know the show {certificate.show} yet, run {apply}")
    for sentence in certificate.text_lines():
        console.print(sentence)
    console.result(certificate.to_json())
    return certificate.verdict.exit_code()
