"""Prices in US dollars, on demand, each with its source and date.

Taken from AWS's price list if it was queried (`plan --refresh-prices`), otherwise from libcloud's table, which covers
only machines. A price that is in neither is unknown, except that of a reserved unit, whose source says what it assumes.
"""

from __future__ import annotations

import json
import re
from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import cache
from importlib import metadata
from pathlib import Path
from typing import TYPE_CHECKING, Any

from primetime.core.files import read_json, write_json
from primetime.core.paths import home

if TYPE_CHECKING:
    from primetime.drivers.aws.price_list import PriceListDriver

DISK, BALANCER, ADDRESS = "gp3 disk", "balancer", "public address"  # per GB and month; per hour; per hour
RESERVED_UNIT = "reserved unit"  # of a balancer's capacity, per hour
MONTH_H = 730
# in AWS's price list: service, attributes, the end of the usage type
_PRODUCTS = {
    DISK: ("AmazonEC2", {"productFamily": "Storage", "volumeApiName": "gp3"}, "VolumeUsage.gp3"),
    BALANCER: ("AWSELB", {"productFamily": "Load Balancer-Network"}, "LoadBalancerUsage"),
    RESERVED_UNIT: ("AWSELB", {"productFamily": "Load Balancer-Network"}, "ReservedLCUUsage"),
    ADDRESS: ("AmazonVPC", {"group": "VPCPublicIPv4Address"}, "PublicIPv4:InUseAddress"),
}
_MACHINE = {"operatingSystem": "Linux", "tenancy": "Shared", "preInstalledSw": "NA", "capacitystatus": "Used"}


@dataclass(frozen=True)
class Price:
    """US dollars per hour; for disks per GB and month. None: unknown."""

    size: str
    region: str
    per_hour: float | None
    source: str
    date: str

    def to_json(self) -> dict[str, Any]:
        if self.per_hour is None:
            return dict.fromkeys(("price", "source", "date"))
        return {"price": self.per_hour, "source": self.source, "date": self.date}

    def __str__(self) -> str:
        if self.per_hour is None:
            return f"{self.size} in {self.region}: unknown"
        each = "a GB and month" if self.size == DISK else "h"
        return f"{self.size} in {self.region}: {self.per_hour:.4f}/{each} on demand ({self.source}, {self.date})"


@dataclass(frozen=True)
class Cost:
    """A sum of known prices, and the items whose prices are unknown."""

    per_hour: float
    unknown: tuple[str, ...] = ()

    def __str__(self) -> str:
        return f"{self.per_hour:.2f}/h" + (f" and unknown for {', '.join(self.unknown)}" if self.unknown else "")


@dataclass(frozen=True)
class Bill:
    """Everything that is billed by the hour, except traffic."""

    sizes: tuple[str, ...] = ()
    disks_gb: int = 0
    balancers: int = 0
    addresses: int = 0

    def cost(self, region: str) -> Cost:
        amounts = {DISK: self.disks_gb / MONTH_H, BALANCER: self.balancers, ADDRESS: self.addresses}
        machines = cost(self.sizes, region)
        others = {what: price(what, region).per_hour for what, amount in amounts.items() if amount}
        known = sum(amounts[what] * found for what, found in others.items() if found)
        return Cost(machines.per_hour + known, (*machines.unknown, *(what for what in others if not others[what])))

    @property
    def priced_items(self) -> list[str]:
        """Each kind of item that has a price."""
        amounts = {DISK: self.disks_gb, BALANCER: self.balancers, ADDRESS: self.addresses}
        return [*dict.fromkeys(self.sizes), *(what for what, amount in amounts.items() if amount)]


def _file() -> Path:
    return home() / "aws-prices.json"


@cache
def _table() -> dict[str, Any]:
    """libcloud's table, with its `source`. Importing libcloud would take longer than reading that."""
    package = metadata.distribution("apache-libcloud")
    table: dict[str, Any] = json.loads(package.locate_file("libcloud/data/pricing.json").read_text())
    return table | {"source": f"libcloud {package.version} pricing.json"}


def refresh(things: Iterable[str], region: str, driver: PriceListDriver) -> None:
    """Ask AWS for these prices and store them for later plans."""
    known = read_json(_file()) or {}
    today = datetime.now(UTC).date().isoformat()
    for each in things:
        service, attributes, usage = _PRODUCTS.get(each, ("AmazonEC2", {"instanceType": each, **_MACHINE}, ""))
        found = driver.price(service, {**attributes, "regionCode": region}, usage)
        known.setdefault(region, {})[each] = {"price": found, "date": today}
    _file().parent.mkdir(parents=True, exist_ok=True)
    write_json(_file(), known)


def price(thing: str, region: str) -> Price:
    """The on-demand price of an instance type, or of another item."""
    stored: Mapping[str, Any] = ((read_json(_file()) or {}).get(region) or {}).get(thing) or {}
    if stored.get("price"):
        return Price(thing, region, float(stored["price"]), "AWS price list", stored["date"])
    if thing == RESERVED_UNIT:
        return Price(thing, region, 0.006, "assumed to be the price of a used unit", "2027-01-02")
    table = _table()
    date = datetime.fromtimestamp(int(table["updated"]), UTC).date().isoformat()
    return Price(thing, region, _look_up(thing, region), table["source"], date)


@cache
def _look_up(instance_type: str, region: str) -> float | None:
    """The price in libcloud's table, corrected where the type's family allows that.

    The table is made without regard to tenancy, so many entries are 0, or the higher price of a dedicated instance.
    In the families c, m and r, all sizes cost the same per core. The lowest such rate is that of a shared instance.
    """
    machines = _table()["compute"]["ec2_linux"]
    if instance_type not in machines:
        return None
    family = instance_type.partition(".")[0]
    if not (re.match(r"[cmr]\d", family) and _count_cores(instance_type)):
        return float(machines[instance_type].get(region, 0)) or None
    siblings = [name for name in machines if name.startswith(f"{family}.") and _count_cores(name)]
    rates = [machines[name].get(region, 0) / _count_cores(name) for name in siblings]
    rate: float = min(filter(None, rates), default=0)
    return round(rate * _count_cores(instance_type), 6) or None


def _count_cores(instance_type: str) -> int:
    """The vCPUs that the name of a size stands for; 0 for others, such as `metal`."""
    size = instance_type.partition(".")[2]
    if multiple := re.fullmatch(r"(\d*)xlarge", size):
        return 4 * int(multiple[1] or 1)
    return {"medium": 1, "large": 2}.get(size, 0)


def prices(things: Iterable[str], region: str) -> list[Price]:
    return [price(thing, region) for thing in things]


def cost(sizes: Iterable[str], region: str) -> Cost:
    """The hourly cost of these machines, given by their instance types."""
    counts = Counter(sizes)
    of_types = prices(counts, region)
    unknown = tuple(each.size for each in of_types if each.per_hour is None)
    return Cost(sum((each.per_hour or 0) * counts[each.size] for each in of_types), unknown)
