"""Chooses the tokens of a rehearsal: the viewers' own, or a backend's for a batch that no phone can send."""

from __future__ import annotations

import time
from dataclasses import replace

from primetime.core import notices
from primetime.inventory import phones
from primetime.shows.rehearsal.browsers import Browsers
from primetime.shows.rehearsal.plan import Plan
from primetime.topology import Topology
from primetime.topology.secrets import topology as secrets


def default_batch(topology: Topology, poll: str) -> int:
    """A token covers one viewer, who has one vote in a poll."""
    return 1 if poll and phones.settings(topology).checks_tokens else Plan.batch


def choose(topology: Topology, plan: Plan) -> tuple[Plan, str | Browsers]:
    """The plan to send, and its tokens, which last until its last retry. Empty if the topology checks none."""
    collector = phones.settings(topology)
    if not collector.checks_tokens:
        return plan, ""
    key = secrets.value(topology, "collector_token_key").text
    ends_s = int(time.time() + plan.ahead_s + plan.seconds + plan.deadline_s) + phones.TOKEN_S
    if plan.batch > (most := 1 if plan.poll else collector.token_events):
        notices.send(
            f"warning: no viewer sends {plan.batch} {'votes' if plan.poll else 'events'} at once, so all requests have "
            f"one backend's token: use --batch {most} for a token of each viewer"
        )
        return plan, phones.token_for_all_viewers(key, plan.show, ends_s)
    origin = next((origin for origin in collector.origins if origin != "*"), Browsers.origin)
    return replace(plan, viewer_tokens=True), Browsers(key, ends_s, origin)
