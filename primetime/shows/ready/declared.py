"""A topology's demands for its shows, as plain data, so that a host can check them without the topology."""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import datetime, timedelta

from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.messages.suggestions import suggestion
from primetime.core.poll_spec import most_votes
from primetime.inventory import needed_collectors, phones
from primetime.maintenance import notifications
from primetime.rolespec import alerts
from primetime.rolespec.settings import value
from primetime.topology import (
    Topology,
    app_entrance,
    cloud_of,
    collector_defaults,
    inventory_groups,
    store_limits,
    unshipped,
)
from primetime.topology.abilities import Ability
from primetime.topology.ec2 import names as ec2_names
from primetime.topology.safeguards import Safeguard, list_safeguards
from primetime.topology.shows import connection_limits, evening, needed_hosts, schedule
from primetime.topology.shows.declared_shows import Show
from primetime.topology.shows.schedule import Broadcast
from primetime.topology.shows.web_hosts import WebHosts, find_web_hosts

_ALERTS = ("ShowSoon", "SpoolFilling", "RedisNearlyFull", "BackupOld", "RestoreUntested")
_HORIZON = timedelta(days=3660)  # for a broadcast that is given by its name
_WEEK = timedelta(days=8)


@dataclass(frozen=True)
class Scaling:
    """A group that follows the calendar."""

    region: str
    group: str  # its name at AWS
    most: int
    has_queue: bool = False  # it also follows a queue, so its actions set only the minimum


@dataclass(frozen=True)
class Web:
    """The app's page. `addresses`: each public name with its port."""

    hosts: WebHosts
    scaling: Scaling | None
    addresses: tuple[tuple[str, int], ...]
    health: str


@dataclass(frozen=True)
class Declared:
    """`hosts`: inventory group → the most hosts that it can have. `thresholds`: alert → its threshold."""

    topology: str
    shows: tuple[Show, ...]
    collectors: dict[str, int]  # show → the collectors that it needs
    hosts: dict[str, int]
    scaling: Scaling | None
    names: tuple[str, ...]  # that phones use
    has_https: bool
    spool_path: str
    copies: int  # of each block in HDFS
    backup_every_s: int  # 0: none are scheduled
    thresholds: dict[str, float]
    routes: notifications.Routes
    origins: tuple[str, ...] = ()  # of web pages that send events
    public: tuple[tuple[str, int], ...] = ()  # the names with collector_public_port, if that is set
    acme_directory: str = ""  # of the certificate that phones see
    web: Web | None = None
    votes_per_viewer: int = 1  # the most in any poll
    cold_by_key: dict[str, dict[str, int]] = field(default_factory=dict)  # by show; see needed_collectors
    connection_warnings: tuple[str, ...] = ()
    votes_in_all_polls: int = 1  # of one viewer
    disk_warnings: dict[str, tuple[str, ...]] = field(default_factory=dict)  # by show, for the kept broadcasts
    shares: dict[str, float] = field(default_factory=dict)  # `collectors` before rounding
    without_shipper: tuple[str, ...] = ()  # hosts and scaling groups with a collector
    safeguards: tuple[Safeguard, ...] = ()


@dataclass(frozen=True)
class Occasion:
    """A show at the time of a check. `broadcast` is None for a show without a start; `command` words a hint."""

    declared: Declared
    broadcast: Broadcast | None
    now: datetime
    command: Callable[..., str]
    is_on_host: bool = False  # with a host's permissions at AWS, instead of an operator's

    def require_shippers(self) -> None:
        """PrimetimeError if a collector has no shipper, or will have none."""
        if lone := self.declared.without_shipper:
            raise PrimetimeError(unshipped.problem(lone[0]))

    def on_air(self, at: datetime) -> list[Broadcast]:
        """The broadcasts that need their collectors at an instant."""
        return schedule.on_air(schedule.broadcasts(self.declared.shows, at, at + timedelta(days=1)), at)

    def collectors_at(self, at: datetime) -> int:
        shares = self.declared.collectors | self.declared.shares
        return math.ceil(sum(shares[each.show.name] for each in self.on_air(at)))

    def due_shows(self) -> list[str]:
        """The shows whose members must serve now, or when this one's are due. Those of a later lead may still start."""
        assert self.broadcast
        early = timedelta(minutes=self.declared.thresholds["ShowSoon"])
        at = max(self.now, self.broadcast.begins - early, self.broadcast.since)
        return [each.show.name for each in self.on_air(at) if each.begins - early <= at]

    def instants(self) -> list[datetime]:
        """The instants from the broadcast's lead time to its end at which more collectors may be needed."""
        if self.broadcast is None:
            return []
        first, until = max(self.now, self.broadcast.since), self.broadcast.until
        others = schedule.broadcasts(self.declared.shows, first, until + timedelta(days=1))
        return sorted({first, *(each.since for each in others if first < each.since < until)})

    @property
    def collectors(self) -> int:
        """The most collectors that are needed during the broadcast, including those of shows that overlap with it."""
        return max(map(self.collectors_at, self.instants()), default=0)

    @property
    def updates(self) -> int:
        """The same for the updates of their bursts."""
        return max((sum(each.show.updates for each in self.on_air(at)) for at in self.instants()), default=0)

    @property
    def ballots(self) -> int:
        """The same for the votes that Redis keeps of one poll."""
        return max((sum(self._ballots_of(each.show) for each in self.on_air(at)) for at in self.instants()), default=0)

    def coming_evenings(self, *, only_stated: bool = True) -> list[evening.Evening]:
        """The needs of the broadcast and of those beside it. One that has begun has taken a part of its room."""
        on_air = [broadcast for instant in self.instants() for broadcast in self.on_air(instant)]
        coming = {broadcast.name: broadcast.show for broadcast in on_air if self.now < broadcast.begins}
        shows = (show for show in coming.values() if show.events or not only_stated)
        return [evening.size_evening(show, self.declared.votes_in_all_polls) for show in shows]

    def _ballots_of(self, show: Show) -> int:
        """Each viewer of the burst uses all votes. Without declared phones, each update comes from another viewer."""
        return max(show.updates, min(show.phones or show.updates, show.updates) * self.declared.votes_per_viewer)


