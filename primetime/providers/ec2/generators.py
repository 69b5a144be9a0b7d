"""Temporary instances from which a rehearsal sends its burst.

They are launched from the collectors' template, without a spool and without roles. Their tag is not the topology's, so
no inventory lists them. Each one terminates itself when the control machine has not touched HEARTBEAT for SILENT_S.
"""

from __future__ import annotations

import base64
import secrets
import tempfile
import zlib
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.core.plurals import plural
from primetime.core.waiting import attempts, wait_while
from primetime.drivers.aws.ec2 import ec2_filters
from primetime.drivers.aws.parameters import tagged
from primetime.drivers.aws.tags import OWNER, SPOOL_DEVICE
from primetime.inventory.model import Inventory
from primetime.providers.ec2.boot.base_images import choose_base_images
from primetime.providers.ec2.hosts import live
from primetime.providers.ec2.hosts.ssh import Machine, write_ssh_files
from primetime.providers.ec2.kinds.template import template, user_data_for
from primetime.providers.ec2.lock import GENERATOR
from primetime.providers.ec2.resources.apply import is_delay
from primetime.providers.ec2.resources.existing import ALIVE, Aws
from primetime.providers.ec2.resources.lookup import find
from primetime.providers.ec2.resources.step_context import StepContext, retry_until_visible
from primetime.topology import Topology, cloud_of
from primetime.topology.ec2 import names as ec2_names
from primetime.topology.ec2.cluster import CloudGroup

HEARTBEAT = "/run/primetime-generator.alive"
READY_S = 600.0  # from the launch until all have uploaded their host keys
SILENT_S = 900  # more than READY_S, since heartbeats begin when all generators are ready
GONE_S = 600.0
_POLL_S = 2.0
_WATCHDOG = (
    "touch {file}; while [ $(( $(date +%s) - $(stat -c %Y {file}) )) -lt {silent_s} ]; do sleep 1; done; "
    "systemctl poweroff"
)
# The watchdog comes first, so that it also ends an instance whose other steps fail.
_USER_DATA = """\
#!/usr/bin/python3
import base64, pathlib, subprocess, types, zlib
pathlib.Path("/run/primetime-generator.sh").write_text({watchdog!r})
subprocess.run(["systemd-run", "--unit=primetime-generator", "sh", "/run/primetime-generator.sh"], check=True)
boot = types.ModuleType("bootstrap")
exec(zlib.decompress(base64.b64decode({bootstrap!r})), vars(boot))
boot.let_in()
key = {host_key!r}.replace("INSTANCE", boot.instance_id())
boot.call("s3", "PUT", boot.bucket(key), boot.HOST_KEY.read_bytes())
"""


@dataclass(frozen=True)
class Generators:
    """Running generators: their names in `ssh_config`, and their instance type."""

    names: tuple[str, ...]
    ssh_config: str
    size: str


@contextmanager
def running(services: Aws, inventory: Inventory, count: int, progress: Progress) -> Iterator[Generators]:
    """Launch generators and wait until they accept logins. They are terminated after the block, also after an error."""
    topology = inventory.topology
    launched = list[str]()
    group = next(each for each in cloud_of(topology).groups if "collector" in each.roles)
    context = StepContext(services, topology, find(services, topology.name), progress)
    if ("template", group.name) not in context.found:
        hint = f"create it with {topology.command('up', '--yes')}"
        raise PrimetimeError(f"group {group.name} has no launch template for generators", hint=hint)
    try:
        progress(f"launching {plural(count, 'generator')} ({group.sizes[0]})")
        request = _build_request(context, group)
        subnets = context.subnets()
        run = secrets.token_hex(8)
        for number in range(count):
            words = ("generator", run, f"number {number}")
            subnet = subnets[number % len(subnets)]
            launched.append(context.run_instance(GENERATOR, run, words, SubnetId=subnet, **request))
        machines = _wait_until_ready(services, topology, group, launched, progress)
        with tempfile.TemporaryDirectory(prefix="primetime-generators-") as folder:
            config = _write_ssh_config(services, inventory, machines, Path(folder))
            yield Generators(tuple(each.name for each in machines), config, group.sizes[0])
    finally:
        terminate(services, topology.name, progress, launched)


