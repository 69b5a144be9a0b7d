"""The rules of docs/guards.md, as pure functions from a situation to objections."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import timedelta

from primetime.core.errors import NotAsDeclared, PrimetimeError
from primetime.core.guards.confirmation import Answer
from primetime.core.guards.objections import Level, Objection
from primetime.core.guards.refusals import CheckoutBehind, EmptySelector, Frozen, Refusal, ShowOnAir
from primetime.inventory.protection import deletion_refusal
from primetime.inventory.records.guard_record import DamagedRecord
from primetime.workflows.guards.policy import Effect, Lock
from primetime.workflows.guards.situation import Lag, Situation

_WITH_HOTFIX = ("up", "converge", "roll", "app", "show")  # the commands that have this option
_PARKING_MARGIN = timedelta(hours=1)  # before a show's lead: too little to park and wake again


def objections(seen: Situation) -> list[Objection]:
    """All objections to a command. A demo only gets a warning where another cluster gets a question.

    Causes come first: another cluster's file, or an old one, also seems to end a show or to admit a key.
    """
    causes = (empty_variable, other_cluster, unknown_record, behind)
    rules = (*causes, protected_data, parking, on_air, revoked_key, moved_backups)
    found = [objection for rule in rules for objection in rule(seen)]
    if seen.is_exempt:
        return [each._replace(level=Level.WARN) if each.level is Level.ASK else each for each in found]
    return found


def empty_variable(seen: Situation) -> Iterator[Objection]:
    """A default would take the place of the variable."""
    for name in seen.empty_variables:
        yield _doubt_cluster(seen, EmptySelector(f"{name} is set but empty", hint="give it a value, or unset it"))


def other_cluster(seen: Situation) -> Iterator[Objection]:
    """The commands that create hosts would make them this file's."""
    if seen.other_owner and seen.action in ("up", "up --prepare", "demo"):
        yield Objection(Level.REFUSE, seen.other_owner)
    elif seen.other_owner:
        yield _doubt_cluster(seen, seen.other_owner)._replace(option=Answer.OTHER_FILE.option)


def _doubt_cluster(seen: Situation, doubt: Refusal) -> Objection:
    """Actions without a lock only warn, because they are needed on air."""
    if seen.policy.effect is Effect.DESTROYS:
        return Objection(Level.REFUSE, doubt)
    return Objection(Level.WARN if seen.policy.lock is Lock.NONE else Level.ASK, doubt)


def unknown_record(seen: Situation) -> Iterator[Objection]:
    """Without the record, nothing is destroyed or applied. A damaged one is replaced after a question."""
    error = seen.read_error
    if not error:
        return
    if seen.policy.effect is Effect.DESTROYS:
        yield Objection(Level.REFUSE, error)
    elif isinstance(error, DamagedRecord) and seen.checks_checkout:
        problem = f"{error.message}, so nothing shows whether this checkout is behind"
        yield Objection(Level.ASK, PrimetimeError(problem, hint="run git pull first"), Answer.NEW_RECORD.option)
    elif seen.checks_checkout and not isinstance(error, NotAsDeclared):  # silent servers get the command's own advice
        is_repair = seen.overrides.hotfix and not seen.policy.applies_checkout
        yield Objection(Level.WARN if is_repair else Level.REFUSE, error)
    else:
        yield Objection(Level.WARN, error)


def protected_data(seen: Situation) -> Iterator[Objection]:
    if seen.policy.deletes_data and seen.strictest.protect_data:
        yield Objection(Level.REFUSE, deletion_refusal(seen.declared, seen.action))


def parking(seen: Situation) -> Iterator[Objection]:
    """Nothing wakes a parked cluster, so it is not parked near a show. Only a distant one can be set aside."""
    if refusal := _refuse_parking(seen):
        yield Objection(Level.REFUSE, refusal)


def _refuse_parking(seen: Situation) -> Refusal | None:
    calendar = seen.parking
    if not calendar:
        return None
    show = min(calendar.shows, key=lambda each: each.since, default=None)
    if show and show.since <= calendar.now:
        hint = "wait; if the show is cancelled, first apply only that change, with --during-show"
        return ShowOnAir(f"{show.name} is on air until {show.until:%H:%M} UTC, so parking is refused", hint)
    if calendar.frozen:
        hint = f"end the freeze with {seen.declared.command('show', 'freeze', '--end')}"
        return Frozen(f"{seen.declared.name} is frozen, so parking is refused", hint)
    if not (show and seen.strictest.protect_shows):
        return None
    if show.since <= calendar.now + _PARKING_MARGIN:
        problem = f"{show.name} is on air from {show.since:%H:%M} UTC, so parking is refused"
        return ShowOnAir(problem, "park after the show; if it is cancelled, first apply only that change")
    if seen.overrides.during_show:
        return None
    problem = f"{show.name} needs its machines from {show.since:%a %H:%M} UTC, and nothing wakes a parked cluster"
    return ShowOnAir(problem, "park after the show, or add --during-show and wake the cluster yourself")


def on_air(seen: Situation) -> Iterator[Objection]:
    """On air, nothing that votes need is stopped without --during-show."""
    if seen.overrides.during_show or seen.is_exempt or not seen.harm or _refuse_parking(seen):
        return
    obstacle = _find_obstacle(seen)
    if obstacle and seen.strictest.protect_shows and not seen.policy.only_pauses:
        yield Objection(Level.REFUSE, obstacle)
    elif obstacle:
        yield Objection(Level.WARN, PrimetimeError(obstacle.message))


