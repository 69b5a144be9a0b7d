"""Keeps a cluster's guard record in step with the topology that a command applies."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace

from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.inventory import guard_record
from primetime.inventory.cluster_state import ClusterState
from primetime.inventory.guard_record import GuardRecord


@contextmanager
def updating(
    state: ClusterState,
    stored: GuardRecord | None,
    wanted: GuardRecord,
    *,
    has_saved_plan: bool,
    has_failed: Callable[[], bool],
) -> Iterator[None]:
    """Add the new shows and protections before the block, and remove the old ones after it, unless it has failed.

    `protect_data` is removed first, so that a cluster that is beyond repair can be deleted. Not so with a saved plan,
    which may yet be refused as a whole.
    """

    def store(record: GuardRecord) -> None:
        nonlocal stored
        if record != stored and state.exists():
            guard_record.write(state, record)
            if stored and stored.protect_data and not record.protect_data:
                notices.send(f"warning: protect_data is now off, so the data of {state.topology.name} can be deleted")
            stored = record

    during = stored.tightened_by(state.topology) if stored else wanted
    if not has_saved_plan:
        during = replace(during, protect_data=wanted.protect_data)
        with suppress(Exception):  # the next attempt reports it
            store(during)
    try:
        yield
    except BaseException:
        with suppress(Exception):  # the block's error matters more
            store(during)
        raise
    if has_failed():  # a converge returns its failed operations
        wanted = during
    try:
        store(wanted)
    except Exception as error:  # also libcloud's
        problem = f"the guard record of {state.topology.name} was not updated: {error}"
        if wanted.protect_data != bool(stored and stored.protect_data):
            raise PrimetimeError(problem, hint="run the same command again") from error
        notices.send(f"warning: {problem}")
