"""A plan's steps as text for review: one line per rule, and the changes inside templates and roles."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from primetime.core.plurals import plural
from primetime.drivers.aws.errors import NotFound
from primetime.inventory.firewall import ANY
from primetime.providers.ec2.boot.base_images import with_root_of_image
from primetime.providers.ec2.boot.user_data import parse_settings
from primetime.providers.ec2.kinds.action import batches
from primetime.providers.ec2.policies import iam_policy
from primetime.providers.ec2.policies.documents import list_permissions
from primetime.providers.ec2.resources.existing import Aws, ExistingResource, Key
from primetime.providers.ec2.resources.resource import Resource, Step, group_named
from primetime.topology import Topology

_DETAILED = ("rules", "template", "role")
_COUNTED: dict[str, tuple[str, str]] = {  # in a summary: the singular and the plural
    "parameter": ("parameter", "parameters"),
    "addresses": ("subnet's public addresses", "subnets' public addresses"),
    "security-group": ("security group", "security groups"),
    "attachment": ("attachment of a disk", "attachments of disks"),
    "protection": ("protection from termination", "protections from termination"),
}
_BOOT = {"version": "bundle", "source": "bootstrap program", "groups": "roles", "within_s": "configuration time (s)"}


def text_lines(
    services: Aws, topology: Topology, found: Mapping[Key, ExistingResource], steps: tuple[Step, ...]
) -> Iterator[str]:
    """Each step, followed by details that a digest or a long line would hide."""
    for batch in batches(steps):
        step, kind = batch[0], batch[0].resource.kind
        if kind not in _DETAILED or step.spare:
            yield batch_line(batch) if batch[1:] else str(step)
            continue
        yield f"{step.sign} {kind} {step.resource.name}"
        existing = found.get(step.resource.key)
        if kind == "rules":
            lines = _describe_rules(step, existing)
        elif kind == "template":
            wanted = with_root_of_image(services, topology, step.resource.details)
            lines = _describe_changes(_describe_template(services, existing), _declared_properties(wanted))
        else:
            lines = _added_and_removed(
                _present_permissions(services, existing),
                set(list_permissions(_policy(services, topology, step.resource.name))),
            )
            before, after = existing and existing.values.get("boundary"), step.resource.values["boundary"]
            lines += [f"permissions boundary: {before or 'none'} → {after}"] if after and after != before else []
        yield from (f"    {line}" for line in lines or [step.why])


def summary_lines(services: Aws, topology: Topology, steps: Sequence[Step]) -> Iterator[str]:
    """The steps of a new cluster. Those that only accompany a host, a group or a zone are counted."""
    counted = set[str]()
    for batch in batches(steps):
        step, kind = batch[0], batch[0].resource.kind
        if batch[1:]:
            yield batch_line(batch)
        elif step.verb != "make" or kind not in (*_COUNTED, *_DETAILED):
            yield str(step)
        elif kind == "template":
            details = step.resource.details
            yield f"+ template {step.resource.name} (image {details['ImageId']}, size {details['InstanceType']})"
        elif kind not in counted:
            counted.add(kind)
            resources = [each.resource for each in steps if (each.verb, each.resource.kind) == ("make", kind)]
            yield f"+ {_count(services, topology, resources)}"
    yield f"{topology.command('plan', '-v')} lists each resource, rule and permission"


def _count(services: Aws, topology: Topology, resources: Sequence[Resource]) -> str:
    """Words for new resources of one kind."""
    kind = resources[0].kind
    if kind == "role":
        statements = sum(len(_policy(services, topology, role.name)["Statement"]) for role in resources)
        return f"{plural(len(resources), 'role')} with {plural(statements, 'statement')}"
    if kind == "rules":
        return _count_rules(resources)
    return plural(len(resources), *_COUNTED[kind])


def _count_rules(resources: Sequence[Resource]) -> str:
    """The rules that admit the whole internet are too important to be only counted."""
    count, public = 0, []
    for resource in resources:
        rules = resource.values["rules"]
        count += len(rules)
        public += [f"{transport} {port} of {resource.name}" for transport, port, source in rules if source == ANY]
    return f"{plural(count, 'rule')} (open to everyone: {', '.join(public) or 'none'})"


def batch_line(steps: Sequence[Step]) -> str:
    """One line for the steps of a group's distant actions."""
    first, last = steps[0].resource, steps[-1].resource
    period = f"from {first.values['start']:%Y-%m-%d} to {last.values['start']:%Y-%m-%d}"
    most = plural(max(step.resource.values["min"] or 0 for step in steps), "member")
    return f"{steps[0].sign} {len(steps)} actions of group {first.name.partition('/')[0]} {period}, for up to {most}"