def _find_obstacle(seen: Situation) -> Refusal | None:
    air = seen.air
    harm = f"{seen.action} would {seen.harm}"
    if air and air.shows:
        show = air.shows[0]
        name = show.name if show.show in seen.declared.timed else f"{show.name}, as last applied,"
        if seen.policy.margin_s:
            times = f"begins at {show.begins:%H:%M} UTC, and may last until {show.until:%H:%M} UTC"
            return ShowOnAir(f"the show {name} {times}", f"{seen.action} after it, or add --during-show")
        return ShowOnAir(f"{name} is on air until {show.until:%H:%M} UTC, and {harm}", f"wait, {seen.way_on_air}")
    if air and air.frozen:
        hint = f"end the freeze with {seen.declared.command('show', 'freeze', '--end')}, {seen.way_on_air}"
        return Frozen(f"{seen.declared.name} is frozen (group {', '.join(air.frozen)}), and {harm}", hint)
    if air and air.polls:
        problem = f"{air.polls[0]} is on air, since it has recent votes, and {harm}"
        return ShowOnAir(problem, f"close it, {seen.way_on_air}")
    return None


def behind(seen: Situation) -> Iterator[Objection]:
    """A checkout that is behind is not applied. A colleague's uncommitted edit is undone only after a question."""
    lag = seen.lag
    if not lag:
        return
    if not seen.checks_checkout:
        if lag.is_behind:
            outdated = "this checkout lacks an applied change, so its topology may be outdated"
            yield Objection(Level.WARN, PrimetimeError(outdated))
    elif not seen.may_undo:
        yield Objection(Level.REFUSE, _refuse_checkout(seen, lag))
    elif lag.lacking:
        is_meant = seen.overrides.hotfix or seen.overrides.allow_behind
        level = Level.ASK if lag.undoes_foreign_edit and not is_meant else Level.WARN
        option = "--hotfix" if seen.action == "app deploy" else Answer.UNDONE_EDIT.option
        yield Objection(level, PrimetimeError(lag.lacking), option)


def _refuse_checkout(seen: Situation, lag: Lag) -> CheckoutBehind:
    if not seen.policy.applies_checkout and lag.lacking:
        return CheckoutBehind(lag.lacking.message, f"{lag.lacking.hint}, or add --hotfix")
    way = "add --hotfix" if seen.action.split()[0] in _WITH_HOTFIX else f"use {seen.applied_by} --hotfix"
    if lag.keys_to_copy:
        way = f"copy the applied {', '.join(lag.keys_to_copy)} into {seen.declared.given} and {way}"
    if not lag.lacking:
        return CheckoutBehind(f"a hotfix cannot {lag.readmission}", way)
    kept = "keeps the keys, protections, shows and retention"
    if "parked" in lag.outdated_keys:
        kept += ", neither parks nor wakes"
    return CheckoutBehind(lag.lacking.message, f"{lag.lacking.hint}, or {way}, which {kept}, and undoes the rest")


def revoked_key(seen: Situation) -> Iterator[Objection]:
    """Only the cluster's own file admits a revoked key, and only after a question."""
    if not (seen.lag and seen.lag.readmission and seen.checks_checkout and seen.policy.applies_checkout):
        return
    problem = f"{seen.action} will {seen.lag.readmission}"
    if seen.other_owner or seen.is_generated:
        yield Objection(Level.REFUSE, PrimetimeError(problem, "only the cluster's own file can do that"))
    elif not ((seen.record and seen.record.knows_keys) or seen.overrides.allow_behind):
        unknown = (
            f"only the hosts know the revoked keys, and this checkout may be behind, so it would {seen.lag.readmission}"
        )
        yield Objection(Level.REFUSE, CheckoutBehind(unknown, "run git pull, or remove that key from operators"))
    elif seen.may_undo:
        doubt = PrimetimeError(problem, "to keep a key out, remove it from operators")
        yield Objection(Level.ASK, doubt, Answer.READMITTED_KEY.option)


def moved_backups(seen: Situation) -> Iterator[Objection]:
    """Erasures and the retention reach only the places that the topology lists."""
    settings = seen.declared.settings
    applied = seen.record.backup.get("backup_to") if seen.record else None
    if not (applied and "backup_to" in settings and seen.policy.applies_checkout):
        return
    listed = [settings["backup_to"], *(place["to"] for place in settings.get("backup_earlier", ()))]
    if applied not in listed:
        problem = f"backups move to {settings['backup_to']}, so erasures would miss those in {applied}"
        doubt = PrimetimeError(problem, "list the old place in earlier under backup, or delete it")
        yield Objection(Level.ASK, doubt, Answer.UNLISTED_BACKUPS.option)


def kept_shows(seen: Situation) -> Iterator[Objection]:
    """A show is deleted only if the applied topology has given it up too."""
    hint = f"if {seen.declared.given} is current, run {seen.applying_command} first"
    if seen.received_show:
        problem = f"{seen.received_show} is declared in the last applied topology, so phones may still send its events"
        is_meant = seen.overrides.hotfix or seen.is_exempt
        yield Objection(Level.WARN if is_meant else Level.REFUSE, CheckoutBehind(problem, hint))
    if seen.deletes_old_shows and not (seen.applied.keep_shows or seen.applied.keep_days or seen.is_exempt):
        problem = "the last applied topology has no keep_shows or keep_days, so no show is old"
        yield Objection(Level.REFUSE, CheckoutBehind(problem, hint))
