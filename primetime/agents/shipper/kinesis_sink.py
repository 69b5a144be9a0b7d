"""Settings of a Kinesis sink. The AWS client is imported only when a lane starts."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from primetime.agents.shipper.sink import Assignment, Sink, SinkSettings


@dataclass(frozen=True, kw_only=True)
class Settings(SinkSettings):
    """[kinesis-FLOW] in shipper.toml. Empty `shows` or `types` select all, except the show of drills."""

    stream: str
    region: str
    shows: Sequence[str] = ()
    types: Sequence[str] = ()
    rest_s: float = 0.2  # pause after a partial batch, because AWS bills per record


def make(assignment: Assignment, settings: Settings) -> Sink:
    from primetime.agents.shipper.kinesis_lane import KinesisSink
    from primetime.agents.shipper.selector import Selector
    from primetime.drivers.aws.kinesis import StreamsDriver

    return KinesisSink(
        assignment.spool,
        lambda: StreamsDriver(region=settings.region),
        settings.stream,
        name=assignment.name_of(settings),
        owns=assignment.has,
        selector=Selector(settings.shows, settings.types),
        batch_events=settings.batch_events,
        rest_s=settings.rest_s,
    )
