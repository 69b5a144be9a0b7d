"""Writes a show's events to files or to a stream."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass, field
from functools import cache, partial
from itertools import islice
from typing import Any

from primetime.core.errors import NotAsDeclared, UsageError
from primetime.core.messages.progress import Reporter
from primetime.core.records.verdict import Verdict
from primetime.data.archive import shows
from primetime.data.archive.hadoop import FS_SHELL, Shell, through
from primetime.data.archive.known_folders import writing_to
from primetime.data.archive.places import Destination
from primetime.data.storage.kinesis.writer import Stream
from primetime.data.storage.receipts import Receipt
from primetime.data.storage.tables import erasures
from primetime.data.storage.tables.events import receipts
from primetime.data.storage.tables.forgotten import viewer_of
from primetime.data.storage.tables.ledger import DONE, GATED
from primetime.inventory.clients.answering import answering
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.model import Inventory
from primetime.jobs.marker import beside_data
from primetime.shows.ledger import spool_survey, unread_segments
from primetime.shows.ledger.segment_status import LEFT_BEHIND, UNREAD_SPOOL
from primetime.shows.ledger.spool_survey import SurveyedSpool
from primetime.shows.ledger.stored_events import StoredEvents
from primetime.topology import Topology, unshipped
from primetime.workflows.guards.changing import changing

BATCH = 10_000


def archive_show(
    inventory: Inventory, show: str, to: Destination, accept_loss: bool, dry: bool, reporter: Reporter
) -> tuple[shows.Written, list[str]]:
    """Write a show's files. A `dry` run writes none, and also returns those that would lose events."""
    unshipped.warn(inventory.topology)
    action = "archive --accept-loss" if accept_loss else "archive"
    with changing(inventory.topology, action, dry=dry), reporter.stage("archive"), writing_to(to):
        return _write_show(inventory, show, to, accept_loss, dry, reporter)


@beside_data()
def _write_show(
    inventory: Inventory, show: str, to: Destination, accept_loss: bool, dry: bool, reporter: Reporter
) -> tuple[shows.Written, list[str]]:
    """`forget` may run meanwhile, and miss a file that is written after it has looked. Then this writes all again."""
    losing = list[str]()
    with closing(hbase_of(inventory)) as hbase:
        while True:
            erased = erasures.ErasureCache(hbase)  # `known` is read now, and `new()` reads what has come since
            written = shows.write(
                _unerased_receipts(inventory, show, erased),
                show,
                to,
                reporter.progress,
                is_erased=_test_for_erased_viewer(erased),
                accept_loss=accept_loss,
                preview=losing.append if dry else None,
            )
            has_newly_forgotten = not dry and bool(erased.new().viewers.hashes)
            if not has_newly_forgotten:
                return written, losing
            reporter.progress("archiving again, without viewers who were forgotten meanwhile")


def _test_for_erased_viewer(erased: erasures.ErasureCache) -> Callable[[bytes], bool]:
    """For an archived event that the store lacks. It is no loss if its viewer is forgotten.

    The list is read at the first question, which comes after the store was read. So it has each `forget` that has
    deleted events before or during that reading.
    """

    @cache
    def read_all() -> erasures.Erasures:
        return erased.known | erased.new()

    return lambda event: read_all().has_viewer(viewer_of(event))


def _unerased_receipts(inventory: Inventory, show: str, erased: erasures.ErasureCache) -> Iterator[Receipt]:
    """A show's receipts, without those that a running `forget` has yet to delete. Raises if the show is deleted."""
    stored = receipts(lambda: hbase_of(inventory), show)
    while batch := list(islice(stored, BATCH)):
        recently_erased = erased.cached_new()  # a few seconds old, so that not every batch asks the store
        for listed in filter(None, (erased.known, recently_erased)):
            batch = [each for each in batch if not listed.has_event(show, each.event, each.received_ms)]
        yield from batch
    if show in erased.new().shows:
        raise NotAsDeclared(f"{show} was deleted while it was read", hint="archive a show before you delete it")


