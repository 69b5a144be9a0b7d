"""Causes every fault of the matrix during a burst: it really happens, no acknowledged event is lost, and it ends.

To run one fault: `bin/primetime test --release -- tests/fault/test_faults.py -k 'Redis and killed'`.
"""

import time
from collections.abc import Iterator
from typing import Any

import pytest

from primetime.core.paths import REPO
from primetime.shows.rehearsal.plan import Plan
from tests.conftest import Demo
from tests.fault import results
from tests.fault.cluster import Cluster, Rehearsal
from tests.fault.faults import Fault
from tests.fault.matrix import ELSEWHERE, FAULTS
from tests.support.suite.shards import marks
from tests.support.waiting import RECOVERY_MARGIN_S, LostEvent, stretch, wait_for, wait_for_recovery

BURST_S = 8


def cases() -> list[Any]:
    return [pytest.param(fault, id=fault.name, marks=marks(release=not fault.quick)) for fault in FAULTS]


@pytest.fixture(scope="module")
def shared(demo: Demo) -> Iterator[Cluster]:
    """The demo, of which every promise is kept after all this."""
    cluster = Cluster(demo)
    yield cluster
    wait_for(cluster.is_complete, "every promise kept after the last fault", 120)


@pytest.fixture
def cluster(shared: Cluster, request: pytest.FixtureRequest) -> Iterator[Cluster]:
    """The same, mended after a test that failed."""
    failed = request.session.testsfailed
    yield shared
    shared.kept.clear()
    if request.session.testsfailed > failed:
        shared.mend()


@pytest.mark.parametrize("fault", cases())
def test_nothing_acknowledged_is_lost(cluster: Cluster, fault: Fault) -> None:
    with fault.around(cluster):
        rehearsal = Rehearsal(cluster, plan(cluster, fault))
        rehearsal.begin()
        seen = fault.look(cluster)
        began = time.monotonic()
        try:
            fault.do(cluster)
            evidence = fault.proof(cluster, seen)
            until(began + fault.lasts_s)
        finally:
            fault.undo(cluster)
        ended = time.monotonic() if fault.lasts_s else began
        wait_for_recovery(lambda: fault.recovered(cluster), f"recovery after: {fault}", fault.recovers_within_s)
        recovered_s = time.monotonic() - ended
        certificate = rehearsal.certificate()
        assert (certificate.missing, certificate.unanswered, certificate.refused) == (0, 0, 0), rehearsal.progress[-5:]
        assert certificate.acked == certificate.sent == fault.updates
        fault.certified(certificate)
        wait_for(lambda: not cluster.problems(), "a ledger without a problem", 60, LostEvent)
    results.keep(fault.name, evidence, recovered_s, certificate)
    print(f"{fault}: {evidence}; recovered after {recovered_s:.1f} s")


def plan(cluster: Cluster, fault: Fault) -> Plan:
    """The burst; what the fault keeps away is waited for as long as it lasts, and a while longer."""
    return Plan(
        show=cluster.show,
        updates=fault.updates,
        seconds=BURST_S,
        batch=fault.batch,
        stored_deadline_s=fault.lasts_s + stretch(fault.recovers_within_s + RECOVERY_MARGIN_S + 120),
    )


def until(moment: float) -> None:
    """The fault's duration is the test's subject, not a wait for anything."""
    time.sleep(max(0, moment - time.monotonic()))


@pytest.mark.parametrize("proof", [proof for each in ELSEWHERE for proof in each.proofs])
def test_tests_of_faults_in_other_files_exist(proof: str) -> None:
    path, _, name = proof.partition("::")
    assert f"def {name}(" in (REPO / path).read_text()
