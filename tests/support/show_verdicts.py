"""Runs `show ready` and `show report` against a `damaged_cluster.Cluster`. Only the dry converge is replaced."""

from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

from primetime.converge import ConvergeReport
from primetime.data.storage.hbase import Hbase
from primetime.inventory import phones
from primetime.shows.ledger import check, spool_survey
from primetime.shows.ready import entrance, from_outside, services
from primetime.shows.rehearsal import probe
from primetime.shows.report import collect, page
from primetime.topology import parse
from tests.support.servers.collector_server import SHOW

TOPOLOGY = """\
name: damaged
provider: nspawn
image: bookworm
shows: [{{name: {show}, start: "{start:%Y-%m-%d %H:%M}", time_zone: UTC, lasts: 20h, updates: 1000, within: 5s}}]
groups:
  collector: {{roles: [collector, shipper], count: 1, memory_mb: 384}}
  store:
    roles: [zookeeper, hdfs/namenode, hdfs/datanode, hbase/master, hbase/regionserver, hbase/thrift, redis]
    count: 1
    memory_mb: 4096
backup: none
notify: none
settings: {{hdfs_replication: 1, collector_tokens: off, collector_origins: []}}
"""


class ShowVerdicts:
    def __init__(self, cluster, patch):
        def collectors(*_):
            return [("127.0.0.1", host.server.settings.port) for host in cluster.hosts]

        self._runs, file = cluster.folder / "runs", cluster.folder / "damaged.yml"
        text = TOPOLOGY.format(show=SHOW, start=datetime.now(UTC) - timedelta(minutes=5))
        self._topology = topology = parse(text, str(file))
        inventory = SimpleNamespace(
            topology=topology, fixed=topology.nodes, down={}, running=topology.in_group, endpoints_on=collectors
        )
        for modules, name, replacement in (
            ((from_outside, collect), "live", lambda _: inventory),
            ((from_outside,), "mark_silent_hosts", lambda *_: inventory),
            ((from_outside,), "converge", lambda *_, **__: ConvergeReport(0, 1, (), (), (), ())),
            ((from_outside, collect, services), "hbase_of", lambda *_: Hbase("127.0.0.1", cluster.store.port)),
            ((check, collect, services), "client_of", lambda *_: cluster.redis.client("controller")),
            ((spool_survey,), "survey", lambda _, positions: cluster.survey(positions)),
            ((phones,), "way_in", lambda _: (collectors(), None)),
            ((probe,), "shipper_problems", lambda _: []),
            ((probe,), "RETRY_S", 0.02),
            ((entrance,), "EVENTS", 1),
        ):
            for module in modules:
                patch.setattr(module, name, replacement)

    def ready(self, wait_s):
        now = datetime.now(UTC)
        return from_outside.check_show(self._topology, SHOW, now, len, with_trial=False, wait_s=wait_s).verdict

    def report(self):
        """Returns its verdict and its data."""
        data = collect.gather(self._topology, SHOW, (None, None), self._runs, datetime.now(UTC))
        return page.verdict(data).proof, data
