"""The cost of a cluster on EC2: now, for each show, for a month of the season, and parked. Pure functions."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from itertools import pairwise
from typing import TYPE_CHECKING, Any

from primetime.core import program
from primetime.core.plurals import plural
from primetime.providers.ec2.preflight import core_quotas
from primetime.providers.ec2.preflight.core_quotas import Quota
from primetime.providers.ec2.resources.traffic import balanced_endpoints, exposed_endpoints
from primetime.topology import Topology, cloud_of
from primetime.topology.ec2.cluster import ROOT_GB, Cloud
from primetime.topology.ec2.prices import MONTH_H, RESERVED_UNIT, Bill, cost, prices
from primetime.topology.ec2.schedule import LONGEST_LEAD, calendar, size_at
from primetime.topology.shows import crowds
from primetime.topology.shows.schedule import YEAR, Broadcast, broadcasts, next_broadcasts

if TYPE_CHECKING:
    from primetime.providers.ec2.resources.existing import ExistingResource, Key

HOUR = timedelta(hours=1)
MONTH = MONTH_H * HOUR
RESERVED_AHEAD = 2 * HOUR  # of a show's lead, because AWS takes time to provide the units
NOT_INCLUDED = "traffic, the balancer's used capacity units, S3, snapshots, load generators, other services, and tax"

Periods = Sequence[tuple[float, Bill]]  # hours, and the bill of the whole cluster during them


@dataclass(frozen=True)
class ShowCost:
    """The next broadcast of a show, as if no other were on air. `members` has the groups that grow for it."""

    name: str
    hours: float  # from its lead to the end of its overrun
    members: Mapping[str, int]
    bill: Bill  # of the whole cluster
    reserved_units: int  # at the balancer; 0 where AWS takes no reservation

    @property
    def reserved_hours(self) -> float:
        return self.hours + RESERVED_AHEAD / HOUR


@dataclass(frozen=True)
class Month:
    """The busiest month that begins with the next broadcast of a show, or now if there is none."""

    since: datetime
    broadcasts: int
    periods: Periods
    needed: Periods  # without the members that stay for a following show
    reserved_unit_hours: float


@dataclass(frozen=True)
class Costs:
    """`peak` has every group at its largest."""

    region: str
    now: Bill
    idle: Bill
    peak: Bill
    parked: Bill
    shows: Sequence[ShowCost]
    month: Month
    is_parked: bool
    has_queues: bool
    quotas: Sequence[Quota]

    @property
    def priced_items(self) -> list[str]:
        reserved = [RESERVED_UNIT] if any(show.reserved_units for show in self.shows) else []
        return list(dict.fromkeys((*self.peak.priced_items, *self.now.priced_items, *reserved)))

    def to_json(self) -> dict[str, Any]:
        """US dollars, without the items in `unknown`. A sum whose main part is unknown is None."""
        month, unit = self.month, cost([RESERVED_UNIT], self.region).per_hour
        total, needed = sum_up(month.periods, self.region), sum_up(month.needed, self.region)
        parked = self.parked.cost(self.region)
        reservations = {}
        for show in (show for show in self.shows if show.reserved_units):
            dollars = round(show.reserved_units * show.reserved_hours * unit, 2)
            reservations[show.name] = {"units": show.reserved_units, "hours": show.reserved_hours, "cost": dollars}
        listed = prices(self.priced_items, self.region)
        return {
            "now_per_hour": sum_up([(1, self.now)], self.region, digits=4),
            "idle_per_hour": sum_up([(1, self.idle)], self.region, digits=4),
            "month": total,
            "month_kept": None if total is None or needed is None else round(total - needed, 2),
            "month_reservations": round(month.reserved_unit_hours * unit, 2) if reservations else None,
            "parked_month": None if parked.unknown else round(parked.per_hour * MONTH_H, 2),
            "shows": {show.name: above_idle([(show.hours, show.bill)], self.idle, self.region) for show in self.shows},
            "reservations": reservations,
            "vcpus": {quota.name: {"peak": quota.peak, "most": quota.most} for quota in self.quotas},
            "prices": {each.size: each.to_json() for each in listed},
            "unknown": [each.size for each in listed if each.per_hour is None],
        }

    def text_lines(self) -> Iterator[str]:
        """The lines of `plan`: the change of the hourly cost, then the budget."""
        after, state = (self.parked, "parked") if self.is_parked else (self.idle, "groups at their minimum")
        state += "; some prices are missing" if self.to_json()["unknown"] else ""
        yield f"cost: {self._hourly(self.now)} → {self._hourly(after)} (US dollars; {state})"
        yield from self.budget_lines(program.command("plan", "--refresh-prices"))

    def budget_lines(self, ask: str) -> Iterator[str]:
        """`ask` is the command that gets the unknown prices."""
        sums = self.to_json()

        def money(dollars: float | None, more: float = 0) -> str:
            return "unknown" if dollars is None else f"{'about ' if sums['unknown'] else ''}{dollars + more:,.2f}"

        for show in self.shows:
            groups = ", ".join(f"{count} in group {name}" for name, count in show.members.items()) or "no group grows"
            hosts = sums["shows"][show.name]
            more = "unknown" if hosts is None else f"{money(hosts)} more"
            rate = f"for {show.hours:.3g} h"
            if sums["idle_per_hour"] is not None:
                rate = f"{self._hourly(show.bill)} instead of {self._hourly(self.idle)} {rate}"
            yield f"  show {show.name}: {more} ({rate}; {groups})"
            if reserved := sums["reservations"].get(show.name):
                yield (
                    f"    with the balancer's reservation: {money(hosts, reserved['cost'])} "
                    f"({show.reserved_units:,} units for {show.reserved_hours:.3g} h cost {reserved['cost']:,.2f})"
                )
        month = f"a month from {self.month.since:%Y-%m-%d}, with {plural(self.month.broadcasts, 'show')}"
        yield f"  {month}: {money(sums['month'])}"
        if sums["month_kept"]:
            yield f"    of that, for members that stay until no show is on air: {money(sums['month_kept'])}"
        if sums["month_reservations"]:
            yield f"    with the balancer's reservations: {money(sums['month'], sums['month_reservations'])}"
        if self.has_queues:
            yield f"  with full queues, which these sums leave out: at most {self._hourly(self.peak)}"
        left = f"{self.parked.disks_gb:,} GB of disks, {plural(self.parked.balancers, 'balancer')}"
        parked = "unknown" if sums["parked_month"] is None else f"{sums['parked_month']:,.2f}"
        yield f"  a month parked: {parked} ({left})"
        yield from (f"  {quota}" for quota in self.quotas)
        yield from (f"  {each}" for each in prices(self.priced_items, self.region) if each.per_hour is not None)
        if unknown := ", ".join(sums["unknown"]):
            yield f"  not included, because the price is unknown for {unknown}: {ask} asks AWS"
        yield f"  not included: {NOT_INCLUDED}; spot instances and savings plans cost less"

    def _hourly(self, bill: Bill) -> str:
        dollars = sum_up([(1, bill)], self.region)
        return "unknown" if dollars is None else f"{dollars:.2f}/h"


def sum_up(periods: Periods, region: str, digits: int = 2) -> float | None:
    """US dollars for the items whose prices are known. None if that of an instance type, or every one, is unknown."""
    if cost(_list_paid_sizes(periods), region).unknown:
        return None
    bills = {bill for _, bill in periods}  # a month has hundreds of periods, but few different bills
    hourly = {bill: bill.cost(region) for bill in bills}
    dollars = sum(hours * hourly[bill].per_hour for hours, bill in periods)
    is_unknown = not dollars and any(each.unknown for each in hourly.values())
    return None if is_unknown else round(dollars, digits)


def _list_paid_sizes(periods: Periods) -> list[str]:
    """The instance types that a sum pays for. Negative hours can cancel one, such as a store that does not grow."""
    paid_hours = defaultdict[str, float](float)
    for hours, bill in periods:
        for size, count in Counter(bill.sizes).items():
            paid_hours[size] += hours * count
    return [size for size, hours in paid_hours.items() if round(hours, 6)]


def above_idle(periods: Periods, idle: Bill, region: str) -> float | None:
    """The price of a show: what its periods cost more than the cluster with all groups at their minimum."""
    hours = sum(hours for hours, _ in periods)
    return sum_up([*periods, (-hours, idle)], region) if any(bill != idle for _, bill in periods) else 0.0


def billing(topology: Topology) -> Callable[[Mapping[str, int]], Bill]:
    """A function from the members of some groups to the whole cluster's bill. The other groups have their minimum."""
    groups = topology.scaling_groups
    balancers = sum(bool(balanced_endpoints(group, exposed_endpoints(topology, group))) for group in groups)
    least = {group.name: group.least or 0 for group in groups}
    return lambda members: _declared_bill(cloud_of(topology), {**least, **members}, balancers)


