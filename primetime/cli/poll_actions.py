"""Runs the actions of `poll`, and prints their answers."""

import argparse
import math
from datetime import UTC, datetime, tzinfo
from functools import partial
from itertools import chain

from primetime.core.errors import UsageError
from primetime.core.plurals import plural
from primetime.core.terminal.console import Console, table
from primetime.data.storage.polls.records import Poll
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.inventory.records import extensions
from primetime.providers.base import provider_for
from primetime.shows.polls.actions import orders, poll_list, poll_target, poll_tokens
from primetime.shows.polls.doubts import describe_clock
from primetime.shows.polls.lifecycle import describe
from primetime.shows.polls.questions import faulty_warning, unverified_warning
from primetime.shows.polls.results import REHEARSAL, Standing, times_as_json
from primetime.shows.polls.stores import HBASE
from primetime.shows.polls.times import format_shift, format_time, occasion, zone_of
from primetime.shows.polls.vote_results import spec_of
from primetime.topology import Topology
from primetime.topology.secrets import topology as secrets
from primetime.topology.shows import series


def run_action(topology: Topology, arguments: argparse.Namespace, console: Console) -> int:
    topology = extensions.with_recorded_if_over(topology)
    _prepare(topology, arguments.action)
    if arguments.action == "token":
        return _token(live(topology), arguments, console)
    if arguments.action == "list":
        return _list(live(topology), arguments.show, console)
    _require_show_and_poll(topology, arguments)
    current = partial(live, topology)
    show = poll_target.resolve_show(topology, current, arguments.show, arguments.poll, arguments.action)
    if arguments.action == "result":
        control = orders.PollControl(current, show, arguments.poll, number=arguments.round)
        wait_s = arguments.timeout or (math.inf if arguments.wait else 0)
        print_result = partial(_print_result, topology, control, arguments, console)
        standing = control.result(wait_s, console.progress, print_result, as_counted=arguments.as_counted)
        return standing.verdict.exit_code()
    answers = {"yes": arguments.yes, "keep_votes": arguments.keep_votes, "drop_votes": arguments.drop_votes}
    control = orders.PollControl(current, show, arguments.poll, number=arguments.round, **answers)
    announce = partial(_print_order, topology, control, arguments, console)
    if arguments.action == "open":
        rehearsal = arguments.rehearsal or None
        control.open(
            arguments.at, again=arguments.again, rehearsal=rehearsal, given_s=console.began_s, announce=announce
        )
    else:
        control.close(arguments.grace, arguments.at, given_s=console.began_s, announce=announce)
    return 0


def _prepare(topology: Topology, action: str) -> None:
    """Import and cache what the action needs later, while the hosts are still being asked."""
    provider_for(topology)
    secrets.store(topology)
    if action == "result":
        from primetime.jobs.connection import code_version  # imported late: only a result runs jobs

        code_version()


def _print_order(
    topology: Topology, control: orders.PollControl, arguments: argparse.Namespace, console: Console, poll: Poll
) -> None:
    console.history_note = _period(poll, control.zone)
    console.print(_period(poll, control.zone))
    if arguments.action == "open":
        console.print(f"choices: {', '.join(_choice_text(poll, choice) for choice in poll.spec.choices)}")
    _print_conditions(poll, control.zone, console)
    mark = poll.closed or poll.opened
    assert mark
    for warning in _clock_warnings(mark.clocks):
        console.print(warning)
    show = series.argument_for(topology, poll.show)
    is_closed = poll.closed and not (poll.is_rehearsal and arguments.action == "open")
    words = ("result", show, poll.name, "--wait") if is_closed else ("close", show, poll.name)
    options = ("--round", str(poll.round)) if arguments.round else ()
    console.print(f"next: {topology.command('poll', *words, *options)}")
    console.result({**times_as_json(poll), "clocks_off_ms": mark.clocks})


