"""`archive`: writes the events of a show, or the logs, as files, and reads them back."""

import argparse
from contextlib import suppress

from primetime.cli import add_topology
from primetime.cli.host_options import add_dry_run
from primetime.core.errors import UsageError
from primetime.core.filesystem import outputs
from primetime.core.plurals import plural
from primetime.core.records.verdict import Verdict
from primetime.core.terminal.console import Console
from primetime.data.archive import logs, shows
from primetime.data.archive.known_folders import remember_archive
from primetime.data.archive.places import open_destination
from primetime.inventory.live import live
from primetime.shows.events.empty_show import warn_of_empty_show
from primetime.topology import Topology, load
from primetime.topology.flows import stream_of
from primetime.topology.shows import series
from primetime.workflows.data.archive import Backlog, archive_show, find_backlog, hadoop_of, judge_backlog, send_show
from primetime.workflows.data.archive_logs import ArchivedLogs, archive_logs

LOGS = "logs"  # in place of a show
FOLDER_HINT = "check --from, which means a folder of this machine and not of the log store's host"


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    parser.add_argument("what", metavar="SHOW", help="show to archive, for example quiz-20261121; or `logs`; or `read`")
    parser.add_argument("show", nargs="?", metavar="SHOW", help="after `read`: the show to print, or `logs`")
    parser.add_argument(
        "--to", metavar="PLACE", help="target: a folder, s3://BUCKET/PREFIX, hdfs:///FOLDER or kinesis:STREAM"
    )
    parser.add_argument("--from", dest="source", metavar="PLACE", help="after `read`: the place of the archive")
    parser.add_argument(
        "--since", help="first time of the logs: 20:35, '2026-11-28 20:35', or an age like 10m (default: 24h)"
    )
    parser.add_argument(
        "--accept-loss", action="store_true", help="remove events from the archive that the store has lost"
    )
    add_dry_run(parser, "which files would change, and which would lose events")
    parser.add_argument(
        "--region", default="", help="region of the bucket or stream (default: from the AWS configuration)"
    )


def run(arguments: argparse.Namespace, console: Console) -> int:
    if arguments.what == "read":
        return _read(arguments, console)
    if not arguments.to or arguments.show or arguments.source:
        raise UsageError(
            "archive needs a show and a place", hint="write archive SHOW --to PLACE, or archive read SHOW --from PLACE"
        )
    if arguments.dry and (arguments.what == LOGS or stream_of(arguments.to)):
        raise UsageError("--dry-run is not supported for logs or streams", hint="remove it")
    if arguments.since and arguments.what != LOGS:
        raise UsageError("--since works with logs only, since shows are archived whole", hint="remove it")
    topology = load(arguments.topology)
    show = series.resolve_show(topology, arguments.what)
    if stream := stream_of(arguments.to):
        return _send(topology, show, stream, arguments.region, console)
    to = open_destination(arguments.to, arguments.region, lambda: hadoop_of(live(topology)), is_private=True)
    inventory = live(topology)
    if arguments.what == LOGS:
        return _print_logs(archive_logs(inventory, arguments.since, to, console), console)
    backlog = find_backlog(inventory, show)
    if not arguments.dry:
        remember_archive(topology.name, arguments.to, arguments.region)
    written, losing = archive_show(inventory, show, to, arguments.accept_loss, arguments.dry, console)
    for name in losing:
        console.print(f"would remove events that the store lacks from {name}")
    to_be, preview = ("to be ", {"would_lose_events": losing}) if arguments.dry else ("", {})
    console.print(
        f"{show}: {plural(written.events, 'event')} in {plural(written.files, 'file')} ({written.changed} "
        f"{to_be}written, {written.files - written.changed} unchanged, {written.removed} {to_be}removed)"
    )
    verdict = _print_verdict(topology, show, backlog, written.events, console)
    console.result({"show": show, **vars(written), **vars(backlog), **preview, "verdict": verdict.to_json()})
    return verdict.exit_code()


def _send(topology: Topology, show: str, stream: str, region: str, console: Console) -> int:
    inventory = live(topology)
    backlog = find_backlog(inventory, show)
    sent = send_show(inventory, show, stream, region, console)
    console.print(f"{show}: {plural(sent, 'event')} sent to stream {stream}")
    verdict = _print_verdict(topology, show, backlog, sent, console)
    console.result({"show": show, "stream": stream, "events": sent, **vars(backlog), "verdict": verdict.to_json()})
    return verdict.exit_code()


def _print_verdict(topology: Topology, show: str, backlog: Backlog, events: int, console: Console) -> Verdict:
    if not events:
        warn_of_empty_show(topology, show)
    verdict = judge_backlog(topology, show, backlog, events)
    if not verdict.is_proved:
        console.print(verdict.sentence(""))
    return verdict


def _print_logs(archived: ArchivedLogs, console: Console) -> int:
    console.print(
        f"{plural(archived.lines, 'line')} of {plural(archived.hosts, 'host')} in {plural(archived.files, 'file')} "
        f"({archived.changed} written, {archived.files - archived.changed} unchanged)"
    )
    unread = tuple(f"{host}: cannot read the journal: {why}" for host, why in archived.not_read.items())
    verdict = Verdict((f"the journals of {plural(archived.hosts, 'host')} with the archive",), unknowns=unread)
    for reason in verdict.reasons:
        console.print(f"not proved: {reason}")
    numbers = {"lines": archived.lines, "files": archived.files, "changed": archived.changed}
    console.result({**numbers, "not_read": archived.not_read, "verdict": verdict.to_json()})
    return verdict.exit_code()


def _read(arguments: argparse.Namespace, console: Console) -> int:
    if not arguments.source:
        raise UsageError(
            "archive read needs a source", hint="add --from with a folder, s3://BUCKET/PREFIX or hdfs:///FOLDER"
        )
    source = open_destination(arguments.source, arguments.region, lambda: hadoop_of(live(load(arguments.topology))))
    outputs.make_stdout_private()
    if arguments.show == LOGS:
        if not (lines := console.pass_all(logs.read(source))):
            hint = "check --from" if "://" in arguments.source else FOLDER_HINT
            console.print_error(f"primetime: warning: {arguments.source} has no archived logs: {hint}")
        console.result({"lines": lines})
        return 0
    with suppress(UsageError):  # reading an archive needs no topology
        arguments.show = arguments.show and series.resolve_show(load(arguments.topology), arguments.show)
    if arguments.show not in (archived := shows.shows(source)):
        raise UsageError(
            f"no show {arguments.show} in {arguments.source}",
            hint=f"choose from {', '.join(archived) or 'another archive'}",
        )
    number = console.pass_all(shows.read(arguments.show, source))
    console.result({"show": arguments.show, "events": number})
    return 0