def progress_line(step: Step, found: Mapping[Key, ExistingResource]) -> str:
    """A step on one line. Of a security group's rules, it has only those that change."""
    if (step.verb, step.resource.kind) != ("change", "rules"):
        return str(step)
    return f"{step.sign} rules {step.resource.name}: {', '.join(_describe_rules(step, found[step.resource.key]))}"


def _describe_rules(step: Step, existing: ExistingResource | None) -> list[str]:
    wanted = set() if step.verb == "remove" else {_describe_rule(each) for each in step.resource.values["rules"]}
    have = {_describe_rule(each) for each in existing.values["rules"]} if existing else set()
    return _added_and_removed(have, wanted)


def _describe_rule(rule: tuple[str, int, str]) -> str:
    transport, port, source = rule
    return f"{transport} {port} from {source}"


def _added_and_removed(have: set[str], wanted: set[str]) -> list[str]:
    return [*(f"+ {each}" for each in sorted(wanted - have)), *(f"- {each}" for each in sorted(have - wanted))]


def _describe_changes(have: Mapping[str, str], wanted: Mapping[str, str]) -> list[str]:
    if not have:
        return [f"{name}: {value}" for name, value in wanted.items()]
    changed = [name for name in wanted if wanted[name] != have.get(name)]
    return [f"{name}: {have.get(name, 'unknown')} → {wanted[name]}" for name in changed]


def _declared_properties(data: Mapping[str, Any]) -> dict[str, str]:
    disks = [(each["DeviceName"], each["Ebs"]["VolumeSize"]) for each in data["BlockDeviceMappings"]]
    return _machine_properties(data["ImageId"], data["InstanceType"], disks, data["boot"])


def _describe_template(services: Aws, existing: ExistingResource | None) -> dict[str, str]:
    """The latest version of an existing template."""
    if existing is None:
        return {}
    data = services.ec2.ex_get_launch_template_data(existing.extra)
    disks = [(each["DeviceName"], each["Ebs"]["VolumeSize"]) for each in data.get("BlockDeviceMappings") or []]
    return _machine_properties(
        data.get("ImageId"), data.get("InstanceType"), disks, parse_settings(data.get("UserData") or "")
    )


def _machine_properties(image: Any, size: Any, disks: list[tuple[str, Any]], boot: Mapping[str, Any]) -> dict[str, str]:
    described = {"image": str(image), "size": str(size), "disks": ", ".join(f"{name} {gb} GB" for name, gb in disks)}
    return described | {name: _plain(boot[key]) for key, name in _BOOT.items() if key in boot}


def _plain(value: Any) -> str:
    return " ".join(map(str, value)) if isinstance(value, list) else str(value)


def _policy(services: Aws, topology: Topology, name: str) -> dict[str, Any]:
    return iam_policy.policy(topology, group_named(topology, name), services.account)


def _present_permissions(services: Aws, existing: ExistingResource | None) -> set[str]:
    try:
        return set(list_permissions(services.iam.machine_role_policy(existing.id))) if existing else set()
    except NotFound:  # the role's creation was interrupted
        return set()