def _require_show_and_poll(topology: Topology, arguments: argparse.Namespace) -> None:
    """UsageError with the whole command if a name is missing, or if the two are swapped."""
    first = arguments.show
    second = arguments.poll
    is_show = series.declared_show(topology, first.removesuffix(series.UNDATED))
    if second is None and is_show:
        problem, names = (
            "the poll is missing",
            (first, next(iter(topology.polls)) if len(topology.polls) == 1 else "POLL"),
        )
    elif second is None:
        problem = "the show is missing"
        names = (_likely_show(topology), first if spec_of(topology, first) else "POLL")
    elif not is_show and spec_of(topology, first) and series.declared_show(topology, second):
        problem = "the show comes before the poll"
        names = (second, first)
    else:
        return
    known = f", with one of {', '.join(topology.polls)}" if names[1] == "POLL" and topology.polls else ""
    raise UsageError(problem, hint=f"name both, as in {topology.command('poll', arguments.action, *names)}{known}")


def _likely_show(topology: Topology) -> str:
    """The broadcast that is on air or next, or else the last declared show."""
    broadcasts = [series.next_broadcast(topology, name, datetime.now(UTC)) for name in topology.shows]
    coming = [broadcast for broadcast in broadcasts if broadcast]
    if coming:
        return min(coming, key=lambda broadcast: broadcast.begins).name
    return topology.shows[-1] if topology.shows else "SHOW"


def _print_result(
    topology: Topology, control: orders.PollControl, arguments: argparse.Namespace, console: Console, standing: Standing
) -> None:
    _print_votes(standing, control.zone, console)
    page = None
    poll = standing.poll
    which = occasion(topology, poll, with_round=bool(arguments.round))
    _print_conditions(poll, control.zone, console)
    for line in _describe_doubts(standing):
        console.print(line)
    if poll.result:
        console.history_note = f"{_period(poll, control.zone)}; ballots {poll.result.ballots_sha256}"
        console.print(f"compared: {poll.result.compared[0]}")
        if arguments.output:
            page = control.export(standing, arguments.output)
            console.print(f"wrote {page}, and the ballots beside it")
        if poll.is_rehearsal:
            console.print(f"rehearsal: {_outcome(standing)} ({which}){_reservations(standing)}")
        elif standing.verdict.is_proved:
            console.print(f"final: {_outcome(standing)} ({which})")
        else:
            console.print(f"not proved: {_outcome(standing)} ({which}){_reservations(standing)}")
    else:
        if arguments.output:
            console.print(f"nothing was written to {arguments.output}")
        for reason in standing.verdict.reasons:
            console.print(f"provisional: {reason} ({which})")
    console.result({**standing.to_json(), "output": page and str(page)})


def _print_votes(standing: Standing, zone: tzinfo | None, console: Console) -> None:
    spec = standing.poll.spec
    tally = standing.tally
    total = sum(tally.votes.values())
    width = max(len("votes"), len(f"{total:,}"))
    rows = [
        (f"{votes:{width},}", f"{100 * votes / (total or 1):5.1f} %", _choice_text(standing.poll, choice))
        for choice, votes in sorted(tally.votes.items(), key=lambda item: -item[1])
    ]
    console.print("\n".join(filter(None, (_period(standing.poll, zone), spec.question))))
    console.print(table(rows, ("votes".rjust(width), "  share", "choice")))
    for rank, tie in tally.shared_places.items():
        names = ", ".join(_choice_text(standing.poll, choice) for choice in tie)
        console.print(f"tie for rank {rank} with {plural(tally.votes[tie[0]], 'vote')} each: {names}")
    if standing.source == HBASE:
        console.print(f"not counted: {', '.join(f'{number:,} {name}' for name, number in tally.uncounted.items())}")
    else:
        console.print("these are the live counts of Redis")


def _print_conditions(poll: Poll, zone: tzinfo | None, console: Console) -> None:
    if poll.spec.votes_per_viewer > 1:
        console.print(f"each viewer has {poll.spec.votes_per_viewer} votes")
    for mark, from_ms, to_ms, by, given_ms in poll.corrections:
        shift = ""
        if from_ms and from_ms != to_ms:
            shift = f", {format_shift(from_ms, to_ms)} than {format_time(from_ms, zone)}"
        console.print(f"set by {by} at {format_time(given_ms, zone)}: {mark} {format_time(to_ms, zone)}{shift}")
    if poll.is_authenticated is False:
        console.print("voters are not authenticated: that needs collector_tokens: required, or marked")


