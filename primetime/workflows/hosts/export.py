"""Builds files for other tools. Each format imports its code late, for a quick start of the others."""

from __future__ import annotations

import json
import time
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from primetime.core import notices
from primetime.core.errors import UsageError
from primetime.core.filesystem import outputs
from primetime.topology import Topology

if TYPE_CHECKING:
    from primetime.shows.rehearsal.load_plans import Load

Exported = tuple[dict[str, object], list[str]]  # a JSON document, and notes for the operator


def cloudformation(topology: Topology) -> Exported:
    from primetime.providers.ec2.cloudformation import notes, template
    from primetime.providers.ec2.resources.desired_state import desired_resources

    return template(topology, desired_resources(topology, datetime.now(UTC), is_stack=True)), list(notes(topology))


def iam_policy(topology: Topology, account: str | None, *, for_demo: bool, is_divided: bool) -> Exported:
    """The IAM policy for operators or demos. A missing `account` comes from STS, which needs no permission."""
    from primetime.drivers.aws import regions
    from primetime.drivers.aws.errors import NoCredentials
    from primetime.drivers.aws.iam import Account, StsDriver
    from primetime.providers.ec2.demo import policy as of_demos
    from primetime.providers.ec2.policies import key_policy
    from primetime.providers.ec2.policies.documents import shorten_to_fit
    from primetime.providers.ec2.policies.operator_policy import notes, policy
    from primetime.topology import cloud_of

    region = regions.configured_region() if for_demo else cloud_of(topology).region
    try:
        owner = Account(account, regions.partition(region)) if account else StsDriver(region=region).account()
    except NoCredentials as error:
        raise NoCredentials(error.message, hint=f"name the account with --account, or {error.hint}") from error
    document = of_demos.policy(region, owner) if for_demo else shorten_to_fit(policy(topology, owner))
    remarks = notes(document)[: 1 if is_divided else None]  # the second one is about its size
    return document, [of_demos.WARNING] if for_demo else [*remarks, *key_policy.notes(cloud_of(topology), owner)]


def write_policies(policy: dict[str, object], folder: str, name: str) -> list[Path]:
    """Write a policy as documents that each fit a managed policy, replacing earlier ones."""
    from primetime.providers.ec2.policies.documents import split_to_fit

    if not folder or Path(folder).is_file():
        raise UsageError("--output needs the name of a folder")
    outputs.make_folder(Path(folder))
    for earlier in Path(folder).glob(f"{name}-policy-[1-9].json"):
        earlier.unlink()
    files = {Path(folder, f"{name}-policy-{number}.json"): part for number, part in enumerate(split_to_fit(policy), 1)}
    for file, document in files.items():
        outputs.write(file, json.dumps(document, indent=2) + "\n")
    return list(files)


def load_plan(
    topology: Topology, tool: str, show: str | None, people: int, phases_s: tuple[float, float, float], to: str | None
) -> tuple[str, Load]:
    """The text of a tool's plan, and its load. Without the URL `to`, the topology's hosts must be up."""
    from primetime.inventory import phones
    from primetime.shows.rehearsal import load_plans
    from primetime.shows.rehearsal.plan import undeclared_poll
    from primetime.topology.shows import series

    show = show or series.rehearsal_show(topology)
    series.require_show(topology, show)
    targets, https = _parse_target(to) if to else _phone_targets(topology)
    if phones.settings(topology).checks_tokens:
        notices.send(
            "warning: this plan sends no viewer tokens, so its events are refused or unverified: "
            f"{topology.command('rehearse')} sends tokens"
        )
    join_s, answer_s, tail_s = phases_s
    crowd = load_plans.Load(
        show=show,
        people=people,
        targets=targets,
        https=https,
        name=load_plans.new_name(time.time_ns() // 1_000_000),
        join_s=join_s,
        answer_s=answer_s,
        tail_s=tail_s,
        poll=undeclared_poll(topology.polls),
    )
    return load_plans.plan(tool, crowd), crowd


def _phone_targets(topology: Topology) -> tuple[list[tuple[str, int]], bool]:
    """The addresses to which phones connect, and whether they use HTTPS."""
    from primetime.inventory import phones
    from primetime.inventory.live import live

    if public := phones.public_addresses(topology):
        return public[:1], phones.has_https(topology)
    targets, trust = phones.way_in(live(topology))
    return targets, trust is not None


def _parse_target(url: str) -> tuple[list[tuple[str, int]], bool]:
    """The target in a URL, and whether it uses HTTPS. Raises UsageError for an invalid URL."""
    try:
        parts = urlsplit(url)
        port = parts.port or {"http": 80, "https": 443}[parts.scheme]
        if parts.hostname and parts.path in ("", "/"):
            return [(parts.hostname, port)], parts.scheme == "https"
    except (ValueError, KeyError):
        pass
    raise UsageError(f"--to {url}: not a URL of a host", hint="write it like https://collector.example")
