"""Records a reviewed checkout as the origin of the values that it has applied."""

from __future__ import annotations

from dataclasses import replace

from primetime.core import error_text, notices
from primetime.core.paths import REPO
from primetime.inventory.records import guard_record
from primetime.inventory.records.applied_origins import COMMIT
from primetime.inventory.records.checkout import Origin, pack_origins
from primetime.inventory.records.contents import FILE, KEY, PART, WHOLE_FILE
from primetime.inventory.records.converge_inputs import may_be_input
from primetime.inventory.records.guard_record import GuardRecord
from primetime.inventory.records.record_review import Review, is_in_guard_record
from primetime.topology.guarded_keys import GUARDED, with_keys


def with_origins(review: Review, record: GuardRecord, is_current: bool) -> GuardRecord:
    """A guard record that is to replace the stored one, with the checkout as the origin of the values that it sets."""
    checkout = review.checkout
    unapplied = record.differences(review.declared)
    changed = record.differences(review.stored) if review.stored else list(record.values)
    origins = {}
    for name in _list_guarded_names(review, record):
        whole = name.partition(PART)[0]
        is_changed_knowingly = not is_current and whole in changed and name not in review.lacking
        is_set = whole not in unapplied and (is_current or is_changed_knowingly)
        is_declarable = bool(review.topology.operators) or not name.startswith(KEY)
        is_replaced = is_set and whole in changed
        if is_set and checkout.is_tracked and is_declarable:
            origins[name] = checkout.origin(name, review.origins.get(name))
        elif name in record.origins and not is_replaced:
            origins[name] = record.origins[name]
    has_text = is_current and not unapplied and checkout.head
    text = with_keys("{}", review.topology.text, GUARDED) if has_text else record.text
    return replace(record, origins=origins, text=text)


def _list_guarded_names(review: Review, record: GuardRecord) -> list[str]:
    names = {*record.origins, *review.checkout.values, *(KEY + key for key in record.revoked)}
    if not (record.is_exempt or record.text):  # an old checkout would bring back what was removed before this record
        names.update(review.checkout.history.topology_changes)
    return list(filter(is_in_guard_record, names))


def record_checkout(review: Review) -> None:
    """Note that the checkout was applied, wholly or in part. A failure is only a notice."""
    checkout = review.checkout
    if not checkout.head:
        return
    now = Origin(checkout.values[WHOLE_FILE], checkout.head, clone=checkout.clone)
    is_edited = checkout.committed_topology.get(WHOLE_FILE, now.value) != now.value
    edit = vars(now) if is_edited else {}
    new = {"commit": now.commit, "origins": ""}
    if not review.tightened.is_exempt or checkout.folder != REPO:  # primetime's own history would slow down the demo
        new["origins"] = pack_origins(_origins_to_record(review))
    is_recorded = new.items() <= review.applied.items()
    has_same_edit = review.applied.get("edit", {}).get("value") == edit.get("value")
    is_migrated = review.stored and review.stored.checkout is not None
    if is_recorded and has_same_edit and is_migrated:
        return
    applied = {**new, "by": now.by, "at": now.at, "edit": edit}
    try:
        guard_record.update(review.topology, review.tightened, checkout=applied)
    except Exception as error:  # also libcloud's
        notices.send(f"the applied commit was not recorded: {error_text.describe(error)}")


def _origins_to_record(review: Review) -> dict[str, Origin]:
    checkout = review.checkout
    if review.applied.get("origins"):
        known = set(review.origins)
    else:
        known = {*filter(may_be_input, checkout.history.file_changes), *checkout.history.topology_changes}
    origins = {}
    for name in sorted({*known, *checkout.values} - {WHOLE_FILE} - checkout.unread):
        is_compared = name.startswith(FILE) or (checkout.is_tracked and not is_in_guard_record(name))
        if is_compared and not name.startswith(COMMIT):
            origins[name] = checkout.origin(name, review.origins.get(name))
    return origins
