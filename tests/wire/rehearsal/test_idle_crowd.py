"""`rehearse --ahead`: connections open early, and must outlast the wait."""

import pytest

from bench.ports import free_port
from primetime.certificates.trust import Trust
from primetime.shows.rehearsal import worker_pool
from primetime.shows.rehearsal.ids import new_run
from primetime.shows.rehearsal.plan import Burst, Plan
from primetime.shows.rehearsal.worker_messages import ACKED
from tests.support.servers.collector_server import SHOW, collector

pytestmark = pytest.mark.release


def send(addresses, trust=None):
    plan = Plan(SHOW, 100, 0.2, batch=1, connections=100, ahead_s=8)
    tally = worker_pool.send(Burst(new_run(1), plan), addresses, lambda _: None, trust)
    return set(tally.outcomes), tally.unopened


def test_connections_outlast_the_wait_for_a_first_request():
    with collector(certificate="given", https_port=free_port(), client_timeout_s=6) as server:
        trust = Trust((server.root / "authority/certificate.pem").read_text())
        assert send([("127.0.0.1", server.settings.https_port)], trust) == ({ACKED}, 0)


def test_a_connection_that_is_closed_while_idle_counts_as_unopened():
    with collector() as patient, collector(keepalive_timeout_s=1) as hasty:
        assert send([("127.0.0.1", server.settings.port) for server in (patient, hasty)]) == ({ACKED}, 50)