def estimate(topology: Topology, found: Mapping[Key, ExistingResource], now: datetime) -> Costs:
    """Price the existing resources as they are, and all later times by the declaration. It asks nothing of AWS."""
    cloud, groups = cloud_of(topology), topology.scaling_groups
    bill, units = billing(topology), crowds.reserved_units(topology)
    least = {group.name: group.least or 0 for group in groups}
    upcoming = next_broadcasts(topology.timed, now)
    shows = []
    for broadcast in upcoming:
        show = broadcast.show
        sizes = {group.name: size_at(replace(cloud, shows=(show,)), group, broadcast.begins) for group in groups}
        grown = {name: count for name, count in sizes.items() if count > least[name]}
        hours = (broadcast.until - broadcast.since) / HOUR
        shows.append(ShowCost(show.name, hours, grown, bill(grown), units.get(show.name, 0)))
    since = _find_busiest_month(cloud, upcoming, now)
    end = since + MONTH
    periods = list(_periods(cloud, since, end))
    in_month = broadcasts(cloud.shows, since, end)
    month = Month(
        since,
        len(in_month),
        [(hours, bill(members)) for hours, members in periods],
        [(hours, bill(members)) for hours, members in _periods(cloud, since, end, with_kept=False)],
        _count_unit_hours(in_month, units),
    )
    every = [least, *(show.members for show in shows)]
    every += [members for _, members in (*periods, *_periods(cloud, now, now + YEAR))]
    largest = {name: max(members.get(name, 0) for members in every) for name in least}
    queued = {group.name: group.most or 0 for group in groups if group.scale_by}
    empty = bill(dict.fromkeys(least, 0))
    return Costs(
        region=cloud.region,
        now=_existing_bill(cloud, found),
        idle=bill({}),
        peak=bill(largest | queued),
        parked=replace(empty, sizes=(), addresses=empty.balancers * len(cloud.zones)),
        shows=shows,
        month=month,
        is_parked=cloud.is_parked,
        has_queues=bool(queued),
        quotas=core_quotas.to_request(cloud.groups, largest | queued),
    )


