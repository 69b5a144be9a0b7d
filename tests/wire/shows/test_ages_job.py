"""The timer that watches `keep_days` exports the shows' ages, and keeps them while the store does not answer."""

from datetime import datetime

import msgspec

from bench.ports import free_port
from primetime.core.event import row_key
from primetime.core.shows.latest_shows import CalendarEntry
from primetime.shows import ages_job
from tests.support.hbase.gateway import GatewayServer


def test_the_ages_outlast_a_failed_run(tmp_path, monkeypatch):
    def run(port):
        config = ages_job.Config([("127.0.0.1", port)], (CalendarEntry("quiz", datetime(1970, 1, 2), "UTC", 7),))
        (tmp_path / "config.json").write_bytes(msgspec.json.encode(config))
        return ages_job.main(tmp_path), (tmp_path / "metrics.prom").read_text().splitlines()

    monkeypatch.chdir(tmp_path)
    gateway = GatewayServer()
    gateway.start()
    for show in (b"gala", b"quiz-19700102"):
        gateway.hbase.put("events", {row_key(b"id", show, 0): [(b"id", b"{}", 5000)]})
        gateway.hbase.put("ledger", {show: [(b"read:" + show, b"1", 9000)]})
    code, lines = run(gateway.port)
    assert code == 0
    assert [line.partition("{")[2] for line in lines] == ['show="gala"} 5', 'show="quiz-19700102"} 86400', ""]
    assert run(free_port()) == (1, lines)
