"""Decides whether scenarios may run on a topology, before anything is sent or broken."""

from collections.abc import Iterator, Sequence
from datetime import datetime, timedelta

from primetime.core.errors import PrimetimeError, UsageError, joined, prefixed
from primetime.core.event import DRILL_SHOW
from primetime.core.messages.suggestions import suggestion
from primetime.inventory.providers import provider_of
from primetime.rolespec import alerts
from primetime.rolespec.dependencies import WAY_TO_STORE, label
from primetime.shows.drills.changes import Changes
from primetime.shows.drills.feature import Scenario, ScenarioStep
from primetime.shows.drills.steps import Kind
from primetime.shows.drills.traffic import ReplayTraffic
from primetime.topology import Topology, inventory_groups
from primetime.topology.abilities import Ability
from primetime.topology.shows.schedule import broadcasts, on_air
from primetime.topology.shows.series import rehearsal_show
from primetime.workflows.guards.changing import check_fault


def show_for(topology: Topology, scenarios: Sequence[Scenario]) -> str:
    """The show that gets the events. Without replays, local hosts may use that of `rehearse`."""
    if any(show.name == DRILL_SHOW for show in topology.timed):
        raise UsageError(f"{topology.given}: the show {DRILL_SHOW} has a start, so it is a real one", hint="rename it")
    if DRILL_SHOW in topology.shows:
        return DRILL_SHOW
    replays = any(step.definition.run is ReplayTraffic for scenario in scenarios for step in scenario.steps)
    if replays or not topology.can(Ability.RUN_HERE):
        raise UsageError(
            f"{topology.given} has no show {DRILL_SHOW}, which keeps a drill's events out of real shows",
            hint=f"add {DRILL_SHOW} at the end of its shows, and run {topology.command('converge')}",
        )
    return rehearsal_show(topology)


def require_possible(topology: Topology, scenarios: Sequence[Scenario]) -> None:
    """UsageError lists the steps that do not fit the topology."""
    scaling = topology.instance_groups
    groups = {*topology.all_groups(), *(name for group in scaling for name in inventory_groups(list(group.roles)))}
    for group in WAY_TO_STORE:
        if group not in groups:
            raise UsageError(f"a drill needs {label(group)}, which {topology.given} lacks", "choose another topology")
    problems = []
    for step in _steps(scenarios):
        try:
            _require_step(step, topology, groups)
        except UsageError as error:
            problems.append(prefixed(f"{step.where}: ", error))
    if problems:
        raise UsageError(joined(dict.fromkeys(problems)))


def require_allowed(topology: Topology, scenarios: Sequence[Scenario], allow_faults: bool, now: datetime) -> None:
    """PrimetimeError during a show, UsageError for faults without the flag. Local hosts refuse only faults."""
    if topology.can(Ability.RUN_HERE):
        if any(step.definition.kind is Kind.FAULT for step in _steps(scenarios)):
            check_fault(topology)
        return
    for step in _steps(scenarios):
        if step.definition.kind in (Kind.FAULT, Kind.CHANGE) and not allow_faults:
            problem = f'{step.where}: "{step.text}" would break or change {topology.name}, whose hosts are not local'
            raise UsageError(problem, "add --allow-faults if you mean that")
    for show in on_air(broadcasts(topology.timed, now, now + timedelta(days=1)), now):
        raise PrimetimeError(f"{show.name} is on air until {show.until:%H:%M} UTC", hint="run the drill afterwards")


def _steps(scenarios: Sequence[Scenario]) -> Iterator[ScenarioStep]:
    return (step for scenario in scenarios for step in scenario.steps)


def _require_step(step: ScenarioStep, topology: Topology, groups: set[str]) -> None:
    run = step.definition.run
    values = step.values
    if step.definition.needs and step.definition.needs not in groups:
        raise UsageError(f"{topology.given} has no {step.definition.needs}", hint="add it to a group's roles")
    if "host" in values:
        topology.require_nodes([values["host"]])
    if "alert" in values:
        known = {alert.name.lower(): alert.name for alert in alerts.of(groups) if alert.severity != "none"}
        if values["alert"] not in known:
            hint = suggestion(values["alert"], known.values()) or f"choose from {', '.join(known.values())}"
            raise UsageError(f"{topology.name} has no such alert", hint)
    if run is Changes.fill:
        if provider_of(topology) != "nspawn":
            raise UsageError(f"a disk can only be filled with the provider nspawn, not {provider_of(topology)}")
        if values["host"] not in [node.name for node in topology.in_group("collector")]:
            raise UsageError(f"{values['host']} has no spool", hint="name a collector")
    if run is Changes.add:
        topology.require(Ability.RUN_HERE, "adding a collector", hint="on EC2, scale its group")
    if run is Changes.scale:
        topology.require(Ability.SCALE, "scaling a group", hint='for local hosts, write "a collector is added"')
        scaling = [group.name for group in topology.scaling_groups]
        if values["group"] not in scaling:
            raise UsageError(f"{values['group']} is no group that scales", hint=f"choose from {', '.join(scaling)}")
    if run in (Changes.deploy, Changes.roll_back) and not topology.app:
        raise UsageError(f"{topology.given} has no app")