def send_show(inventory: Inventory, show: str, stream: str, region: str | None, reporter: Reporter) -> int:
    """Send a show's receipts to a Kinesis stream, and return their number."""
    from primetime.data.archive import streams  # imported here, since files need no AWS client
    from primetime.drivers.aws.kinesis import StreamsDriver

    unshipped.warn(inventory.topology)
    region = region or next((flow.region for flow in inventory.topology.flows if flow.stream == stream), None)
    with reporter.stage("archive"), closing(hbase_of(inventory)) as hbase:
        lines = map(Receipt.wrap, _unerased_receipts(inventory, show, erasures.ErasureCache(hbase)))
        return streams.send(lines, Stream(stream, lambda: StreamsDriver(region=region)), reporter.progress)


@dataclass(frozen=True)
class Backlog:
    """Acknowledged events that an archive of a show leaves out, because they are not stored.

    `waiting`: segment with events of the show → its state. `unread`: segment or spool that may have some → the reason.
    `losses` are those that `ledger` reports.
    """

    waiting: dict[str, str]
    unread: dict[str, str]
    losses: list[str] = field(default_factory=list)


@beside_data()
def find_backlog(inventory: Inventory, show: str) -> Backlog:
    """Compare the spools and the show's stored events with the ledger. Call it before the events are read."""
    with closing(hbase_of(inventory)) as hbase:
        unread = unread_segments.find(hbase, partial(_survey_spools, inventory))
        comparisons = StoredEvents(hbase, unread.accounts.segments, {}).check(show, True, lambda text: None)
    of_show = {segment: row for segment, row in unread.rows.items() if show in row.read_by_show}
    waiting = {str(segment): row.state for segment, row in of_show.items() if row.state != DONE and not row.is_given_up}
    behind = {str(segment): "its shipper is stopped or late" for segment in unread.segments}
    elsewhere = dict.fromkeys(unread.accounts.elsewhere, "its spool is in use, but the host is not in the topology")
    problems = [*unread.accounts.problems, *(comparison.problem for comparison in comparisons if comparison.problem)]
    harmless = (GATED, UNREAD_SPOOL, LEFT_BEHIND) if unread.spools else (GATED,)  # or named in `unread`
    losses = [str(problem) for problem in problems if problem.what not in harmless]
    return Backlog(waiting, behind | elsewhere | unread.spools, losses)


def judge_backlog(topology: Topology, show: str, backlog: Backlog, events: int) -> Verdict:
    """The verdict of "the copy has every acknowledged event of the show". `events` is the number that it has."""
    later = f"see {topology.command('ledger')}, and archive the show again later"
    unknowns = [str(unshipped.problem(node)) for node in unshipped.hosts(topology)]
    unknowns += [f"events may wait in {name} ({why}): {later}" for name, why in backlog.unread.items()]
    unknowns += [f"segment {segment} is {state}: {later}" for segment, state in backlog.waiting.items()]
    if not events:
        unknowns.append(f"HBase has no events of {show}")
    compared = f"the spools and the stored events of {show} with the ledger"
    return Verdict((compared,), tuple(backlog.losses), tuple(unknowns))


def _survey_spools(inventory: Inventory, positions: dict[str, Any]) -> list[SurveyedSpool]:
    """Leaves out the collectors without a shipper, which `judge_backlog` names."""
    return [*spool_survey.awaiting_adoption(inventory), *spool_survey.survey_shippers(inventory, positions)]


def hadoop_of(inventory: Inventory) -> Shell:
    """Runs Hadoop's file system shell on the host of a NameNode."""
    namenodes = inventory.topology.in_group("hdfs_namenode")
    if not namenodes:
        raise UsageError(
            f"{inventory.topology.name} has no HDFS",
            hint="name the NameNode of another cluster, as in hdfs://namenode/archive",
        )
    host = inventory.host(answering(inventory, "hdfs_namenode")[0].name)

    def shell_line(words: Sequence[str]) -> str:
        return host.command(f"{FS_SHELL} {shlex.join(words)}")[-1]

    return through(host.command(FS_SHELL)[:-1], shell_line)
