"""Keeps a cluster's guard record in step with the topology that a command applies."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import replace

from primetime.core import error_text, notices
from primetime.core.errors import NotAsDeclared, PrimetimeError
from primetime.core.guards.interruptions import Listener
from primetime.inventory.records import guard_record
from primetime.inventory.records.cluster_state import ClusterState
from primetime.inventory.records.guard_record import GuardRecord
from primetime.inventory.records.origin_recording import with_origins
from primetime.inventory.records.record_review import Review
from primetime.workflows.guards.history_entry import add_note


@contextmanager
def updating(
    state: ClusterState,
    stored: GuardRecord | None,
    review: Review,
    listener: Listener,
    *,
    may_loosen: bool,
    only_keys: bool,
    has_saved_plan: bool,
    has_failed: Callable[[], bool],
) -> Iterator[None]:
    """Add the new shows and protections before a host changes, and remove the old ones if the block succeeds.

    Keys change at the beginning too, because a failed block may have reached some hosts. Only the end of
    `protect_data` needs no host, so that a cluster that is beyond repair can be deleted.
    """

    def store(record: GuardRecord) -> None:
        nonlocal stored
        if record != stored and state.exists():
            guard_record.write(state, record)
            for sentence in _describe_loosening(state.topology.name, review.stored or record, record):
                notices.send(f"warning: {sentence}")
            _note_keys(state.topology.name, stored.revoked if stored else {}, record.revoked)
            stored = record

    wanted, during = review.declared if may_loosen else review.tightened, review.tightened
    if only_keys:
        wanted = replace(during, operators=wanted.operators, revoked=wanted.revoked)
    protect_data = (during if has_saved_plan else wanted).protect_data
    during = replace(during, operators=wanted.operators, revoked=wanted.revoked, protect_data=protect_data)
    during, wanted = (with_origins(review, record, may_loosen) for record in (during, wanted))

    def try_to_store(record: GuardRecord) -> None:
        with suppress(Exception):  # the next attempt reports it, or else the block's error matters more
            store(record)

    if stored and stored.protect_data and not protect_data:
        try_to_store(with_origins(review, replace(review.stored or stored, protect_data=False), False))
    listener.before_first_change = lambda: try_to_store(during)
    try:
        yield
    except BaseException:
        if not listener.is_untouched:
            try_to_store(during)  # a new cluster may not have existed at the beginning
        raise
    finally:
        is_untouched = listener.is_untouched
        listener.before_first_change = None
    if is_untouched and has_failed():
        return
    if has_failed():  # a converge returns its failed operations
        wanted = during
    try:
        store(wanted)
    except Exception as error:  # also libcloud's
        problem = f"the guard record of {state.topology.name} was not updated: {error_text.describe(error)}"
        if (wanted.protect_data, wanted.revoked) != ((stored.protect_data, stored.revoked) if stored else (False, {})):
            raise PrimetimeError(problem, hint="run the same command again") from error
        notices.send(f"warning: {problem}")


def _note_keys(cluster: str, before: Mapping[str, str], after: Mapping[str, str]) -> None:
    """Note changes of the revoked keys in the history, from which `restored_keys` reads them."""
    for key in sorted(before.keys() ^ after.keys()):
        add_note(cluster, f"revoked {after[key]} {key}" if key in after else f"admitted {before[key]} {key}")


def _describe_loosening(cluster: str, before: GuardRecord, after: GuardRecord) -> Iterator[str]:
    for key in sorted(before.revoked.keys() & after.operators.keys()):
        yield f"the revoked key of {before.revoked[key]} is admitted to {cluster} again ({key})"
    if before.has_operators and not after.has_operators:
        yield f"operators is now off, so the hosts of {cluster} are no longer checked for revoked keys"
    if before.protect_data and not after.protect_data:
        yield f"protect_data is now off, so the data of {cluster} can be deleted"
    if before.protect_shows and not after.protect_shows:
        yield f"protect_shows is now off, so {cluster} can be interrupted on air"


@contextmanager
def leaving_unknown(cause: PrimetimeError) -> Iterator[None]:
    """Nothing is applied without a readable record.

    If no server answers, the block has the better message, so it may fail first.
    """
    if isinstance(cause, NotAsDeclared):
        yield
    raise cause
