"""Builds files for AWS's own tools: a CloudFormation template, and IAM policies."""

from __future__ import annotations

import json
from datetime import UTC, datetime
from pathlib import Path

from primetime.core.errors import UsageError
from primetime.core.filesystem import outputs
from primetime.drivers.aws import regions
from primetime.drivers.aws.configuration import configured_region
from primetime.drivers.aws.errors import NoCredentials
from primetime.drivers.aws.iam import Account, StsDriver
from primetime.providers.ec2.cloudformation import notes as stack_notes
from primetime.providers.ec2.cloudformation import template
from primetime.providers.ec2.demo import policy as of_demos
from primetime.providers.ec2.policies import key_policy
from primetime.providers.ec2.policies.documents import shorten_to_fit, split_to_fit
from primetime.providers.ec2.policies.operator_policy import notes, policy
from primetime.providers.ec2.resources.desired_state import desired_resources
from primetime.topology import Topology, cloud_of

Exported = tuple[dict[str, object], list[str]]  # a JSON document, and notes for the operator


def cloudformation(topology: Topology) -> Exported:
    return template(topology, desired_resources(topology, datetime.now(UTC), is_stack=True)), list(
        stack_notes(topology)
    )


def iam_policy(topology: Topology, account: str | None, *, for_demo: bool, is_divided: bool) -> Exported:
    """The IAM policy for operators or demos. A missing `account` comes from STS, which needs no permission."""
    region = configured_region() if for_demo else cloud_of(topology).region
    try:
        owner = Account(account, regions.partition(region)) if account else StsDriver(region=region).account()
    except NoCredentials as error:
        raise NoCredentials(error.message, hint=f"name the account with --account, or {error.hint}") from error
    document = of_demos.policy(region, owner) if for_demo else shorten_to_fit(policy(topology, owner))
    remarks = notes(document)[: 1 if is_divided else None]  # the second one is about its size
    return document, [of_demos.WARNING] if for_demo else [*remarks, *key_policy.notes(cloud_of(topology), owner)]


def write_policies(policy: dict[str, object], folder: str, name: str) -> list[Path]:
    """Write a policy as documents that each fit a managed policy, replacing earlier ones."""
    if not folder or Path(folder).is_file():
        raise UsageError("--output needs the name of a folder")
    outputs.make_folder(Path(folder))
    for earlier in Path(folder).glob(f"{name}-policy-[1-9].json"):
        earlier.unlink()
    files = {Path(folder, f"{name}-policy-{number}.json"): part for number, part in enumerate(split_to_fit(policy), 1)}
    for file, document in files.items():
        outputs.write(file, json.dumps(document, indent=2) + "\n")
    return list(files)
