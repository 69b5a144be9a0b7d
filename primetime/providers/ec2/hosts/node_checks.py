"""Whether fixed nodes have passed their checks. They have no launch hook, so their logs in the bucket show it.

A log describes only the first boot. An older node may have been converged since, so its log gives only a warning.
"""

from __future__ import annotations

from datetime import UTC, datetime

from primetime.core.errors import PrimetimeError
from primetime.providers.ec2.resources.existing import Aws, ExistingResource
from primetime.providers.ec2.scaling import launch_failures
from primetime.topology import Topology
from primetime.topology.ec2 import names as ec2_names

PASSED, FAILED = "launch: CONTINUE", "launch: ABANDON"  # the last line of a finished log, from bootstrap


def has_host_key(services: Aws, topology: Topology, node: ExistingResource) -> bool:
    """Whether a node has uploaded its host key, which is the first thing that its user-data does."""
    return bool(services.read(topology.name, ec2_names.host_key(node.name.rpartition("-")[0], node.id)))


class NodeChecks:
    """Follows running nodes during one wait. A node is new if it was created at most `new_s` seconds before."""

    def __init__(self, services: Aws, topology: Topology, new_s: float) -> None:
        self._services, self._topology, self._new_s = services, topology, new_s
        self._passed = set[str]()
        self._is_new: dict[str, bool] = {}
        self.warnings: dict[str, str] = {}  # node → why it is not known to have passed

    def problem(self, node: ExistingResource) -> str:
        """The reason to wait for this node; empty if there is none. PrimetimeError if a new node has given up."""
        if node.id in self._passed:
            return ""
        self.warnings.pop(node.name, None)
        log, topology = self._read_log(node), self._topology
        if PASSED in log:
            self._passed.add(node.id)
            return ""
        # bootstrap uploads the host key first, and the log only after an attempt
        if not log and not has_host_key(self._services, topology, node):
            return ""  # health.wait_for_silent_nodes waits for it
        if not self._was_just_created(node.id):
            verify = topology.command("verify")
            self.warnings[node.name] = f"node {node.name} has not reported that it passed its checks: run {verify}"
            return ""
        reason = f" ({why})" if (why := launch_failures.find_reason(log)) else ""
        if FAILED in log:
            show, converge = topology.command("status", "--log", node.id), topology.command("converge")
            hint = f"{show} shows its log; fix the cause, then run {converge}"
            raise PrimetimeError(f"node {node.name} failed its checks{reason}", hint=hint)
        return f"node {node.name} has not passed its checks yet{reason}"

    def may_have_served(self, node: ExistingResource) -> bool:
        """Whether it has passed its checks, or is old enough to have been converged since."""
        return PASSED in self._read_log(node) or not self._was_just_created(node.id)

    def _read_log(self, node: ExistingResource) -> str:
        key = ec2_names.log(node.name.rpartition("-")[0], node.id)
        return (self._services.read(self._topology.name, key) or b"").decode(errors="replace")

    def _was_just_created(self, instance: str) -> bool:
        """Decided at the first look. A start resets the launch time, but not the time at which disks were attached."""
        if instance not in self._is_new:
            answer = self._services.ec2.connection.invoke("DescribeInstances", InstanceIds=[instance])
            plain = answer["Reservations"][0]["Instances"][0]
            attached = [each["Ebs"]["AttachTime"] for each in plain.get("BlockDeviceMappings") or [] if each.get("Ebs")]
            created = min([plain["LaunchTime"], *attached])
            self._is_new[instance] = (datetime.now(UTC) - created).total_seconds() <= self._new_s
        return self._is_new[instance]
