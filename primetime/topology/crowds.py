"""The needs of a warm crowd, which is connected before the question, and of a cold one, which connects to answer it."""

from __future__ import annotations

import math
from collections.abc import Iterator
from dataclasses import dataclass, replace

from primetime.core.plurals import plural
from primetime.topology import Topology, cloud_of
from primetime.topology.capacity import Load, accepted_per_core, capacity
from primetime.topology.capacity_data import FIGURES, measured_figures
from primetime.topology.schedule import load_of

# Estimates of the bytes in both directions, with the headers of a browser and a chain of four certificates.
EVENT_BYTES, REQUEST_BYTES, HANDSHAKE_BYTES = 150, 850, 7000
UNIT_MBIT = 2.2  # of a capacity unit that is reserved at a network load balancer
MIN_UNITS_PER_ZONE = 2750  # of a reservation
RESERVING_REGIONS = (
    *("us-east-1", "us-east-2", "us-west-2", "eu-central-1", "eu-north-1", "eu-west-1"),
    *("ap-east-1", "ap-northeast-1", "ap-southeast-1", "ap-southeast-2"),
)
UNIT_TLS_CONNECTIONS = 3000  # of a capacity unit on AWS's bill


@dataclass(frozen=True)
class Need:
    """`reserved_units` is None where AWS takes no reservation: with a TLS listener, and in most regions."""

    collectors: int
    mbit_per_s: int
    reserved_units: int | None

    def __str__(self) -> str:
        units = f" ({self.reserved_units:,} units to reserve)" if self.reserved_units else ""
        return f"{plural(self.collectors, 'collector')}, about {self.mbit_per_s:,} Mbit/s at the balancer{units}"


@dataclass(frozen=True)
class Crowds:
    """`at_slower_rate`: the collectors for the slower measured rate, if those are more; otherwise 0."""

    warm: Need
    cold: Need
    at_slower_rate: int
    billed_units: int  # for the open connections of a TLS listener; otherwise 0

    def text_lines(self) -> Iterator[str]:
        yield f"a warm crowd, connected before the question: {self.warm}"
        yield f"a cold crowd, which connects to answer: {self.cold}"
        if self.billed_units:
            yield (
                f"TLS at the balancer: AWS bills at least {plural(self.billed_units, 'capacity unit')} an hour "
                "while all are connected, and takes no reservation, so rehearse a cold crowd"
            )


def rate_warning(batch: int, collectors: int, has_tokens: bool) -> str:
    """The warning for a crowd that needs more collectors at the slower measured rate."""
    known, rate = accepted_per_core(batch, measured_figures(has_tokens))
    what = "single votes over HTTPS" if known == 1 else f"batches of {known}"
    reach = "with viewer tokens reach about" if has_tokens else "were measured at"
    return f"warning: {what} {reach} {rate:,.0f} updates/s per core; that rate needs {collectors} collectors"


def compare(load: Load, has_tls_balancer: bool = False, can_reserve: bool = True, has_tokens: bool = False) -> Crowds:
    """Without declared phones, each request comes from another one."""
    requests = math.ceil(load.updates / load.batch)
    warm = replace(load, phones=load.phones or requests, connecting_s=Load.connecting_s)
    connections = math.ceil(warm.phones / load.per_connection)
    sent = load.updates * EVENT_BYTES + requests * REQUEST_BYTES

    def need(crowd: Load, size: int) -> Need:
        mbit = math.ceil(size * 8 / load.seconds / 1e6)
        units = max(math.ceil(mbit / UNIT_MBIT), MIN_UNITS_PER_ZONE * load.zones)
        collectors = int(capacity(crowd, FIGURES).needs["collectors"])
        return Need(collectors, mbit, units if can_reserve and not has_tls_balancer else None)

    slow = measured_figures(has_tokens)
    planned, at_slower_rate = (int(capacity(load, figures).needs["collectors"]) for figures in (FIGURES, slow))
    cold = warm if has_tls_balancer else replace(warm, connecting_s=load.seconds)
    return Crowds(
        need(warm, sent),
        need(cold, sent + connections * HANDSHAKE_BYTES),
        at_slower_rate if at_slower_rate > planned else 0,
        math.ceil(connections / UNIT_TLS_CONNECTIONS) if has_tls_balancer else 0,
    )


def of_shows(topology: Topology, has_tokens: bool = False) -> dict[str, Crowds]:
    """The crowds of each show with a time, if the collectors follow the calendar."""
    if not (group := topology.scaling_collectors):
        return {}
    cloud = cloud_of(topology)
    loads = {show.name: load_of(show, len(cloud.zones), group.cores) for show in topology.timed}
    can_reserve = cloud.region in RESERVING_REGIONS
    return {name: compare(load, bool(cloud.acm_certificate), can_reserve, has_tokens) for name, load in loads.items()}
