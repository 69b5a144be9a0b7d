"""Causes every fault of the matrix during a burst: it really happens, no acknowledged event is lost, and it ends.

`test --hosts` runs three, drawn by --seed, and `--all` adds the gate's and a share of the others. One fault:
`bin/primetime test --all --seed all -- tests/fault/test_faults.py -k 'Redis and killed'`.
"""

import time
from collections.abc import Iterator
from typing import Any

import pytest

from primetime.core.paths import REPO
from primetime.rehearsal.plan import Plan
from tests.conftest import Demo
from tests.fault import results
from tests.fault.cluster import Cluster, Rehearsal
from tests.fault.faults import Fault
from tests.fault.matrix import ELSEWHERE, FAULTS
from tests.support.rotation import rotating, share
from tests.support.suite.shards import marks
from tests.support.waiting import RECOVERY_MARGIN_S, LostEvent, stretch, wait_for, wait_for_recovery

pytestmark = pytest.mark.independent

QUICK = 3  # in `test --hosts`
BURST_S = 8
GATE = {
    "collector's nginx killed -9",
    "shipper killed -9",
    "RegionServer killed -9",
    "DataNode away for longer than HBase waits",
    "power of the collector's host and disk lost",
    "power of the store's host and disk lost after a flush",
    "disk of the spool full, and freed",
    "a byte of a sealed segment flipped",
}


def cases() -> list[Any]:
    assert {fault.name for fault in FAULTS} >= GATE
    quick = rotating("faults", [fault for fault in FAULTS if fault.quick], QUICK)
    in_gate = [fault for fault in FAULTS if fault.name in GATE]
    return [
        pytest.param(fault, id=fault.name, marks=marks(long=fault not in quick, gate=fault.name in GATE))
        for fault in share("slow faults", FAULTS, always=[*quick, *in_gate])
    ]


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
