"""Erases all data of viewers, in one pass over the events, and checks the result."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Iterable
from contextlib import closing
from dataclasses import dataclass, field, replace
from functools import partial

from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.messages.progress import SILENT, Progress, Reporter
from primetime.core.parallel import in_parallel
from primetime.core.plurals import plural
from primetime.core.processes.job_calls import on_controller
from primetime.core.records.verdict import Verdict
from primetime.core.waiting import attempts, pause
from primetime.data.archive import known_folders
from primetime.data.archive.places import NoBucket, open_destination
from primetime.data.storage.tables import digests, erasures, forgotten
from primetime.data.storage.tables.forgotten import ForgottenViewers
from primetime.drivers.processes.node import SHIPPER_RUN
from primetime.inventory.clients.answering import using
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.jobs.marker import REDIS_GROUPS, beside_data
from primetime.shows.erasure import erasure_records, forget_viewer
from primetime.shows.erasure.forget_counts import LiveCounts, find_ballots
from primetime.shows.ledger import spool_survey
from primetime.shows.ledger.reconcile import Collectors
from primetime.topology import Topology, unshipped
from primetime.topology.shows import series
from primetime.workflows.data import erasure
from primetime.workflows.data.archive import hadoop_of
from primetime.workflows.guards.changing import changing

MAX_VIEWERS = 100_000  # of one run, whose events are all in memory


@dataclass(frozen=True)
class ViewerData:
    """The data that was erased. After a dry run it is the data found, without files and without an `outcome`."""

    events: Counter[str]  # by show
    dead_letters: int
    warehouse_rows: int
    warehouse_files: int = 0  # events in them
    outcome: erasure.Outcome | None = None
    without_data: list[str] = field(default_factory=list)  # names that no event has, perhaps misspelt


def forget(topology: Topology, viewers: Iterable[str], *, dry: bool = False, reporter: Reporter = SILENT) -> ViewerData:
    """Erase the viewers permanently. Live counts go on meanwhile. Can be repeated after an interruption."""
    names = require_names([viewers] if isinstance(viewers, str) else viewers)
    inventory = using(live(topology), "hbase_thrift", "shipper", "redis", "warehouse")
    inventory.require("shipper", "warehouse", *([] if topology.in_group("redis_sentinel") else ["redis"]))
    with changing(topology, "forget", dry=dry) as change:
        if dry:
            return _look(inventory, names, reporter)
        erased = _announce_and_remove(inventory, names, reporter)
        assert erased.outcome
        erasure.finish(inventory, erased.outcome, reporter)
        erased.outcome.checks += judge_archives(inventory, names, reporter.progress)
        change.exit_code = erased.outcome.verdict.exit_code()
    return erased


@beside_data("warehouse")
def _look(inventory: Inventory, names: frozenset[str], reporter: Reporter) -> ViewerData:
    with erasure.connected(inventory) as stores, reporter.stage("look"):
        events = forget_viewer.find_events(stores.hbase, names, reporter.progress)
        unseen = forget_viewer.without_data(stores.hbase, stores.postgres, names, events)
        return replace(_survey(stores, names, events), without_data=unseen)


@beside_data(*REDIS_GROUPS, "warehouse")
def _announce_and_remove(inventory: Inventory, names: frozenset[str], reporter: Reporter) -> ViewerData:
    with erasure.connected(inventory) as stores:
        with reporter.stage("announce"):
            if stores.redis:
                stores.redis.ping()  # a second run could not correct the counts
            spools = Collectors(
                partial(spool_survey.survey_shippers, inventory), partial(spool_survey.pending, inventory)
            )
            counts = LiveCounts(stores.redis, spools) if stores.redis else None
            erasure_records.create_table(inventory)
            listed = forgotten.add(stores.hbase, inventory.topology.name, *names)
            outcome = _publish_erasures(inventory)
            if stores.postgres:
                forget_viewer.list_in_warehouse(stores.postgres, listed)
            outcome.checks.append(wait_for_shippers(inventory, listed, reporter.progress))
            outcome.checks.extend(judge_unshipped_spools(inventory.topology))
        with reporter.stage("remove"):
            erased, is_gone = erase(stores, counts, names, listed, reporter.progress)
            outcome.checks.append(is_gone)
            in_files = _erase_from_files(inventory, names) if stores.postgres else 0
            if Verdict.combine(outcome.checks).is_proved:
                digests.mark_swept(stores.hbase, map(listed.hash, names))
    return replace(erased, warehouse_files=in_files, outcome=outcome)


@on_controller
def _publish_erasures(inventory: Inventory) -> erasure.Outcome:
    with closing(hbase_of(inventory)) as hbase:
        return erasure.start(inventory, hbase, erasures.read(hbase))


@on_controller
def _erase_from_files(inventory: Inventory, names: frozenset[str]) -> int:
    return forget_viewer.from_files(inventory, *names)


def require_names(viewers: Iterable[str]) -> frozenset[str]:
    """UsageError for no names, too many, or one that no event can have."""
    names = frozenset(viewers)
    if not names:
        raise UsageError("no viewer is named", hint="give names as they are in events, or a --file with one a line")
    if any(not name or "\0" in name or name.encode(errors="replace").decode() != name for name in names):
        raise UsageError("the viewer's name is empty or invalid", hint="write it as it is in events")
    if len(names) > MAX_VIEWERS:
        raise UsageError(f"{len(names):,} viewers are too many for one run", hint=f"name at most {MAX_VIEWERS:,}")
    return names


def erase(
    stores: erasure.Stores,
    counts: LiveCounts | None,
    viewers: frozenset[str],
    listed: ForgottenViewers,
    progress: Progress,
) -> tuple[ViewerData, Verdict]:
    """Erase viewers whose new events the shippers already drop. The verdict is from reading the stores again."""
    events = forget_viewer.find_events(stores.hbase, viewers, progress)
    unseen = forget_viewer.without_data(stores.hbase, stores.postgres, viewers, events)
    if counts:
        counts.subtract(viewers, events, listed)
    if stores.postgres:  # also without a row: an insert that was rolled back has left its bytes
        forget_viewer.mark_for_rewrite(stores.postgres, {event.show for event in events})
    forget_viewer.from_hbase(stores.hbase, events)
    letters = forget_viewer.from_dead_letters(stores.hbase, viewers)
    rows = forget_viewer.from_warehouse(stores.postgres, *viewers) if stores.postgres else 0

    progress("checking that nothing is left")
    left = _survey(stores, viewers, [event for event in events if forget_viewer.is_stored(stores.hbase, event)])
    in_hbase = left.events.total() + forget_viewer.count_arrivals(stores.hbase, viewers)
    remains = {"events in HBase": in_hbase, "dead letters": left.dead_letters}
    if stores.redis:
        remains["ballots in Redis"] = len(list(find_ballots(stores.redis, viewers)))
    if stores.postgres:
        remains["rows in the warehouse"] = left.warehouse_rows
    if counts and not left.events:
        counts.finish(viewers, listed)
    failures = [f"{place} are left ({number:,}): run this again" for place, number in remains.items() if number]
    verdict = Verdict(tuple(f"the viewers' {place}, read again" for place in remains), tuple(failures))
    return ViewerData(Counter(event.show for event in events), letters, rows, without_data=unseen), verdict


@on_controller
def wait_for_shippers(inventory: Inventory, listed: ForgottenViewers, progress: Progress) -> Verdict:
    """Wait until every shipper has the list. Its file shows only the fastest lane, so a fixed pause comes first."""
    progress("waiting until every shipper has the new list")
    pause(forgotten.PROPAGATION_S)
    lacking = nodes = [node.name for node in inventory.topology.in_group("shipper")]
    for _ in attempts(forgotten.PROPAGATION_S, forgotten.FILE_POLL_S):
        lists = in_parallel(partial(_read_forgotten_list, inventory), lacking)
        lacking = [node for node, own in zip(lacking, lists, strict=True) if not listed.hashes <= own.hashes]
        if not lacking:
            return Verdict.proved(f"the list of forgotten viewers of {plural(len(nodes), 'shipper')}")
    problem = f"the shipper on {', '.join(lacking)} does not have the new list"
    return Verdict.not_proved(f"{problem}: run this again when it runs and reaches HBase")


def judge_archives(inventory: Inventory, viewers: frozenset[str], progress: Progress) -> list[Verdict]:
    """A failure for each archive that this machine has written, and that has events of the viewers."""
    verdicts = []
    for address, region in known_folders.list_archives(inventory.topology.name):
        try:
            place = open_destination(address, region, partial(hadoop_of, inventory))
            for show in known_folders.find_shows(place, lambda event: forgotten.viewer_of(event) in viewers, progress):
                verdicts.append(_archive_failure(inventory.topology, address, show))
        except NoBucket:
            continue
        except (PrimetimeError, OSError) as error:
            step = f"if it is gone, take it out of {known_folders.known_file()}"
            verdicts.append(Verdict.not_proved(f"the archive {address} could not be searched ({error}): {step}"))
    return verdicts


def _archive_failure(topology: Topology, address: str, show: str) -> Verdict:
    again = topology.command("archive", series.argument_for(topology, show), "--to", address)
    step = f"run {again} while the store has that show, or else delete that folder"
    return Verdict.failed(f"the archive {address.rstrip('/')}/show={show} still has their events: {step}")


def judge_unshipped_spools(topology: Topology) -> list[Verdict]:
    """Only a shipper drops the viewers' events from a spool."""
    return [Verdict.not_proved(str(unshipped.problem(node))) for node in unshipped.hosts(topology)]


def _read_forgotten_list(inventory: Inventory, node: str) -> ForgottenViewers:
    """The list of forgotten viewers that a node's shipper has; empty if it cannot be read."""
    try:
        if local := inventory.processes(node):
            text = (local.folder / SHIPPER_RUN / forgotten.FILE).read_text()
        else:
            text = inventory.host(node).run(f"cat /run/primetime-shipper/{forgotten.FILE}")
        return ForgottenViewers.from_json(json.loads(text))
    except (OSError, ValueError, PrimetimeError):
        return ForgottenViewers()


def _survey(stores: erasure.Stores, viewers: frozenset[str], events: list[forget_viewer.StoredEvent]) -> ViewerData:
    return ViewerData(
        Counter(event.show for event in events),
        len(forget_viewer.find_dead_letters(stores.hbase, viewers)),
        forget_viewer.count_rows(stores.postgres, viewers) if stores.postgres else 0,
    )
