"""Claims the servers of a topology, and releases them."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from primetime.core.errors import NotAsDeclared, PrimetimeError, Problem, joined
from primetime.core.guards import confirmation, interruptions
from primetime.core.messages.progress import Progress
from primetime.drivers.ssh import on_server
from primetime.drivers.ssh.site import (
    FOREIGN,
    FREE,
    OURS,
    RELEASED,
    UNREACHABLE,
    ReachedServer,
    Site,
    in_parallel,
    newest,
    recorded_servers,
)
from primetime.inventory.host_data import heap_mb
from primetime.providers.doctor.checks import BROKEN, Finding
from primetime.providers.servers import checks, effects, shared_state
from primetime.topology import Topology
from primetime.topology.parsing import hosts_from
from primetime.topology.secrets import topology as secrets

SECRETS = "secrets"  # the record with the names of the secrets that exist


@dataclass(frozen=True)
class Plan:
    """The servers that `up` would claim. It claims none while anything is `refused`."""

    found: list[ReachedServer]
    new: list[ReachedServer]
    undeclared: list[str]
    findings: list[Finding]
    refused: list[Problem]


def site_of(topology: Topology) -> Site:
    assert topology.servers
    return topology.servers.site


def plan(topology: Topology) -> Plan:
    """Check every server. Changes nothing."""
    found = site_of(topology).survey_all()
    names = {node.name for node in topology.nodes}
    findings = checks.check(topology, found)
    refused = [
        Problem(f"{finding.check}: {finding.found}", finding.mend) for finding in findings if finding.verdict == BROKEN
    ]
    refused += [*_check_replacements(topology, found), *_lost_secrets(topology, found)]
    new = [each for each in found if each.state in (FREE, RELEASED)]
    return Plan(found, new, [each.server.name for each in found if each.server.name not in names], findings, refused)


def up(topology: Topology, planned: Plan, progress: Progress) -> None:
    """Claim the declared servers. NotAsDeclared, before any change, if the plan has a refusal."""
    assert topology.servers
    for node in topology.nodes:
        heap_mb(node)  # fails for a host that is too small for its daemons
    if planned.refused:
        raise NotAsDeclared(joined(planned.refused))
    _confirm_effects(planned)
    interruptions.announce_first_change(topology.name)
    if hosts_from.save(Path(topology.file), topology.servers.listed):
        progress(f"wrote {hosts_from.file_of(Path(topology.file))}: keep it in version control")
    if created := secrets.make_missing(topology):
        progress(f"created secrets: {', '.join(created)}")
    for each in planned.new:
        progress(f"claim {each.server}")
    declared = [each for each in planned.found if each.server.name not in planned.undeclared]
    # Claimed servers are asked again, so that they learn the login of a new operator.
    in_parallel(lambda each: each.call(on_server, "claim", topology=topology.name, node=each.server.name), declared)
    site_of(topology).record_servers(each.server for each in planned.found)
    shared_state.share(topology)
    site_of(topology).write(SECRETS, json.dumps(sorted(secrets.store(topology).entries())))


def _confirm_effects(planned: Plan) -> None:
    """Ask once, before the claim. Afterwards, the findings of a server are only warnings."""
    new = {each.server.name for each in planned.new}
    of_new = [finding for finding in planned.findings if finding.check.split()[0] in new]
    harms = [f"on {each.check.split()[0]}, {each.found}" for each in of_new if effects.disturbs_owner(each)]
    if harms:
        hint = "move those services, or admit their connections in base_allow"
        confirmation.confirm("; ".join(harms), hint, option=confirmation.Answer.DISTURBED_SERVICES.option)


def release(
    topology: Topology, found: Sequence[ReachedServer], purge: bool, progress: Progress
) -> tuple[dict[str, on_server.Release], list[str]]:
    """Restore these servers. Returns what stays on each, and a sentence for each that was not restored."""
    releases = dict[str, on_server.Release]()
    failed = unreleasable(found)

    def stop_clients(each: ReachedServer) -> bool:
        try:
            each.call(on_server, "stop_clients", topology=topology.name, node=each.server.name)
        except PrimetimeError as error:
            failed.append(str(error))
            return False
        return True

    def restore(each: ReachedServer) -> None:
        try:
            releases[each.server.name] = each.release_roles(topology.name, purge)
        except PrimetimeError as error:
            failed.append(str(error))

    ours = to_release(found, purge)
    for each in ours:
        progress(f"release {each.server}")
    stopped = in_parallel(stop_clients, ours)
    ready = [each for each, is_stopped in zip(ours, stopped, strict=True) if is_stopped]
    in_parallel(restore, ready)
    return dict(sorted(releases.items())), sorted(failed)


def preview_release(topology: Topology, found: Sequence[ReachedServer], purge: bool) -> dict[str, on_server.Release]:
    """What `release` would delete and keep on each server."""
    ours = sorted(to_release(found, purge), key=lambda each: each.server.name)
    return dict(in_parallel(lambda each: (each.server.name, each.release_roles(topology.name, purge, dry=True)), ours))


def unreleasable(servers: Sequence[ReachedServer]) -> list[str]:
    """A sentence for each server that does not answer, or that was claimed under another name."""
    ours = {status.server.address for status in servers if status.state == OURS}
    return [
        f"{status.server} {status.problem}"
        for status in servers
        if status.state == UNREACHABLE or (status.state == FOREIGN and status.server.address not in ours)
    ]


def to_release(surveys: Sequence[ReachedServer], purge: bool) -> list[ReachedServer]:
    """The servers on which `down` has work."""
    return [survey for survey in surveys if survey.state == OURS or (purge and survey.state == RELEASED)]


def _check_replacements(topology: Topology, surveys: Sequence[ReachedServer]) -> list[Problem]:
    """A server whose name goes to another one would keep running its roles, and be forgotten."""
    declared = {server.name: server.address for server in site_of(topology).servers}
    recorded = recorded_servers(surveys)
    replaced = [server for server in recorded if declared.get(server.name, server.address) != server.address]
    if not replaced:
        return []
    still_claimed = [survey.server for survey in site_of(topology).survey(replaced) if survey.state == OURS]
    return [
        Problem(
            f"{server.name} is still the server {server.address}, not {declared[server.name]}",
            "give the new server another number",
        )
        for server in still_claimed
    ]


def _lost_secrets(topology: Topology, surveys: Sequence[ReachedServer]) -> list[Problem]:
    """New secrets would replace those of a running cluster, which an earlier version kept on one machine only."""
    state = newest(survey for survey in surveys if survey.state == OURS)
    _, used_json = state.get(SECRETS, (0, "[]"))
    lost = sorted(set(json.loads(used_json)).intersection(secrets.missing(topology)))
    if lost:
        hint = f"let the operator who has them run {topology.command('up')}, or set new ones with secret set"
        return [Problem(f"{topology.name} has secrets that this machine lacks ({', '.join(lost)})", hint)]
    return []
