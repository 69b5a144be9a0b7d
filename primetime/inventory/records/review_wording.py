"""The sentences about a checkout's review: what it lacks, what applying it would do, and how to catch up."""

from __future__ import annotations

from collections.abc import Iterable

from primetime.core.project_folder.git_checkout import SHOWN_DIGITS
from primetime.drivers.ssh.revoked_keys import fingerprints
from primetime.inventory.records.applied_origins import COMMIT
from primetime.inventory.records.checkout import Checkout, Origin
from primetime.inventory.records.contents import FILE, KEY, PART, SHOW, key_of
from primetime.inventory.records.record_review import Review
from primetime.topology.guarded_keys import GUARDED


def problem(review: Review) -> str:
    """A sentence about all that is lacking."""
    checkout = review.checkout
    origins = review.lacking.values()
    people = " and ".join(sorted({origin.by for origin in origins}))
    applied = f"{people} applied to {review.topology.name} on {max(origin.at for origin in origins)}"
    subject = "this checkout lacks" if checkout.head else f"{checkout.folder} is not a git checkout, so it may lack"
    consequence = effects(review, {*review.lacking, *review.readmitted})
    return f"{subject} a change that {applied}, so it would {consequence}{_doubt(review)}"


def _doubt(review: Review) -> str:
    if review.doubtful and not review.is_behind:
        return " (the contents cannot tell whether a review has changed that before its squash)"
    if review.checkout.is_shallow or any(name.startswith(COMMIT) for name in review.lacking):
        return " (without git's history, the contents cannot tell whether that is meant)"
    if edited := sorted(_list_own_edits(review)):
        return f" (the contents cannot tell whether your own edit replaces it on purpose: {', '.join(edited)})"
    return ""


def _list_own_edits(review: Review) -> list[str]:
    return list(filter(review.is_own_edit, review.lacking))


def remedy(review: Review) -> str:
    """The steps that bring all that is lacking."""
    if not review.checkout.head:
        return "use a clone of the project's repository"
    commits = set[str]()
    steps = set[str]()
    for name, origin in review.lacking.items():
        if step := _find_special_step(review.checkout, name, origin):
            steps.add(step)
        else:
            commits.add(origin.commit[:SHOWN_DIGITS])
    if commits:
        steps.add(_pull_step(review, commits))
    first = ["run git fetch --unshallow"] if review.checkout.is_shallow else []
    return " and ".join([*first, *sorted(steps)])


def _find_special_step(checkout: Checkout, name: str, origin: Origin) -> str:
    """Empty if pulling the origin's commit brings the value."""
    if checkout.has_old_submodule(name, origin):
        return "run git submodule update"
    if origin.is_forced or (not origin.trail and checkout.contains(origin.commit)):
        return "run git pull or repeat the change in your files"
    if not origin.is_edit:
        return ""
    if checkout.is_own(origin):
        return "bring back your own edit"
    return f"pull the uncommitted edit once {origin.by} has pushed it"


def _pull_step(review: Review, commits: set[str]) -> str:
    """The commit of a squashed branch may never have been pushed."""
    noun = "commits" if len(commits) > 1 else "commit"
    squash = "their squashes" if len(commits) > 1 else "its squash"
    authors = " and ".join(sorted({review.lacking[name].by for name in _list_own_edits(review)}))
    if authors:
        squash += f"; if a review has changed it, {authors} can delete the branch and converge on a terminal"
    return f"pull or merge {noun} {', '.join(sorted(commits))} (or {squash})"


def effects(review: Review, names: Iterable[str]) -> str:
    """The effects of applying these values, the keys and protections first."""
    ranks = {key: rank for rank, key in enumerate(GUARDED)}
    ranked = {(ranks.get(key_of(name), len(ranks)), _effect(review, name)) for name in names}
    *others, last = (effect for _, effect in sorted(ranked))
    return f"{', '.join(others)} and {last}" if others else last


def subject_of(review: Review, name: str) -> str:
    """A value's name for people, such as "key of second" or "polls.final.choices"."""
    if name.startswith(KEY):
        key = name.removeprefix(KEY)
        record = review.tightened
        people = {**fingerprints(review.topology.operators), **record.operators, **record.revoked}
        return f"key of {people.get(key, key)}"
    show, _, part = name.partition(PART)
    if name.startswith(SHOW) and part:
        return f"{part.replace(PART, '.')} of the {show}"
    return name.removeprefix(FILE).replace(PART, ".")


def _effect(review: Review, name: str) -> str:
    record = review.tightened
    is_declared = name in review.checkout.values
    if name.startswith(KEY):
        return f"{'admit the revoked' if is_declared else 'revoke the'} {subject_of(review, name)}"
    if name.startswith(SHOW):
        show = name.partition(PART)[0]
        return f"{'change' if show in review.checkout.values else 'remove'} the {show}"
    if name == "parked":
        return "park the cluster" if review.topology.is_parked else "wake the cluster"
    if record.values.get(name) is True:
        return f"turn {'on' if is_declared else 'off'} {name}"
    subject = subject_of(review, name)
    if name.startswith(COMMIT):
        return f"undo {subject}"
    return f"{'change' if is_declared else 'remove'} {subject}"
