"""The actions of the live page's buttons."""

import time
from collections.abc import Callable

from primetime.core.errors import NotAsDeclared
from primetime.core.texts import ENGLISH
from primetime.shows.stage.act import Action, ActionContext
from primetime.shows.stage.report_summary import require_complete, require_passed, summary
from primetime.shows.stage.scale_actions import add_collector, fill_disk, remove_collector, reset
from primetime.workflows.control.cluster_control import Ballot

UNPLUGGED_S, DEAD_S = 8.0, 3.0  # long enough to see the effect
BURST_S = 5.0
VOTES = 2_000
VOTE_S = 10.0
COUNTED_S = 120.0  # until Redis must have counted so many votes:
COUNTED_VOTES = 100_000


def burst(act: ActionContext) -> str:
    certificate = act.burst(BURST_S)
    sent = act.text("burst_sent", updates=act.text("updates", count=act.goal), seconds=BURST_S)
    return require_passed(certificate, f"{sent} {summary(certificate, act.texts)}")


def vote(act: ActionContext) -> str:
    """Each run uses a new poll, since repeated votes of the same phones would not change an old one."""
    poll = f"vote-{time.strftime('%H%M%S')}"
    act.cluster.begin_poll(poll)
    certificate = act.rehearse(VOTES, VOTE_S, 1, Ballot(poll))
    sent = act.text("votes_sent", count=VOTES, seconds=VOTE_S)
    line = require_passed(certificate, f"{sent} {summary(certificate, act.texts)}")
    if not act.cluster.nodes("redis"):
        return line
    wait_for_tally(act, lambda: sum(act.cluster.votes(poll).values()), certificate["acked"])
    tally = act.cluster.votes(poll)
    if sum(tally.values()) > certificate["acked"]:
        raise NotAsDeclared(f"{line} {act.text('too_many_votes', count=sum(tally.values()))}")
    leader, most = max(tally.items(), key=lambda choice: choice[1])
    phones = act.text("phones", count=certificate["acked"])
    seconds = certificate["accept_seconds"]
    voted = act.text("voted", phones=phones, seconds=seconds, leader=leader.upper(), count=most)
    return f"{voted} {act.text('missing', count=certificate['missing'])}"


def wait_for_tally(act: ActionContext, counted: Callable[[], int], votes: int) -> None:
    act.wait(lambda: counted() >= votes, act.text("wait_tally"), COUNTED_S * max(1, votes / COUNTED_VOTES))


def kill_collector(act: ActionContext) -> str:
    node = act.cluster.nodes("collector")[0]
    act.wait_for_votes()
    with act.broken("start", node) as start:
        act.print(act.text("killing", node=node))
        act.cluster.kill(node)
        act.print(act.text("is_down", node=node, seconds=DEAD_S))
        act.sleep(DEAD_S)
        act.print(act.text("starting", node=node))
        began = time.monotonic()
        start()
        act.wait_for_recovery(node)
    return act.text("was_down", node=node, down=DEAD_S, seconds=time.monotonic() - began)


def unplug_store(act: ActionContext) -> str:
    node = act.cluster.nodes("hbase_regionserver")[0]
    most = 0

    def waiting() -> int:
        return sum(queue.waiting for queue in act.snapshot().queues if queue.sink == "hbase")

    act.wait_for_votes()
    with act.broken("plug", node) as plug:
        act.cluster.unplug(node)
        until = time.monotonic() + UNPLUGGED_S
        while (remaining_s := until - time.monotonic()) > 0:
            most = max(most, waiting())
            act.print(act.text("is_unplugged", node=node, seconds=remaining_s, count=most))
            act.sleep(min(remaining_s, 0.25))
        plug()
        plugged = time.monotonic()

    def is_stored() -> bool:
        nonlocal most
        most = max(most, waiting())
        now = act.snapshot()
        fresh = now.proof.at_ms > at_ms and not now.proof.trouble
        return fresh and not any(queue.waiting or queue.failing for queue in now.queues if queue.sink == "hbase")

    at_ms = act.snapshot().at_ms
    act.wait(is_stored, lambda: act.text("is_connected", node=node, count=waiting()))
    stored_s = time.monotonic() - plugged
    act.wait(act.cluster.store_has_master, act.text("wait_master"))  # it ends if its session has expired meanwhile
    updates = act.text("updates", count=most)
    return act.text("was_unplugged", node=node, down=UNPLUGGED_S, updates=updates, seconds=stored_s)


def verify(act: ActionContext) -> str:
    report = act.cluster.verify(act.print_step)
    failed = act.note_checks(report)
    line = act.text("verified", count=report["checked"], failed=failed)
    if failed:
        raise NotAsDeclared(line)
    return line


def count(act: ActionContext) -> str:
    report = act.compare_all()
    compared = sum(run["acked"] for run in report["runs"])
    line = act.text("compared", ids=act.text("ids", count=compared), count=len(report["runs"]))
    return require_complete(report, line, act.texts)


ACTIONS = (
    Action("burst", "b", ENGLISH("action.burst"), "send a burst, then check that every update is stored", burst),
    Action("vote", "v", ENGLISH("action.vote"), f"{VOTES:,} phones vote, with one request each", vote),
    Action(
        id="add",
        key="a",
        name=ENGLISH("action.add"),
        line="create, converge and verify another collector",
        run=add_collector,
        changes=True,
        obstacle=lambda cluster: cluster.no_hosts,
    ),
    Action(
        id="remove",
        key="r",
        name=ENGLISH("action.remove"),
        line="drain and remove the added collector",
        run=remove_collector,
        changes=True,
        obstacle=lambda cluster: cluster.no_hosts,
    ),
    Action(
        id="kill",
        key="k",
        name=ENGLISH("action.kill"),
        line="kill its host with SIGKILL, then start it again",
        run=kill_collector,
        breaks=True,
    ),
    Action(
        "unplug", "u", ENGLISH("action.unplug"), f"disconnect HBase for {UNPLUGGED_S:g} s", unplug_store, breaks=True
    ),
    Action(
        id="fill",
        key="x",
        name=ENGLISH("action.fill"),
        line="fill the disk with a collector's spool",
        run=fill_disk,
        breaks=True,
        obstacle=lambda cluster: cluster.no_hosts or cluster.no_small_disk,
    ),
    Action("count", "c", ENGLISH("action.count"), "compare all ids of recent rehearsals with the store", count),
    Action(
        "verify",
        "p",
        ENGLISH("action.verify"),
        "run every role's checks on every host",
        verify,
        obstacle=lambda cluster: cluster.no_hosts,
    ),
    Action(
        "reset", "", ENGLISH("action.reset"), "restore the seeded state, and delete all other data", reset, changes=True
    ),
)