def _find_busiest_month(cloud: Cloud, upcoming: Sequence[Broadcast], now: datetime) -> datetime:
    """Its beginning. A budget is made before the season, so the coming month may have no show."""
    needs = {show.name: cloud.sizing.collectors(show) for show in cloud.shows}

    def collector_hours(since: datetime) -> float:
        in_month = broadcasts(cloud.shows, since, since + MONTH)
        return sum(needs[each.show.name] * (each.until - each.since) / HOUR for each in in_month)

    return max((max(now, broadcast.since) for broadcast in upcoming), key=collector_hours, default=now)


def _count_unit_hours(every: Sequence[Broadcast], units: Mapping[str, int]) -> float:
    """Shows whose reservations overlap share the largest one."""
    spans = [(each.since - RESERVED_AHEAD, each.until, units.get(each.show.name, 0)) for each in every]
    edges = sorted({edge for since, until, _ in spans for edge in (since, until)})
    total = 0.0
    for begin, end in pairwise(edges):
        in_force = [reserved for since, until, reserved in spans if since <= begin < until]
        total += max(in_force, default=0) * (end - begin) / HOUR
    return total


def _periods(
    cloud: Cloud, since: datetime, until: datetime, with_kept: bool = True
) -> Iterator[tuple[float, dict[str, int]]]:
    """(hours, group → members) for each period in which no group changes its size."""
    groups = [group for group in cloud.groups if group.scales]
    members = {group.name: group.least or 0 for group in groups}
    changes: dict[datetime, dict[str, int]] = {since: {}, until: {}}
    for group in groups:
        for change in calendar(cloud, group, since, until + LONGEST_LEAD).changes:
            if change.at < until:
                size = change.collectors - (0 if with_kept else change.kept)
                changes.setdefault(max(since, change.at), {})[group.name] = size
    for begin, end in pairwise(sorted(changes)):
        members = members | changes[begin]
        yield (end - begin) / HOUR, members


def _declared_bill(cloud: Cloud, members: Mapping[str, int], balancers: int) -> Bill:
    machines = [group for group in cloud.groups for _ in range(members.get(group.name, group.count or 0))]
    disks_gb = sum(ROOT_GB + (group.spool_gb or 0) + (group.disk_gb or 0) for group in machines)
    return _with_addresses(cloud, Bill(tuple(group.sizes[0] for group in machines), disks_gb, balancers))


def _existing_bill(cloud: Cloud, existing: Mapping[Key, ExistingResource]) -> Bill:
    """A stopped host costs only its disks."""
    spools = {group.name: group.spool_gb or 0 for group in cloud.groups}
    disks_gb = sum(resource.values["gb"] for resource in existing.values() if resource.kind == "disk")
    disks_gb += sum(resource.extra.gb for resource in existing.values() if resource.kind == "spool")
    for resource in existing.values():
        group = resource.name.rpartition("-")[0] if resource.kind == "node" else resource.name
        disks_gb += len(resource.sizes) * (ROOT_GB + spools.get(group, 0))
    billed = [resource for resource in existing.values() if not resource.is_stopped_node]
    sizes = tuple(size for resource in billed for size in resource.sizes)
    balancers = sum(kind == "balancer" for kind, _ in existing)
    return _with_addresses(cloud, Bill(sizes, disks_gb, balancers))


def _with_addresses(cloud: Cloud, bill: Bill) -> Bill:
    host_addresses = 0 if cloud.vpc else len(bill.sizes)
    return replace(bill, addresses=host_addresses + bill.balancers * len(cloud.zones))
