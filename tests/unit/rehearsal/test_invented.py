"""The events of every generator are recognized, by Python in the store and by grep in a spool, and no others are."""

import re
import subprocess

import pytest

from primetime.shows.drills.replay import disguised
from primetime.shows.rehearsal import invented
from primetime.shows.rehearsal.ids import new_run
from primetime.shows.rehearsal.load_plans import Load, new_name
from primetime.shows.rehearsal.plan import Burst, Plan
from primetime.shows.rehearsal.steady_phones import SteadyPhones
from tests.support.shipping import event

RUN, PLAN = new_run(1), Plan("quiz", 10**8, 5)
LOAD = Load("quiz", 1, [], False, new_name(1))
INVENTED = {
    "rehearsal": Burst(RUN, PLAN).event(10**8 - 1),
    "race": Burst(RUN, Plan("quiz", 10, 5, poll="final", choices=("a", "b"))).event(3),
    "steady phones": SteadyPhones("quiz", list)._event(7)[1],
    "replay": disguised([event(1)], 0, 1, RUN, PLAN).events([0])[0],
    "load plan": LOAD.body(1, "7ZK3M9QRSTVW1", "5", "a")[1:-1].encode(),
}
REAL = {
    "viewer": event(1),
    "namesake": b'{"id":"01ARZ3NDEKTSV4RRFFQ69G5FAV","show":"quiz","pos_ms":1,"user":"viewer-0000001"}',
    "long name": b'{"id":"01ARZ3NDEKTSV4RRFFQ69G5FAV","show":"quiz","pos_ms":1,"user":"viewer-7ZK3M9QRSTVW1"}',
}


@pytest.mark.parametrize("kind", [*INVENTED, *REAL])
def test_only_invented_events_are_no_data(kind):
    line = (INVENTED | REAL)[kind]
    by_grep = subprocess.run(["grep", "-qE", "-e", invented.EVENT], input=line).returncode == 0
    assert bool(re.match(invented.EVENT.encode(), line)) == by_grep == (kind in INVENTED)