def declared_by(topology: Topology) -> Declared:
    """The demands of a topology as it was loaded, without members of scaling groups."""
    collector = phones.settings(topology)
    members = (name for each in topology.scaling_groups for name in inventory_groups(list(each.roles)))
    hosts = {group: store_limits.most_hosts(topology, group) for group in (*topology.all_groups(), *members)}
    if topology.scaling_collectors:
        hosts["collector"] = needed_hosts.most_collectors(topology)
    cloud = cloud_of(topology) if topology.can(Ability.MANAGE_ACCOUNT) else None
    if cloud and (group := topology.scaling_collectors):
        scaling = Scaling(cloud.region, ec2_names.group(topology.name, group.name), group.most or 0)
    else:
        scaling = None
    watched = alerts.of(alerts.alerts_by_role(), notifications.monitoring_settings(topology).alerts)
    return Declared(
        topology=topology.name,
        shows=topology.timed,
        collectors=needed_hosts.collectors_by_show(topology),
        shares=needed_hosts.shares_by_show(topology),
        hosts=hosts,
        safeguards=tuple(list_safeguards(topology)),
        without_shipper=tuple(unshipped.hosts_and_groups(topology)),
        scaling=scaling,
        names=tuple(phones.host_names(topology)),
        has_https=phones.has_https(topology),
        spool_path=collector.spool_path,
        copies=min(value("hdfs", "replication", topology.settings), hosts.get("hdfs_datanode", 0)),
        backup_every_s=topology.settings["backup_every_s"] if "backup" in hosts else 0,
        thresholds={alert.name: alert.threshold for alert in watched if alert.name in _ALERTS},
        routes=notifications.routes_of(topology),
        origins=collector_defaults.with_app_origins(topology, collector.origins),
        public=tuple(phones.public_addresses(topology)),
        acme_directory=phones.acme_directory(topology),
        web=_declared_web(topology),
        votes_per_viewer=most_votes(topology.poll_specs.values()),
        cold_by_key=needed_collectors.cold_by_key(topology),
        connection_warnings=(*connection_limits.warnings(topology), *store_limits.warnings(topology)),
        votes_in_all_polls=evening.all_votes(topology),
        disk_warnings={
            show.name: tuple(evening.disk_warnings(topology, evening.size_season(topology, show)))
            for show in topology.timed
            if show.events
        },
    )


def _declared_web(topology: Topology) -> Web | None:
    if not (topology.app and (hosts := find_web_hosts(topology))):
        return None
    scaling, port = None, app_entrance.public_port(topology)
    if hosts.follows_calendar:
        has_queue = any(group.scale_by for group in topology.scaling_groups if group.name == hosts.group)
        scaling = Scaling(topology.region, ec2_names.group(topology.name, hosts.group), hosts.most, has_queue)
    return Web(hosts, scaling, tuple((name, port) for name in topology.app.names), topology.app.health)


def broadcast_of(topology: Topology, name: str, now: datetime) -> Broadcast | None:
    """The broadcast of this name, or a series' next one; None for a show without a start. Raises UsageError."""
    shows = [show for show in topology.timed if show.name == name]
    if not shows and name in topology.shows:
        return None
    shows = shows or [show for show in topology.timed if show.repeat_days and show.name == name.rpartition("-")[0]]
    if not shows:
        hint = suggestion(name, topology.shows) or f"choose one of {', '.join(topology.shows)}"
        raise UsageError(f"{topology.name} declares no show {name}", hint=hint)
    until = max(now + _HORIZON, shows[0].start.replace(tzinfo=now.tzinfo) + _WEEK)
    coming = schedule.broadcasts(shows, now, until)
    for broadcast in coming:
        if name in (broadcast.name, broadcast.show.name):
            return broadcast
    hint = f"the next broadcast is {coming[0].name}" if coming else f"give it a new start in {topology.given}"
    raise UsageError(f"{name} is over, or is not in the calendar", hint=hint)
