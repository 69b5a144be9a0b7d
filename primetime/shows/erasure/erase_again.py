"""Applies all known erasures to a store that is new, has returned to an earlier state, or was written meanwhile."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from contextlib import closing, contextmanager, suppress
from functools import partial
from itertools import groupby
from operator import itemgetter
from typing import TYPE_CHECKING, Any

from primetime.core import notices
from primetime.core.errors import NotAsDeclared, PrimetimeError
from primetime.core.event import rows_of_show, split_row_key
from primetime.core.messages.progress import Progress
from primetime.core.waiting import pause
from primetime.data.storage.hbase import Hbase, HbaseUnavailable
from primetime.data.storage.polls import erased_votes, in_hbase
from primetime.data.storage.tables import arrivals, digests, erasures, forgotten
from primetime.data.storage.tables.erasures import Erasures
from primetime.data.storage.tables.forgotten import ForgottenViewers
from primetime.data.storage.tables.slices import read_slices
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.clients.redis import client_of, translate_redis_errors
from primetime.inventory.clients.warehouse import warehouse_of
from primetime.inventory.model import Inventory
from primetime.jobs.marker import beside_data
from primetime.shows.erasure import delete, erasure_records, forget_counts, forget_viewer, retention
from primetime.shows.erasure.delete import AT_ONCE
from primetime.shows.ledger import dead_letters

if TYPE_CHECKING:
    import psycopg


@contextmanager
def keeping_erasures(inventory: Inventory, progress: Progress) -> Iterator[None]:
    """Around a return to a snapshot: what was erased before it is erased after it. HBase must serve at the end."""
    with closing(hbase_of(inventory)) as hbase, suppress(HbaseUnavailable):  # the table may be what was lost
        erasure_records.add_local(inventory.topology, erasures.read(hbase))
    yield
    if failures := erase_again(inventory, Erasures(), progress)[1]:
        raise NotAsDeclared("; ".join(failures), hint="erased data may be back; repair that and run the command again")


@contextmanager
def applying_new_erasures(
    inventory: Inventory, hbase: Hbase, progress: Progress, since: Erasures | None = None
) -> Iterator[None]:
    """Around a command that copies stored data into a store: what is erased meanwhile is erased again at its end.

    An erasure is recorded before it searches. So either this finds its record, or it finds all that was written.
    `since`: the erasures from before an earlier attempt, which may have been killed.
    """
    watch = erasures.ErasureCache(hbase, since)
    try:
        yield
    except BaseException:
        hbase.close()  # a call may have been interrupted
        try:
            _apply_new(inventory, hbase, watch, progress)
        except NotAsDeclared as error:
            notices.send(f"warning: {error}")
        raise
    _apply_new(inventory, hbase, watch, progress)


def _apply_new(inventory: Inventory, hbase: Hbase, watch: erasures.ErasureCache, progress: Progress) -> None:
    """The warehouse keeps out forgotten viewers by itself."""
    try:
        if not (new := watch.new()):
            return
        progress("applying erasures that were made meanwhile")
        from_hbase(hbase, new, inventory.topology.shows)
        # Another command may have recorded an old deletion, of a name that is in use again.
        shows = [show for show in new.shows.keys() - inventory.topology.shows if not retention.is_stored(hbase, show)]
        if client := client_of(inventory):
            with translate_redis_errors(), closing(client):
                forget_counts.remove_ballots(client, new.viewers)
                for show in shows:
                    delete.from_redis(client, show)
        if shows and inventory.topology.in_group("warehouse"):
            with warehouse_of(inventory) as postgres:
                for show in shows:
                    delete.from_warehouse(postgres, show)
    except PrimetimeError as error:
        hint = "repeat each `forget` and `show delete` that ran beside this command"
        raise NotAsDeclared(f"new erasures were not applied: {error.message}", hint) from error


def erase_again(inventory: Inventory, erased: Erasures, progress: Progress) -> tuple[Erasures, list[str]]:
    """Record `erased` and all other known erasures in the store and the warehouse, and delete their data there.

    Returns them all, and a sentence for each source or target that failed. Can be repeated after an interruption.
    """
    topology = inventory.topology
    erasure_records.create_table(inventory)
    with closing(hbase_of(inventory)) as hbase:
        known, failures = erasure_records.gather(topology, erasure_records.known_places(topology, hbase))
        erased = erasures.record(hbase, erased | known)
        if topology.in_group("warehouse"):
            try:
                with warehouse_of(inventory) as postgres:
                    erased |= erasures.record(hbase, _of_warehouse(postgres))
                    if viewers := _list_in_warehouse(postgres, erased.viewers):
                        forget_viewer.from_files(inventory, *viewers)
                        forget_viewer.from_warehouse(postgres, *viewers)
                        forget_viewer.from_files(inventory, *viewers)  # a show may have been settled in between
            except PrimetimeError as error:
                failures.append(f"forgotten viewers were not erased in the warehouse: {error}")
        if erased.viewers.hashes and topology.in_group("shipper"):
            progress("waiting until every shipper has the list of forgotten viewers")
            pause(forgotten.PROPAGATION_S)
    progress("deleting erased events")
    if erased:
        _delete_erased(inventory, erased)
    return erased, failures


@beside_data(stops_alone=True)  # the next command may bring back rows that this one has passed
def _delete_erased(inventory: Inventory, erased: Erasures) -> None:
    with closing(hbase_of(inventory)) as hbase:
        from_hbase(hbase, erased, inventory.topology.shows)


def from_hbase(hbase: Hbase, erased: Erasures, declared: Collection[str] = ()) -> None:
    """Delete every erased event and dead letter.

    Deleting a row also hides events that are stored in it later, so it is done only for shows that are not `declared`.
    """
    if not erased:
        return
    arrivals.clear(hbase)
    for show, until_ms in erased.shows.items():
        in_hbase.remove_show(hbase, show, until_ms)
    whole_rows: list[bytes] = []
    with closing(hbase.another()) as reader:
        for row, qualifiers in read_slices(reader, partial(_find_erased, erased, declared)):
            if qualifiers is None:
                whole_rows.append(row)
            else:
                _delete_cells(hbase, erased, row, qualifiers)
    letters = (entry.letter for entry in dead_letters.read(hbase))
    letter_rows = [letter.row() for letter in letters if erased.has_letter(letter.event, letter.received_ms)]
    for table, rows in (("events", whole_rows), ("deadletters", letter_rows)):
        for start in range(0, len(rows), AT_ONCE):
            hbase.delete_rows(table, rows[start : start + AT_ONCE])


def _find_erased(
    erased: Erasures, declared: Collection[str], hbase: Hbase, salt: int
) -> list[tuple[bytes, list[bytes] | None]]:
    """The rows of a slice with their erased qualifiers, or with None if the whole row can be deleted."""
    has_viewers = bool(erased.viewers.hashes)
    if has_viewers:  # only their hashes are known, and HBase cannot filter by them
        ranges = [(bytes([salt]), bytes([salt + 1]))]
    else:
        ranges = [rows_of_show(salt, show) for show in erased.shows]
    scanned = (cell for bounds in ranges for cell in hbase.scan("events", *bounds, keys_only=not has_viewers))
    rows = list[tuple[bytes, list[bytes] | None]]()
    for row, group in groupby(scanned, itemgetter(0)):
        show = split_row_key(row)[1].decode()
        cells = list(group)
        if show not in declared and max(at_ms for *_, at_ms in cells) <= erased.shows.get(show, -1):
            rows.append((row, None))
            continue
        qualifiers = [name for _, name, event, at_ms in cells if erased.has_event(show, event, at_ms)]
        if qualifiers:
            rows.append((row, qualifiers))
    return rows


def _delete_cells(hbase: Hbase, erased: Erasures, row: bytes, qualifiers: list[bytes]) -> None:
    show, wanted = split_row_key(row)[1].decode(), set(qualifiers)
    deleted_ms = erased.shows.get(show, -1)
    # The scan has only the newest receipt of a vote, and an earlier one may have come in time.
    receipts = [cell for page in hbase.versions("events", row, row + b"\0") for cell in page.cells()]
    erased_votes.record(hbase, (cell for cell in receipts if cell[1] in wanted and cell[3] > deleted_ms))
    digests.write_off(hbase, show, qualifiers)
    for qualifier in qualifiers:
        hbase.delete("events", row, qualifier)


def _of_warehouse(postgres: psycopg.Connection[Any]) -> Erasures:
    rows = postgres.execute("SELECT salt, hash FROM forgotten_salt, forgotten").fetchall()
    return (
        Erasures(ForgottenViewers(bytes(rows[0][0]), frozenset(bytes(row[1]) for row in rows))) if rows else Erasures()
    )


def _list_in_warehouse(postgres: psycopg.Connection[Any], viewers: ForgottenViewers) -> list[str]:
    """Store the list, and return the viewers on it whose events the warehouse took before it had the list."""
    if not viewers.hashes:
        return []
    forget_viewer.list_in_warehouse(postgres, viewers)
    listed = (
        "SELECT viewer FROM (SELECT DISTINCT viewer FROM events) AS viewers "
        "WHERE lane.viewer_hash(viewer) IN (SELECT hash FROM forgotten)"
    )
    return [viewer for (viewer,) in postgres.execute(listed)]
