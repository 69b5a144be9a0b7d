"""Refuses a deploy from a checkout that has never had the app's deployed source."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

from primetime.core import error_text, notices, objections
from primetime.core.errors import Problem
from primetime.inventory.records import applied_origins, guard_record
from primetime.inventory.records.checkout import Checkout, Origin, pack_origins
from primetime.inventory.records.contents import FILE
from primetime.workflows.change import Change
from primetime.workflows.guards import rules
from primetime.workflows.guards.situation import Lag

_NAMED_FILES = 5


@contextmanager
def guarding_source(change: Change, source: Path) -> Iterator[None]:
    """Apply the rule about checkouts to the app's files before the block, and record their origins after it."""
    checkout = change.review.checkout
    source = source.resolve()
    files = (name for name in checkout.values if name.startswith(FILE))
    names = {name for name in files if (checkout.folder / name.removeprefix(FILE)).is_relative_to(source)}
    if not names or change.seen.read_error:  # the source is not in this repository, or the guard has warned
        yield
        return
    earlier = applied_origins.read_app_source(change.topology, change.record)
    lacking = {name: origin for name, origin in sorted(earlier.items()) if not checkout.has_had(name, origin)}
    if lacking:
        objections.enforce(list(rules.behind(replace(change.seen, lag=_lag_of(checkout, lacking)))))
    origins = {name: checkout.origin(name, earlier.get(name)) for name in sorted({*names, *earlier})}
    yield
    try:
        guard_record.update(change.topology, change.review.tightened, app_source=pack_origins(origins))
    except Exception as error:  # also libcloud's
        notices.send(f"warning: the app's source was not recorded: {error_text.describe(error)}")


def _lag_of(checkout: Checkout, lacking: dict[str, Origin]) -> Lag:
    paths = [name.removeprefix(FILE) for name in lacking]
    named = ", ".join(paths[:_NAMED_FILES]) + (", ..." if paths[_NAMED_FILES:] else "")
    people = " and ".join(sorted({origin.by for origin in lacking.values()}))
    problem = f"this checkout lacks a change that {people} deployed, so the deploy would undo it in {named}"
    return Lag(
        lacking=Problem(problem, "run git fetch --unshallow" if checkout.is_shallow else "run git pull"),
        is_behind=any(
            not origin.is_edit or checkout.lacks_value_before(name, origin) for name, origin in lacking.items()
        ),
        undoes_foreign_edit=any(not checkout.is_own(origin) for origin in lacking.values()),
    )