def _build_request(context: StepContext, group: CloudGroup) -> dict[str, Any]:
    """The parameters of RunInstances, except the subnet. A baked image would start the collector's services."""
    image = choose_base_images(context.aws, context.topology, context.found)[group.name]
    bootstrap = user_data_for(context, template(context.topology, context.cloud, group, image)["boot"])
    user_data = _USER_DATA.format(
        watchdog=_WATCHDOG.format(file=HEARTBEAT, silent_s=SILENT_S),
        bootstrap=base64.b64encode(zlib.compress(bootstrap.encode())).decode(),
        host_key=ec2_names.host_key(group.name, "INSTANCE"),
    )
    tags = {key: value for key, value in context.tags("generator").items() if key != OWNER}
    return {
        "LaunchTemplate": {"LaunchTemplateId": context.id_of("template", group.name), "Version": "$Latest"},
        "ImageId": image,
        "BlockDeviceMappings": [{"DeviceName": SPOOL_DEVICE, "NoDevice": ""}] if group.spool_gb else None,
        "InstanceInitiatedShutdownBehavior": "terminate",
        "UserData": user_data,
        **tagged("instance", {**tags, GENERATOR: context.topology.name}),
    }


def _wait_until_ready(
    services: Aws, topology: Topology, group: CloudGroup, launched: Sequence[str], progress: Progress
) -> list[Machine]:
    waiting = list(launched)
    for _ in attempts(READY_S, _POLL_S):
        waiting = [name for name in waiting if not services.read(topology.name, ec2_names.host_key(group.name, name))]
        instances = _describe_instances(services, topology.name)
        listed = [name for name in launched if name in instances]
        ended = [name for name in listed if instances[name]["State"]["Name"] not in ALIVE]
        if ended:
            reason = (instances[ended[0]].get("StateReason") or {}).get("Message") or "EC2 gives no reason"
            raise PrimetimeError(f"generator {ended[0]} was terminated: {reason}", hint="run the command again")
        late = waiting or [name for name in launched if name not in instances]
        if not late:
            return [_parse_machine(instances[name], group) for name in launched]
        progress(f"waiting: {len(launched) - len(late)} of {plural(len(launched), 'generator')} started")
    console_log = f"aws ec2 get-console-output --region {topology.region} --instance-id {late[0]}"
    hint = f"see `{console_log}`, or leave out --generators"
    raise PrimetimeError(f"generator {late[0]} has not started within {READY_S:.0f} s", hint=hint)


def _parse_machine(description: Mapping[str, Any], group: CloudGroup) -> Machine:
    instance = description["InstanceId"]
    return Machine(
        instance,
        f"generator-{instance}",
        group.name,
        description["PrivateIpAddress"],
        description.get("PublicIpAddress") or "",
    )


def _write_ssh_config(services: Aws, inventory: Inventory, generators: Sequence[Machine], folder: Path) -> str:
    """Generators are reached like the other hosts. The files are copied, since every command rewrites them."""
    every = [*live.machines(services, inventory.topology), *generators]
    is_inside = all(where.reached_at == where.address for where in inventory.located.values())
    reached = {each.name: each.address if is_inside else each.public or each.address for each in every}
    shared = write_ssh_files(services, inventory.topology, every, reached)
    config = folder / "ssh_config"
    known_hosts = folder / "known_hosts"
    known_hosts.write_text(Path(shared.known_hosts).read_text())
    config.write_text(Path(shared.config).read_text().replace(shared.known_hosts, str(known_hosts)))
    return str(config)


def _describe_instances(services: Aws, topology: str) -> dict[str, Mapping[str, Any]]:
    answer = services.ec2.connection.invoke("DescribeInstances", Filters=ec2_filters({f"tag:{GENERATOR}": topology}))
    return {each["InstanceId"]: each for one in answer.get("Reservations") or [] for each in one["Instances"]}


def existing(services: Aws, topology: str) -> dict[str, str]:
    """Id → instance type of the generators that are not terminated yet."""
    found = _describe_instances(services, topology).items()
    return {key: each["InstanceType"] for key, each in found if each["State"]["Name"] != "terminated"}


def terminate(services: Aws, topology: str, progress: Progress, launched: Sequence[str] = ()) -> list[str]:
    """Terminate all generators of a topology, and return their ids. EC2 may not list those in `launched` yet."""
    every = sorted({*launched, *existing(services, topology)})
    if every:
        progress(f"remove generators {', '.join(every)}")
        call = partial(services.ec2.connection.invoke, "TerminateInstances", InstanceIds=every)
        retry_until_visible(call, progress, "generators", is_delay)
    return every


def remove(services: Aws, topology: str, progress: Progress) -> None:
    """Terminate the generators and wait until they are gone: their interfaces block the security group's deletion."""

    def remaining() -> str:
        names = ", ".join(existing(services, topology))
        return names and f"generators {names} still exist"

    if terminate(services, topology, progress) and (problem := wait_while(remaining, GONE_S, _POLL_S, progress)):
        raise PrimetimeError(f"{problem} after {GONE_S:.0f} s", hint="see the AWS console, then run the command again")
