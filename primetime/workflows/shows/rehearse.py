"""Sends a burst through the normal ingest path, and certifies that all of it was stored."""

from __future__ import annotations

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from dataclasses import replace
from pathlib import Path

from primetime.core.errors import UsageError
from primetime.core.files import write_bytes
from primetime.core.messages.progress import SILENT, Reporter
from primetime.core.plurals import plural
from primetime.inventory import phones
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.shows.rehearsal import destination, environment, run, tokens
from primetime.shows.rehearsal.environment import RunEnvironment
from primetime.shows.rehearsal.plan import Plan, undeclared_poll
from primetime.shows.rehearsal.record import Record, runs
from primetime.shows.rehearsal.rehearsal_report import RehearsalReport, check
from primetime.shows.rehearsal.report_page import page
from primetime.shows.rehearsal.worker_pool import Sender
from primetime.topology import Topology, unshipped
from primetime.topology.abilities import Ability
from primetime.topology.shows import series
from primetime.workflows.guards.changing import Terms, changing

PAGE = "certificate.html"
MAX_GENERATORS = 50


def rehearse(
    topology: Topology,
    plan: Plan,
    *,
    plain: bool = False,
    direct: bool = False,
    generators: int | None = None,
    is_show_named: bool = True,
    reporter: Reporter = SILENT,
) -> RehearsalReport:
    """Run a rehearsal, from this machine or from temporary instances. UsageError for a show that is not declared."""
    if generators is not None:
        require_generators_possible(topology, plan, generators)
    series.require_show(topology, plan.show)
    inventory = live(topology)
    if not is_show_named:
        plan = replace(plan, show=series.rehearsal_show(topology))
    with changing(topology, "rehearse", terms=Terms(progress=reporter.progress)) as change, reporter.stage("rehearse"):
        to = destination.choose(inventory, plan, reporter, plain=plain, direct=direct)
        certificate = burst(inventory, plan, reporter, to=to, generators=generators or 0)
        change.exit_code = certificate.verdict.exit_code()
    return certificate


def require_generators_possible(topology: Topology, plan: Plan, generators: int) -> None:
    topology.require(Ability.MANAGE_ACCOUNT, "--generators", hint="remove it: it works on EC2 only")
    if not 1 <= generators <= MAX_GENERATORS:
        raise UsageError(f"--generators {generators}", hint=f"choose 1 to {MAX_GENERATORS}")
    if generators > (most := min(plan.connections, plan.requests)):
        problem = f"{generators} generators cannot share {plural(most, 'connection')}"
        raise UsageError(problem, hint="use fewer generators, or more --connections and --updates")


@contextmanager
def _generators(inventory: Inventory, number: int, reporter: Reporter) -> Iterator[tuple[list[Sender], dict[str, str]]]:
    """Temporary instances that send the burst, and their description for the certificate."""
    if not number:
        yield [], {}
        return
    from primetime.workflows.ec2.generators import sending  # imported late: only EC2 has generators

    with sending(inventory, number, reporter) as started:
        yield started


def recertify(topology: Topology, run_name: str, reporter: Reporter = SILENT) -> RehearsalReport:
    """Certify a finished run again, from its record and the present content of HBase."""
    inventory, folder = live(topology), runs(topology) / run_name
    with reporter.stage("rehearse"), closing(hbase_of(inventory)) as hbase:
        certificate = check(folder, hbase)
    _write_page(folder, certificate)
    return certificate


def burst(
    inventory: Inventory,
    plan: Plan,
    reporter: Reporter,
    *,
    to: destination.Destination | None = None,
    generators: int = 0,
) -> RehearsalReport:
    """Run one rehearsal under the caller's guard, over HTTPS if phones use it, and save its record."""
    unshipped.warn(inventory.topology)
    plan = replace(plan, mix_poll=undeclared_poll(inventory.topology.polls))
    entrance, trust = to or phones.way_in(inventory)
    entrance = phones.resolve(entrance)
    records, hbase = runs(inventory.topology), hbase_of(inventory)
    with _generators(inventory, generators, reporter) as (senders, origin), ThreadPoolExecutor(max_workers=1) as pool:
        plan, token = tokens.choose(inventory.topology, plan)
        circumstances = pool.submit(environment.current, inventory)
        certificate = run.rehearse(plan, entrance, hbase, records, reporter.progress, trust, token, senders)
    folder = records / certificate.run
    here = circumstances.result()
    replace(here, machine=here.machine | origin).save(folder)
    _write_page(folder, certificate)
    return certificate


def record_faults(folder: Path, faults: dict[str, float]) -> None:
    """Add the live page's deliberate faults to the certificate of a finished run."""
    certificate = replace(RehearsalReport.load(folder / "certificate.json"), faults=faults)
    certificate.save(folder / "certificate.json")
    _write_page(folder, certificate)


def _write_page(folder: Path, certificate: RehearsalReport) -> None:
    """Write the certificate as an HTML page, beside the JSON one."""
    record = Record.load(folder)
    text = page(certificate, record.per_tenth, RunEnvironment.load(folder), record.shipped)
    write_bytes(folder / PAGE, text.encode())
