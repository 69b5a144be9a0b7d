"""Checks by the latest values in the cluster's Prometheus: hosts, capacity, free space, backups."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import PurePosixPath

from primetime.core.errors import PrimetimeError
from primetime.core.parsing.quantities import age
from primetime.core.paths import page
from primetime.core.plurals import plural
from primetime.core.waiting import wait_for
from primetime.data.backup import drills
from primetime.data.backup.scheduled import SUCCESS
from primetime.rolespec.alerts import SPOOL_SHARE, UNLESS_UNBALANCED
from primetime.rolespec.dependencies import label
from primetime.rolespec.incidents import MEMBER, PUBLIC
from primetime.shows.ready.declared import Occasion
from primetime.shows.ready.result import Check, NotApplicable, NotChecked, Warned, listed
from primetime.shows.report.prometheus import Prometheus
from primetime.topology.shows.capacity_data import FIGURES
from primetime.topology.shows.evening import BALLOT_BYTES
from primetime.topology.shows.needed_hosts import region_servers_for

MB = 2**20
WAREHOUSE_PATH = "/var/lib/primetime-warehouse"
STORE_RESERVE = 256 * MB  # two blocks: HDFS begins no file without room for a whole one
# Members of scaling groups are silent while they start. The check of capacity counts them.
_FIXED = f'{{node!~"{MEMBER}",group!="{PUBLIC}"}}'
_MISSED_ONCE = " or ".join(
    f"{series} == 0 and count_over_time({series}[1m]) - sum_over_time({series}[1m]) == 1"
    for series in (f"up{_FIXED}", f"probe_success{_FIXED}")
)
NEXT_SCRAPE_S = 20.0  # the default interval of costly targets, and a timeout
_READY = 'primetime_collector_ready == 1 unless on (node) probe_success{group="collector"} == 0' + UNLESS_UNBALANCED
_READY_WITH_SHIPPER = f'({_READY}) and on (node) up{{job="shipper"}}'

Sample = tuple[dict[str, str], float]


class Latest(Prometheus):
    """A Prometheus that is asked for the present, by its own clock."""

    def now(self, expression: str) -> list[Sample]:
        found = self._invoke("query", {"query": expression})["result"]
        return [(each["metric"], float(each["value"][1])) for each in found]


@dataclass
class Gauges:
    """The checks of one run. Without `prometheus`, `why_not` is the reason."""

    occasion: Occasion
    prometheus: Latest | None
    why_not: str = ""
    backups: Callable[[], tuple[float, float]] | None = None  # reads the times of backup and drill from their place
    # These ask the services themselves, if there is no Prometheus.
    ready_collectors: Callable[[], int] | None = None
    redis_memory: Callable[[], tuple[float, float]] | None = None  # bytes: used, and the limit

    def checks(self) -> dict[str, Check]:
        return {
            "hosts": self.hosts,
            "capacity": self.capacity,
            "spools": self.check_spool_space,
            "store": self.check_hdfs_space,
            "redis": self.check_redis_memory,
            "backup": self.check_backup_age,
            "drill": self.check_restore_test,
            "firing": self.check_alerts,
        }

    def hosts(self) -> str:
        verify = f"run {self.occasion.command('verify')}"
        try:
            # A busy host misses a single scrape now and then, so the next one decides.
            wait_for(lambda: not self._samples(_MISSED_ONCE), NEXT_SCRAPE_S, every_s=1)
            answers = self._samples(f"up{_FIXED}") + self._samples(f"probe_success{_FIXED}")
        except PrimetimeError as error:
            self.prometheus, self.why_not = None, "Prometheus does not answer"
            self.ready_collectors = self.redis_memory = None  # it is a no-go already
            raise PrimetimeError(error.message, verify) from None
        if not answers:
            raise PrimetimeError("Prometheus has no values yet", verify)
        silent: dict[str, set[str]] = {}
        for labels in (labels for labels, answered in answers if not answered):
            silent.setdefault(labels["node"], set()).add(label(labels.get("group") or labels["job"]))
        if silent:
            named = (f"{node} ({', '.join(sorted(services))})" for node, services in sorted(silent.items()))
            raise PrimetimeError(f"no answer from {listed(named)}", verify)
        self.occasion.require_shippers()
        return f"all monitored services answer on {plural(len({labels['node'] for labels, _ in answers}), 'host')}"

    def capacity(self) -> str:
        occasion, declared, broadcast = self.occasion, self.occasion.declared, self.occasion.broadcast
        if broadcast is None:
            raise NotChecked(f"the show has no declared audience ({page('hosts/topology.md')})")
        needed, most = occasion.collectors, declared.hosts.get("collector", 0)
        crowd = f"{plural(broadcast.show.updates, 'update')} in {broadcast.show.within_s:g} s"
        crowd += f" from {plural(broadcast.show.phones, 'phone')}" if broadcast.show.phones else ""
        crowd += " and the shows beside it" if occasion.updates > broadcast.show.updates else ""
        up = occasion.command("up", "--yes")
        add_hosts = f"add hosts to their group in the topology, then run {up} and {occasion.command('converge')}"
        demand = f"{plural(needed, 'collector is', 'collectors are')} needed for {crowd}"
        if needed > most:
            hint = f"raise max in the topology, then run {up}" if declared.scaling else add_hosts
            raise PrimetimeError(f"{demand}, but the topology allows {most}", hint)
        moments = ([each.show for each in occasion.on_air(at)] for at in occasion.instants())
        servers = max(map(region_servers_for, moments), default=0)
        if 0 < (declared_servers := declared.hosts.get("hbase_regionserver", 0)) < servers:
            problem = f"{servers} RegionServers are needed for {crowd}, but the topology has {declared_servers}"
            raise PrimetimeError(problem, add_hosts)
        ready = self._count_ready_collectors()
        due = broadcast.begins - timedelta(minutes=declared.thresholds["ShowSoon"])
        is_early = declared.scaling is not None and occasion.now < due
        present = f"{plural(ready, 'is', 'are')} ready"
        started = sum(declared.collectors[show] for show in occasion.due_shows())
        required = started if declared.scaling else occasion.collectors_at(max(occasion.now, broadcast.begins))
        if ready < (1 if is_early else required):
            hint = f"run {occasion.command('status')}, and follow {page('runbooks/ShowSoon.md')}"
            raise PrimetimeError(f"{demand}, but {present}", hint)
        present += f" now, and the group may grow to {most}" if is_early else ""
        return "; ".join([demand, present, *declared.connection_warnings])

    def _count_ready_collectors(self) -> int:
        if self.ready_collectors and not self.prometheus:
            return self.ready_collectors()
        has_lone_collectors = bool(self.occasion.declared.without_shipper)
        return len(self._samples(_READY_WITH_SHIPPER if has_lone_collectors else _READY))

    def check_spool_space(self) -> str:
        """Each spool must hold its part of a burst while the store is down."""
        declared = self.occasion.declared
        used = self._by_node("collector", "primetime_collector_spool_bytes")
        budgets = self._by_node("collector", "primetime_collector_spool_budget_bytes")
        shares = self._by_node("collector", SPOOL_SHARE)
        sharing = max(len(used), self.occasion.collectors if declared.scaling else 0)
        needed = self.occasion.updates * FIGURES["spool_bytes"].value / sharing
        disks = self._samples("node_filesystem_avail_bytes")
        free, problems = {}, []
        for node in sorted(used.keys() & budgets.keys() & shares.keys()):
            free[node] = max(0, min(budgets[node] - used[node], _free_at(disks, node, declared.spool_path)))
            if (share := shares[node]) > declared.thresholds["SpoolFilling"]:
                problems.append(f"the spool of {node} is {share:.0%} full")
            elif free[node] <= needed:
                problems.append(f"the spool of {node} has {_room(free[node], needed)}")
        if problems:
            hint = f"see {page('runbooks/SpoolFilling.md')}, or raise collector_spool_budget_mb and the disk's size"
            raise PrimetimeError(listed(problems), hint)
        return f"the fullest of {plural(len(free), 'spool')} has {_room(min(free.values()), needed)}"

    def check_hdfs_space(self) -> str:
        # a standby NameNode that has just started knows no DataNode yet
        free = max(self._by_node("hdfs_namenode", "fs_namesystem_capacity_remaining{job='hdfs_namenode'}").values())
        whole = sum(each.store_bytes for each in self.occasion.coming_evenings())
        needed = (
            max(self.occasion.updates * FIGURES["stored_bytes"].value, whole) + STORE_RESERVE
        ) * self.occasion.declared.copies
        if free < needed:
            hint = f"enlarge the DataNodes' disks, or remove old shows ({page('repair/troubleshooting.md')})"
            raise PrimetimeError(f"HDFS has {_room(free, needed)}", hint)
        evidence, broadcast = f"HDFS has {_room(free, needed)}", self.occasion.broadcast
        of_season = self.occasion.declared.disk_warnings.get(broadcast.show.name, ()) if broadcast else ()
        if doubts := [*self._check_warehouse_space(), *of_season]:
            raise Warned(evidence, "; ".join(doubts), f"see the sizes in {self.occasion.command('show', 'capacity')}")
        return evidence

    def _check_warehouse_space(self) -> Iterator[str]:
        """A full warehouse loses no vote, so it prevents no go."""
        if needed := sum(each.warehouse_bytes for each in self.occasion.coming_evenings()):
            for labels, _ in self._samples("pg_up{job='warehouse_exporter'}"):
                free = _free_at(self._samples("node_filesystem_avail_bytes"), labels["node"], WAREHOUSE_PATH)
                if free < needed:
                    yield f"the warehouse has {_room(free, needed)}"

    def check_redis_memory(self) -> str:
        name, used, limit = self._fullest_redis()
        if self.prometheus and (broken := self._firing('alertname="RedisReplicaBroken"')):
            hint = f"follow {page('runbooks/RedisReplicaBroken.md')}"
            raise PrimetimeError(f"a replica has no copy of the live counts: {listed(broken)}", hint)
        free, evenings = max(0, limit - used), self.occasion.coming_evenings()
        needed = max(self.occasion.ballots * BALLOT_BYTES, sum(each.redis_bytes for each in evenings))
        hint = f"raise redis_maxmemory_mb ({page('runbooks/RedisNearlyFull.md')})"
        evidence = f"{name} is {used / limit:.0%} full, with {_room(free, needed)}"
        if free < needed or used / limit > self.occasion.declared.thresholds["RedisNearlyFull"]:
            raise PrimetimeError(evidence, hint)
        evidence = "; ".join([evidence, *dict.fromkeys(each.lag for each in evenings)])
        if free < (whole := sum(each.redis_bytes for each in self.occasion.coming_evenings(only_stated=False))):
            raise Warned(evidence, f"all polls together need {math.ceil(whole / MB):,} MiB", hint)
        return evidence

    def _fullest_redis(self) -> tuple[str, float, float]:
        if self.redis_memory and not self.prometheus:
            return "Redis", *self.redis_memory()
        used = self._by_node("redis", "redis_memory_used_bytes{job='redis_exporter'}")
        limits = self._by_node("redis", "redis_memory_max_bytes{job='redis_exporter'}")
        node = min(used, key=lambda name: limits[name] - used[name])
        return f"Redis on {node}", used[node], limits[node]

    def check_alerts(self) -> str:
        evidence, hint = "Prometheus has no firing alert that pages", f"follow the runbooks in {page('runbooks')}"
        if pages := self._firing('severity="page"'):
            raise PrimetimeError(f"firing: {listed(pages)}", hint)
        if behind := self._firing('alertname="StreamBehind"'):  # only a ticket, but the show would lack votes
            problem = f"a stream is not being read: {listed(behind)}"
            raise PrimetimeError(problem, f"follow {page('runbooks/StreamBehind.md')}")
        if not self._firing('alertname="Watchdog"'):  # a Prometheus without rules or fresh samples has no alerts either
            doubt = "Prometheus evaluates no alerts, because Watchdog is not firing"
            raise Warned("", doubt, f"run {self.occasion.command('verify', '--role', 'monitoring')}")
        if tickets := self._firing('severity="ticket"'):
            raise Warned(evidence, f"open tickets: {'; '.join(tickets)}", hint)
        return evidence

    def _firing(self, matcher: str) -> list[str]:
        """Each firing alert once, with its hosts, so that an alert of many hosts hides no other."""
        nodes: dict[str, set[str]] = {}
        for labels, _ in self._samples(f'ALERTS{{alertstate="firing",{matcher}}}'):
            nodes.setdefault(labels["alertname"], set()).update(filter(None, [labels.get("node")]))
        return [f"{name} on {', '.join(sorted(hosts))}" if hosts else name for name, hosts in sorted(nodes.items())]

    def check_backup_age(self) -> str:
        declared, time_s = self.occasion.declared, self._backup_times()[0]
        hint = f"run {self.occasion.command('backup')}, and see {page('runbooks/BackupOld.md')}"
        if not time_s:
            raise PrimetimeError("no backup is known", hint)
        old = self._since(time_s)
        if old > timedelta(seconds=declared.backup_every_s, hours=declared.thresholds["BackupOld"]):
            period = age(timedelta(seconds=declared.backup_every_s))
            raise PrimetimeError(f"the newest backup is {age(old)} old, but one is due every {period}", hint)
        return f"the newest backup is {age(old)} old"

    def check_restore_test(self) -> str:
        time_s, drill = self._backup_times()[1], self.occasion.command("restore", "--drill")
        hint = f"run {drill} as root on Linux, or ci/run restore in your pipeline ({page('test/ci.md')})"
        if not time_s:
            raise PrimetimeError("no restore drill is recorded", hint)
        evidence = f"the newest backup that passed a drill is {age(self._since(time_s))} old"
        if self._since(time_s) > timedelta(days=self.occasion.declared.thresholds["RestoreUntested"]):
            raise PrimetimeError(evidence, hint)
        return evidence

    def certificates_end(self) -> dict[str, datetime]:
        """Collector → the earliest expiry in the chain that it serves; empty without Prometheus."""
        samples = self._samples('probe_ssl_earliest_cert_expiry{group="collector"}') if self.prometheus else []
        return {labels["node"]: datetime.fromtimestamp(time_s, UTC) for labels, time_s in samples}

    def _backup_times(self) -> tuple[float, float]:
        """Epoch seconds of the newest backup, and of the newest one that passed a drill; 0 for none."""
        if not self.occasion.declared.backup_every_s:
            raise NotChecked(f"the topology schedules no backups ({page('data/backup.md')})")
        if self.backups:
            try:
                return self.backups()
            except PrimetimeError:  # this machine may lack the key, or access to the place
                if self.prometheus is None:
                    raise
                self.backups = None
        last, drilled = (
            max((at for _, at in self._samples(name)), default=0) for name in (SUCCESS, drills.DRILL_METRIC)
        )
        return last, drilled

    def _since(self, time_s: float) -> timedelta:
        return self.occasion.now - datetime.fromtimestamp(time_s, UTC)

    def _by_node(self, group: str, metric: str) -> dict[str, float]:
        """A metric that the hosts of a group must have."""
        if not self.occasion.declared.hosts.get(group):
            raise NotApplicable(f"the topology has no {label(group)}")
        if found := {labels["node"]: sample for labels, sample in self._samples(metric)}:
            return found
        hint = f"run {self.occasion.command('verify', '--role', label(group))}"
        raise PrimetimeError(f"no {label(group)} reports its free space", hint)

    def _samples(self, expression: str) -> list[Sample]:
        if self.prometheus is None:
            raise NotChecked(self.why_not)
        return self.prometheus.now(expression)


def _free_at(disks: list[Sample], node: str, folder: str) -> float:
    mounts = {labels["mountpoint"]: size for labels, size in disks if labels["node"] == node}
    path = PurePosixPath(folder)
    return next((mounts[str(each)] for each in (path, *path.parents) if str(each) in mounts), math.inf)


def _room(free: float, needed: float) -> str:
    return f"{free // MB:,.0f} MiB free" + (f"; the show needs {math.ceil(needed / MB):,} MiB" if needed else "")
