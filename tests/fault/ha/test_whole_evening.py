"""A short evening on the redundant store: steady phones, bursts, regions that split, and a backup.

EVENING_MINUTES sets another length.
"""

import os
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import dataclass, field
from functools import partial
from statistics import median
from typing import NamedTuple

import pytest

from primetime.core import ssh
from primetime.data.storage.hbase import admin
from primetime.inventory.clients.hbase import gateway_of, hbase_of
from primetime.inventory.clients.redis import client_of
from primetime.inventory.model import Inventory
from primetime.maintenance import health
from primetime.shows.rehearsal.steady_phones import SteadyPhones, entrances_of
from tests.conftest import Cli
from tests.fault.store import Store
from tests.support.servers.collector_server import SHOW
from tests.support.waiting import CLUSTER_S, LostEvent, wait_for

pytestmark = pytest.mark.release

EVENING_S = 60 * float(os.environ.get("EVENING_MINUTES", "3"))
BURSTS, UPDATES = 9, 30_000
BACKUP_AT = 4  # the number of a burst
AGENTS = [
    *((f"collector-{number}", unit) for number in (1, 2) for unit in ("primetime-collector", "primetime-shipper")),
    ("warehouse-1", "primetime-audience"),
]
GROWTH = 1.1  # from the highest value of the first third to the median of the last third
PROCESSES = """for pid in $(grep -ls '/{unit}.service$' /proc/[0-9]*/cgroup | cut -d/ -f3); do
    echo $pid $(awk '/^RssAnon/ {{print $2}}' /proc/$pid/status) $(ls /proc/$pid/fd | wc -l)
done"""


class Usage(NamedTuple):
    """Of one process."""

    memory_kb: int
    open_files: int


@dataclass
class Evening:
    """`usages` and `redis_shares` have an entry for each burst, from the end of the pause after it."""

    cluster: Cli
    inventory: Inventory
    phones: SteadyPhones
    first_regions: int
    usages: dict[tuple[str, str], list[dict[int, Usage]]] = field(default_factory=dict)  # agent → by pid
    redis_shares: list[float] = field(default_factory=list)

    def measure(self) -> None:
        for node, unit in AGENTS:
            lines = ssh.run(self.inventory.located[node].ssh_config, node, PROCESSES.format(unit=unit)).splitlines()
            rows = [list(map(int, line.split())) for line in lines]
            running = {pid: Usage(*values) for pid, *values in rows if len(values) == 2}
            self.usages.setdefault((node, unit), []).append(running)
        with closing(client_of(self.inventory)) as redis:
            memory = redis.info("memory")
        self.redis_shares.append(memory["used_memory"] / memory["maxmemory"])

    def play(self) -> None:
        began = time.monotonic()
        with self.phones, ThreadPoolExecutor(1) as beside:
            for number in range(1, BURSTS + 1):
                if number == BACKUP_AT:
                    backup = beside.submit(self.cluster.run, "backup")
                assert self.cluster.json("rehearse", "--updates", str(UPDATES), "--wait", "10m")["acked"] == UPDATES
                time.sleep(max(0, began + EVENING_S * number / BURSTS - time.monotonic()))
                self.measure()
            backup.result()


def count_regions(inventory: Inventory) -> int:
    return len(admin.regions(*gateway_of(inventory), "events"))


@pytest.fixture(scope="module")
def evening(store: Store) -> Evening:
    wait_for(store.is_ready, "a whole store", CLUSTER_S)
    phones = SteadyPhones(SHOW, lambda: entrances_of(store.inventory, SHOW), batch=5)
    made = Evening(store.demo, store.inventory, phones, count_regions(store.inventory))
    made.play()
    return made


def test_no_event_is_missing(evening: Evening) -> None:
    steady = len(evening.phones.acknowledged) * evening.phones.batch
    with closing(hbase_of(evening.inventory)) as hbase:
        wait_for(lambda: not evening.phones.missing(hbase), "the phones' events are stored", CLUSTER_S, LostEvent)
    ledger = evening.cluster.json("ledger", "--every-id", "--runs", str(BURSTS))
    print(f"{steady:,} events of phones, and {BURSTS * UPDATES:,} of bursts: {ledger['totals']}")
    assert steady and ledger["problems"] == []
    assert ledger["totals"]["stored"] >= steady + BURSTS * UPDATES


def test_the_warehouse_has_every_event(evening: Evening) -> None:
    wait_for(lambda: evening.cluster.run("warehouse", "check", SHOW, check=False).returncode == 0, "it has", CLUSTER_S)


def test_the_backup_can_be_read(evening: Evening) -> None:
    evening.cluster.run("backup", "check")


def test_regions_have_split_and_were_compacted(evening: Evening) -> None:
    inventory, group = evening.inventory, "hbase_regionserver"
    wait_for(lambda: count_regions(inventory) > evening.first_regions, "a split after the last flush", CLUSTER_S)
    name = "Hadoop:service=HBase,name=RegionServer,sub=Server"
    cells = sum(
        wait_for(partial(health.read_bean, inventory, node, group, name), "it has metrics")["compactedCellsCount"]
        for node in inventory.topology.in_group(group)
    )
    print(f"{evening.first_regions} regions became {count_regions(inventory)}; {cells:,} cells were compacted")
    assert cells > UPDATES


@pytest.mark.parametrize(("node", "unit"), AGENTS)
def test_memory_and_open_files_stay_flat_without_a_restart(evening: Evening, node: str, unit: str) -> None:
    samples = evening.usages[node, unit]
    lasting = set.intersection(*map(set, samples))  # without the processes of short jobs
    memory_kb = [sum(sample[pid].memory_kb for pid in lasting) for sample in samples]
    open_files = [sum(sample[pid].open_files for pid in lasting) for sample in samples]
    print(f"MB: {[round(each / 1024) for each in memory_kb]}; files: {open_files}")
    assert len(lasting) == min(map(len, samples)) > 0
    for values in (memory_kb, open_files):
        assert median(values[-BURSTS // 3 :]) <= GROWTH * max(values[: BURSTS // 3])


def test_redis_stays_less_than_half_full(evening: Evening) -> None:
    print(", ".join(f"{share:.0%}" for share in evening.redis_shares))
    assert max(evening.redis_shares) < 0.5