def _describe_doubts(standing: Standing) -> list[str]:
    """Warnings while there is no result. A recorded one has its doubts as a line of the proof."""
    warnings = _clock_warnings(standing.clocks)
    if standing.unverified_could_decide:
        warnings.append(unverified_warning(standing.unverified_voters))
    if standing.faulty and standing.faulty_could_decide:
        warnings.append(faulty_warning(standing.faulty))
    if not standing.poll.result:
        return warnings
    if standing.doubts is None:  # a result up to version 0.12.0
        return [f"recorded although {warning.removeprefix('warning: ')}" for warning in warnings]
    if standing.doubts_could_decide:
        return [f"recorded as counted, although {standing.doubts}"]
    return [f"harmless: {standing.doubts}"] if standing.doubts else []


def _clock_warnings(off_ms: dict[str, int]) -> list[str]:
    return [f"warning: {describe_clock(*clock)}, which shifts the period for its votes" for clock in off_ms.items()]


def _reservations(standing: Standing) -> str:
    reasons = [reason for reason in standing.verdict.reasons if reason != REHEARSAL]
    return f", but {'; '.join(reasons)}" if reasons else ""


def _outcome(standing: Standing) -> str:
    leaders = standing.tally.leaders
    votes = standing.tally.votes
    if not leaders:
        return "no valid vote"
    names = " and ".join(_choice_text(standing.poll, choice) for choice in leaders)
    share = f"{votes[leaders[0]]:,} of {plural(sum(votes.values()), 'vote')}"
    return f"{names} wins with {share}" if len(leaders) == 1 else f"a tie of {names}, each with {share}"


def _choice_text(poll: Poll, choice: str) -> str:
    label = poll.spec.choices[choice]
    return choice if label == choice else f"{label} ({choice})"


def _period(poll: Poll, zone: tzinfo | None) -> str:
    start = f"from {format_time(poll.opened_ms, zone)}" if poll.opened_ms else "from the start"
    end = f" until {format_time(poll.closed_ms, zone)}" if poll.closed_ms else ""
    number = f", round {poll.round}" if poll.round > 1 else ""
    kind = ", a rehearsal" if poll.is_rehearsal else ""
    return f"poll {poll.name} of {poll.show}{number}{kind}: votes count {start}{end}"


def _list(inventory: Inventory, argument: str | None, console: Console) -> int:
    topology = inventory.topology
    listing = poll_list.list_polls(inventory, series.resolve_show(topology, argument) if argument else "")
    now_ms = round(datetime.now(UTC).timestamp() * 1000)
    rows = []
    for show, of_show in listing.polls.items():
        name = series.argument_for(topology, show)
        zone = zone_of(topology, show)
        rows += [(name, poll.name, str(poll.round), _state_text(poll, now_ms, zone)) for poll in of_show]
        if not of_show:
            rows.append((name, "", "", "no poll was opened"))
    console.print(table(rows, ("show", "poll", "round", "state")) if rows else "no stored shows or polls")
    for reason in listing.verdict.reasons:
        console.print(f"not proved: {reason}")
    listed = [{**times_as_json(poll), "state": poll.state(now_ms)} for poll in chain(*listing.polls.values())]
    console.result({"shows": list(listing.polls), "polls": listed, "verdict": listing.verdict.to_json()})
    return listing.verdict.exit_code()


def _state_text(poll: Poll, now_ms: int, zone: tzinfo | None) -> str:
    if poll.is_final and poll.result and poll.result.reservations:
        return "recorded, but votes may be missing"
    return describe(poll, now_ms, zone)


def _token(inventory: Inventory, arguments: argparse.Namespace, console: Console) -> int:
    if arguments.revoke:
        revoked = poll_tokens.revoke_tokens(inventory, arguments.show)
        console.print(f"revoked {plural(revoked, 'read token')} of {arguments.show}")
        console.result({"show": arguments.show, "revoked": revoked})
    else:
        token = poll_tokens.create_token(inventory, arguments.show)
        console.print(token)
        console.result({"show": arguments.show, "token": token})
    return 0
