"""Checks for missing events, gives up lost ones, ships again, replays dead letters and corrects the live counts."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import closing, contextmanager, nullcontext, suppress
from datetime import UTC, datetime
from functools import partial

from primetime.core import notices
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.messages.progress import SILENT, Progress, Reporter
from primetime.core.processes import job_calls
from primetime.data.storage.hbase import Hbase, admin
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.tables import evidence
from primetime.data.storage.tables.ledger import Ledger, Row, everything
from primetime.inventory.clients.answering import using
from primetime.inventory.clients.hbase import gateway_of, hbase_of
from primetime.inventory.clients.redis import client_of, translate_redis_errors
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.jobs.marker import REDIS_GROUPS, beside_data
from primetime.providers.base import provider_for
from primetime.rolespec.settings import value
from primetime.shows.erasure.erase_again import applying_new_erasures
from primetime.shows.ledger import accepted_losses, check, dead_letters, spool_survey
from primetime.shows.ledger.fence import FENCE_TTL_S
from primetime.shows.ledger.reconcile import Collectors, Reconciled, reconcile
from primetime.shows.ledger.report import Report
from primetime.shows.ledger.segment_status import POSSIBLY_LOST, UNCERTAIN_LOSS, Discrepancy
from primetime.shows.rehearsal import record
from primetime.topology import Topology
from primetime.workflows.guards.changing import changing

RUNS = 5  # rehearsals to compare


def check_ledger(
    topology: Topology, *, runs: int = RUNS, every_id: bool = False, reporter: Reporter = SILENT
) -> Report:
    """Find missing events. `every_id` reads all keys, and so finds single deleted ones."""
    inventory = _probe_hosts(topology, "shipper", "redis")
    with reporter.stage("ledger"):
        report = _check(inventory, runs, every_id, reporter.progress)
    _warn_of_undeclared_hosts(topology, report.problems)
    return report


def _warn_of_undeclared_hosts(topology: Topology, problems: Iterable[Discrepancy], is_accepted: bool = False) -> None:
    """Only declared hosts are read, so the spool of any other seems to have disappeared."""
    if not any(problem.what == POSSIBLY_LOST for problem in problems):
        return
    outcome = "was given up unread" if is_accepted else "counts as possibly lost"
    step = "delete that host" if is_accepted else "accept a loss"
    with suppress(PrimetimeError):  # the verdict stands without this hint
        for name in provider_for(topology).list_undeclared():
            found = f"{name} is not declared, so a spool on it {outcome}"
            notices.send(f"warning: {found}: before you {step}, see {topology.command('plan')}")


@beside_data(*REDIS_GROUPS)
def _check(inventory: Inventory, runs: int, every_id: bool, progress: Progress) -> Report:
    if runs and job_calls.command:
        for name, content in _read_rehearsals(inventory, runs).items():
            (path := record.runs(inventory.topology) / name).parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(content)
    with _connect_hbase(inventory) as hbase:
        return check.of_cluster(inventory, hbase, progress, every_id=every_id, most_runs=runs)


@job_calls.on_controller
def _read_rehearsals(inventory: Inventory, runs: int) -> dict[str, bytes]:
    """The files of the last rehearsals that a check compares, by their relative paths."""
    folders = sorted(path.parent for path in record.runs(inventory.topology).glob("[0-7]*/run.json"))[-runs:]
    paths = (folder / name for folder in folders for name in ("run.json", "outcomes", "certificate.json"))
    return {f"{path.parent.name}/{path.name}": path.read_bytes() for path in paths if path.exists()}


def accept_losses(
    topology: Topology,
    name: str | None = None,
    *,
    dry: bool = False,
    every_id: bool = False,
    reporter: Reporter = SILENT,
) -> list[Discrepancy]:
    """Give up all losses, or that of one segment, spool or show. Returns them."""
    with changing(topology, "ledger accept", dry=dry):
        losses = _accept(_probe_hosts(topology, "shipper", "redis"), name, dry, every_id, reporter)
    _warn_of_undeclared_hosts(topology, losses, is_accepted=not dry)
    return losses


@beside_data(*REDIS_GROUPS)
def _accept(inventory: Inventory, name: str | None, dry: bool, every_id: bool, reporter: Reporter) -> list[Discrepancy]:
    with _connect_hbase(inventory) as hbase:
        with reporter.stage("ledger"):
            volumes = spool_survey.awaiting_adoption(inventory)  # first: an adoption may end during the check
            report = check.of_cluster(inventory, hbase, reporter.progress, every_id=every_id)
        of_shows = (comparison.problem for comparison in report.comparisons)
        doubts = [problem for problem in of_shows if problem and problem.what == UNCERTAIN_LOSS]
        losses = accepted_losses.select([*report.problems, *doubts], name)
        for unknown in () if losses else report.unknowns:
            notices.send(f"warning: there may be losses that were not found: {unknown}")
        if losses and not dry:
            accepted_losses.require_no_adoption(losses, volumes)
            create_evidence(inventory, hbase)
            accepted_losses.accept(hbase, losses, datetime.now(UTC).date().isoformat(), report.comparisons)
    return losses


def reconcile_counts(
    topology: Topology, show: str | None = None, *, apply: bool = False, reporter: Reporter = SILENT
) -> Reconciled:
    """Compare Redis with HBase, for one show or all. With `apply`, correct Redis."""
    action = "ledger reconcile --apply" if apply else "ledger reconcile"
    with changing(topology, action):
        return _reconcile(_probe_hosts(topology, "shipper", "redis"), show, apply, reporter)


@beside_data(*REDIS_GROUPS, stops_alone=True, lease_s=FENCE_TTL_S)  # live counts wait for it
def _reconcile(inventory: Inventory, show: str | None, apply: bool, reporter: Reporter) -> Reconciled:
    topology = inventory.topology
    with _connect_hbase(inventory) as hbase:
        client = client_of(inventory)
        if client is None:
            raise UsageError(f"{topology.name} has no Redis, so there are no live counts to compare")
        known = {name for row in everything(hbase).values() for name in row.read_by_show} | set(topology.shows)
        known |= {str(key).removeprefix("total:") for key in client.scan_iter("total:*", count=1000)}
        if show is not None and show not in known:
            raise UsageError(f"unknown show {show}", hint=f"choose from {', '.join(sorted(known))}")
        if apply:
            create_evidence(inventory, hbase)
        spools = Collectors(partial(spool_survey.survey_shippers, inventory), partial(spool_survey.pending, inventory))
        shows = [show] if show else sorted(known)
        erasing = applying_new_erasures(inventory, hbase, reporter.progress) if apply else nullcontext()
        with reporter.stage("reconcile"), erasing:
            return reconcile(hbase, client, spools, shows, whole=not show, apply=apply, progress=reporter.progress)


def ship_again(topology: Topology, segment: SegmentId) -> str:
    """Let a segment be shipped again from its start. Returns the host that has it."""
    with changing(topology, "ledger again"), _connect_hbase(inventory := _probe_hosts(topology, "shipper")) as hbase:
        nodes = [spool.node for spool in spool_survey.survey(inventory, {}) if str(segment) in spool.segments]
        if not nodes:
            hint = f"if {topology.command('ledger')} still names it, restore its file or volume first"
            raise PrimetimeError(f"{segment} is in no collector's spool", hint)
        ledger = Ledger(hbase)
        ledger.load(segment.source, segment.number, segment.number)  # so that the new row gets a later timestamp
        ledger.write({segment: Row().with_notes(reason="shipped again")})
        spool_survey.restart(inventory, nodes[0])
    return nodes[0]


def read_dead_letters(topology: Topology, selection: str = "") -> Iterator[dead_letters.Letter]:
    with _connect_hbase(_probe_hosts(topology)) as hbase:
        yield from dead_letters.read(hbase, selection)


def dead_letter_limit(topology: Topology) -> int:
    """The number of dead letters that a source may have."""
    inventory = live(topology)
    nodes = inventory.topology.in_group("shipper")
    return int(value("shipper", "dead_letters", inventory.settings(nodes[0]) if nodes else {}))


def replay_dead_letters(topology: Topology, selection: str = "", reporter: Reporter = SILENT) -> dead_letters.Replay:
    with (
        changing(topology, "ledger deadletters replay"),
        _connect_hbase(inventory := _probe_hosts(topology, "redis")) as hbase,
        applying_new_erasures(inventory, hbase, reporter.progress),
    ):
        return dead_letters.replay(hbase, client_of(inventory), selection, reporter.progress)


def create_evidence(inventory: Inventory, hbase: Hbase) -> None:
    """Create the table of evidence on a cluster that this version has not converged yet."""
    if not hbase.has_table(evidence.TABLE):
        admin.create_table(*gateway_of(inventory), evidence.TABLE, [])


def _probe_hosts(topology: Topology, *other_groups: str) -> Inventory:
    return using(live(topology), "hbase_thrift", *other_groups)


@contextmanager
def _connect_hbase(inventory: Inventory) -> Iterator[Hbase]:
    with closing(hbase_of(inventory)) as hbase, translate_redis_errors():
        yield hbase
