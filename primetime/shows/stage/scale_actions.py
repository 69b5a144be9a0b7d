"""Actions that add and remove a collector, fill a disk, or reset the cluster.

An added collector is recorded like a fault, so that it is removed when the live page stops.
"""

import time
from functools import partial

from primetime.core.errors import NotAsDeclared
from primetime.shows.stage.act import BURST_BATCH, ActionContext
from primetime.shows.stage.report_summary import require_complete, require_passed, summary

FULL_S = 8.0
POLL_S = 0.25
SHARED, SHARED_S = 2_000, 2.0  # a small burst to test the new collector


def add_collector(act: ActionContext) -> str:
    node = act.cluster.next_collector_name()
    with act.lasting_change("remove", node):
        report = act.cluster.add(act.print_step, partial(_print_phase, act, node))
        act.note_verified(node)
        act.wait(lambda: act.cluster.accepts(node), act.text("wait_node", node=node))
        act.print(act.text("trying", node=node))
        before = act.cluster.accepted(node)
        certificate = act.rehearse(SHARED, SHARED_S, BURST_BATCH)
        accepted = act.cluster.accepted(node) - before
    steps = ", ".join(act.text(f"step_{what}", seconds=lasted) for what, lasted in report["seconds"].items())
    added = act.text("added", node=node, steps=steps, count=accepted, updates=act.texts("action.updates", count=SHARED))
    line = f"{added} {summary(certificate, act.texts)}"
    if not accepted:
        raise NotAsDeclared(line)
    return require_passed(certificate, line)


def remove_collector(act: ActionContext) -> str:
    node = act.cluster.extra
    drained_s = act.cluster.remove(node, act.print_step, partial(_print_phase, act, node))
    act.mark_repaired("remove", node)
    act.print(act.text("comparing_removed", node=node))
    report = act.compare_all()
    return require_complete(report, act.text("removed", node=node, seconds=drained_s), act.texts)


def _print_phase(act: ActionContext, node: str, phase: str) -> None:
    act.print(act.text(phase, node=node))


def fill_disk(act: ActionContext) -> str:
    node = act.cluster.nodes("collector")[0]
    act.wait_for_votes()
    with act.broken("empty", node) as empty:
        act.print(act.text("small_disk", node=node))
        act.cluster.fill(node)
        act.wait(lambda: act.cluster.refused(node) is not None, act.text("wait_node", node=node))
        refused = 0
        until = time.monotonic() + FULL_S
        while (remaining_s := until - time.monotonic()) > 0:
            refused = act.cluster.refused(node) or refused
            effect = act.text("refuses", count=refused) if refused else ""
            act.print(f"{act.text('is_full', node=node, seconds=remaining_s)} {effect}".rstrip())
            act.sleep(min(remaining_s, POLL_S))
        act.print(act.text("freeing", node=node))
        healed = time.monotonic()
        empty()
        act.wait_for_recovery(node)
    effect = act.text("refused", count=refused) if refused else act.text("no_requests")
    return act.text("was_full", node=node, effect=effect, seconds=time.monotonic() - healed)


def reset(act: ActionContext) -> str:
    began = time.monotonic()
    report = act.cluster.reset(act.print_step)
    seeded = report["seeded"]
    state = (
        f": {act.texts('action.updates', count=seeded['updates'])}, sha256 {seeded['sha256'][:12]}…" if seeded else ""
    )
    line = act.text("restored", seconds=time.monotonic() - began) + state
    if report["beside"]:
        beside = ", ".join(act.texts.format("{} ({})", what, number) for what, number in report["beside"].items())
        raise NotAsDeclared(f"{line} {act.text('also_found', what=beside)}")
    return line
