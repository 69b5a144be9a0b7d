"""Driver for Amazon's network load balancer: balancers, target groups, listeners, target health.

libcloud's own driver supports application load balancers only.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from libcloud.common.base import BaseDriver

from primetime.drivers.aws import parameters
from primetime.drivers.aws.connection import AwsDriver
from primetime.drivers.aws.errors import NotFound
from primetime.drivers.aws.parameters import texts_of

PROXY_PROTOCOL = "proxy_protocol_v2.enabled"
PRESERVE_CLIENT_IP = "preserve_client_ip.enabled"
DRAIN_SECONDS = "deregistration_delay.timeout_seconds"
RESETS_UNHEALTHY = "target_health_state.unhealthy.connection_termination.enabled"
UNHEALTHY_SECONDS = "target_health_state.unhealthy.draining_interval_seconds"


@dataclass(frozen=True)
class NetworkBalancer:
    """A load balancer. `id` is its ARN, `address` its host name."""

    id: str
    name: str
    address: str
    state: str  # provisioning, active, failed
    network: str
    hosted_zone: str = ""  # Route 53's zone of `address`, which an alias record must name
    subnets: tuple[str, ...] = ()  # sorted


@dataclass(frozen=True)
class TargetGroup:
    """The targets of a listener. `id` is its ARN, `balancers` the ARNs of the load balancers that use it."""

    id: str
    name: str
    port: int  # 0 for a Lambda function
    health_port: str
    health_path: str
    balancers: tuple[str, ...]
    extra: Mapping[str, Any] = field(default_factory=dict, compare=False, repr=False)  # AWS's whole answer


@dataclass(frozen=True)
class Listener:
    """A port of a load balancer, and the target group behind it."""

    id: str
    port: int
    protocol: str
    target_group: str
    certificate: str = ""  # with TLS: its ARN
    policy: str = ""  # with TLS: the versions and ciphers


@dataclass(frozen=True)
class Reservation:
    """The capacity units that were requested for a load balancer. AWS provides them zone by zone."""

    units: int
    states: Mapping[str, str]  # zone → provisioned, pending, rebalancing or failed


class BalancingDriver(AwsDriver, BaseDriver):  # type: ignore[misc]
    """Network load balancers of a region. Without a key, credentials come from the environment, a profile or a role."""

    name = "Amazon Network Load Balancing"
    website = "https://aws.amazon.com/elasticloadbalancing/"
    service = "elasticloadbalancing"

    def list_balancers(self) -> list[NetworkBalancer]:
        """Network load balancers only."""
        answer = self._invoke("DescribeLoadBalancers")
        return [_balancer(each) for each in answer.get("LoadBalancers") or [] if each["Type"] == "network"]

    def create_balancer(
        self, name: str, subnets: Sequence[str], internal: bool = False, tags: Mapping[str, str] | None = None
    ) -> NetworkBalancer:
        """Create a load balancer, or return an existing one with the same values. AlreadyExists if they differ."""
        made = self._invoke(
            "CreateLoadBalancer",
            Name=name,
            Type="network",
            Scheme="internal" if internal else "internet-facing",
            Subnets=texts_of(subnets),
            Tags=parameters.tags(tags or {}),
        )
        return _balancer(made["LoadBalancers"][0])

    def destroy_balancer(self, balancer: str | NetworkBalancer) -> bool:
        """Delete a load balancer and its listeners. AWS accepts a missing one."""
        self._invoke("DeleteLoadBalancer", LoadBalancerArn=balancer)
        return True

    def ex_spread_over_zones(self, balancer: str | NetworkBalancer, spread: bool) -> None:
        """Set whether each zone's address distributes connections to the targets of all zones."""
        attribute = {"Key": "load_balancing.cross_zone.enabled", "Value": "true" if spread else "false"}
        self._invoke("ModifyLoadBalancerAttributes", LoadBalancerArn=balancer, Attributes=[attribute])

    def ex_is_spread_over_zones(self, balancer: str | NetworkBalancer) -> bool:
        """Whether each zone's address distributes connections to the targets of all zones."""
        answer = self._invoke("DescribeLoadBalancerAttributes", LoadBalancerArn=balancer)
        attributes = {each["Key"]: each["Value"] for each in answer.get("Attributes") or []}
        return attributes.get("load_balancing.cross_zone.enabled") == "true"

    def ex_list_target_groups(self) -> list[TargetGroup]:
        answer = self._invoke("DescribeTargetGroups")
        return [_target_group(each) for each in answer.get("TargetGroups") or []]

    def ex_create_target_group(
        self,
        name: str,
        network: str,
        port: int,
        health_path: str,
        tags: Mapping[str, str] | None = None,
        ex_health_port: int | None = None,
    ) -> TargetGroup:
        """TCP to instances on `port`. Health checks by HTTP every 10 s, on the same port or on `ex_health_port`."""
        made = self._invoke(
            "CreateTargetGroup",
            Name=name,
            VpcId=network,
            Protocol="TCP",
            Port=port,
            TargetType="instance",
            **health_check(health_path, ex_health_port),
            Tags=parameters.tags(tags or {}),
        )
        return _target_group(made["TargetGroups"][0])

    def ex_delete_target_group(self, target_group: str | TargetGroup) -> None:
        """Delete a target group. InUse while a listener uses it. AWS accepts a missing one."""
        self._invoke("DeleteTargetGroup", TargetGroupArn=target_group)

    def ex_set_drain_seconds(self, target_group: str | TargetGroup, seconds: int) -> None:
        """Set how long open connections to a deregistered target may last."""
        attribute = {"Key": DRAIN_SECONDS, "Value": str(seconds)}
        self._invoke("ModifyTargetGroupAttributes", TargetGroupArn=target_group, Attributes=[attribute])

    def ex_preserve_client_ip(self, target_group: str | TargetGroup, preserve: bool) -> None:
        """Set whether targets see the client's address or the load balancer's. Open connections are not affected."""
        attribute = {"Key": PRESERVE_CLIENT_IP, "Value": "true" if preserve else "false"}
        self._invoke("ModifyTargetGroupAttributes", TargetGroupArn=target_group, Attributes=[attribute])

    def ex_send_proxy_header(self, target_group: str | TargetGroup) -> None:
        """Begin each connection to a target, also a health check, with version 2 of the PROXY protocol."""
        attribute = {"Key": PROXY_PROTOCOL, "Value": "true"}
        self._invoke("ModifyTargetGroupAttributes", TargetGroupArn=target_group, Attributes=[attribute])

    def ex_preserves_client_ip(self, target_group: str | TargetGroup) -> bool:
        """Whether targets see the client's address, which is the default for instances."""
        return self.ex_target_group_attributes(target_group).get(PRESERVE_CLIENT_IP) != "false"

    def ex_target_group_attributes(self, target_group: str | TargetGroup) -> dict[str, str]:
        """A target group's attributes, by AWS's names."""
        answer = self._invoke("DescribeTargetGroupAttributes", TargetGroupArn=target_group)
        return {row["Key"]: row["Value"] for row in answer.get("Attributes") or []}

    def ex_list_listeners(self, balancer: str | NetworkBalancer) -> list[Listener]:
        answer = self._invoke("DescribeListeners", LoadBalancerArn=balancer)
        return [_listener(each) for each in answer.get("Listeners") or []]

    def ex_create_listener(
        self,
        balancer: str | NetworkBalancer,
        port: int,
        target_group: str | TargetGroup,
        tags: Mapping[str, str] | None = None,
        certificate: str = "",
        policy: str = "",
    ) -> Listener:
        """Listen for TCP on a port, or for TLS with a `certificate`. AlreadyExists if that port has a listener."""
        made = self._invoke(
            "CreateListener",
            LoadBalancerArn=balancer,
            **listener_protocol(certificate, policy),
            Port=port,
            DefaultActions=[{"Type": "forward", "TargetGroupArn": target_group}],
            Tags=parameters.tags(tags or {}),
        )
        return _listener(made["Listeners"][0])

    def ex_change_tls(self, listener: str | Listener, certificate: str, policy: str) -> None:
        """Give a listener another certificate or policy. Open connections stay."""
        self._invoke("ModifyListener", ListenerArn=listener, **listener_protocol(certificate, policy))

    def ex_delete_listener(self, listener: str | Listener) -> None:
        self._invoke("DeleteListener", ListenerArn=listener)

    def ex_reserved_units(self, balancer: str) -> int:
        """The capacity units that are reserved at the balancer with this ARN."""
        return self.ex_reservation(balancer).units

    def ex_reservation(self, balancer: str) -> Reservation:
        """The reservation of the balancer with this ARN, which has no units if none was requested."""
        answer = self._invoke("DescribeCapacityReservation", LoadBalancerArn=balancer)
        requested = answer.get("MinimumLoadBalancerCapacity") or {}
        states = {}
        for part in answer.get("CapacityReservationState") or []:
            zone = part.get("AvailabilityZone")
            state = (part.get("State") or {}).get("Code")
            if zone and state:  # AWS's interface requires neither
                states[zone] = state
        return Reservation(int(requested.get("CapacityUnits") or 0), states)

    def ex_target_health(self, target_group: str | TargetGroup) -> dict[str, str]:
        """Instance → healthy, unhealthy, initial, draining, unused."""
        answer = self._invoke("DescribeTargetHealth", TargetGroupArn=target_group)
        return {
            each["Target"]["Id"]: each["TargetHealth"]["State"] for each in answer.get("TargetHealthDescriptions") or []
        }

    def ex_deregister(self, target_group: str | TargetGroup, targets: Sequence[str]) -> None:
        """Deregister instances: they get no new connections; open ones may last for the drain time."""
        self._invoke(
            "DeregisterTargets", TargetGroupArn=target_group, Targets=[{"Id": target} for target in texts_of(targets)]
        )

    def ex_add_tags(self, resource: str, tags: Mapping[str, str]) -> None:
        """Set tags of a load balancer or a target group. Its other tags stay."""
        self._invoke("AddTags", ResourceArns=[resource], Tags=parameters.tags(tags))

    def ex_tags(self, resources: Sequence[str]) -> dict[str, dict[str, str]]:
        """ARN → tags of the existing resources. AWS accepts 20 at a time, and refuses all if one is missing."""
        tags_by_arn: dict[str, dict[str, str]] = {}
        for first in range(0, len(resources), 20):
            tags_by_arn |= self._tags(texts_of(resources)[first : first + 20])
        return tags_by_arn

    def _tags(self, resources: Sequence[str]) -> dict[str, dict[str, str]]:
        try:
            answer = self._invoke("DescribeTags", ResourceArns=resources)
        except NotFound:
            half = len(resources) // 2
            return self._tags(resources[:half]) | self._tags(resources[half:]) if half else {}
        return {each["ResourceArn"]: parameters.untagged(each.get("Tags")) for each in answer["TagDescriptions"]}

    def _invoke(self, action: str, **values: Any) -> Any:
        return self.connection.invoke(action, **values)


def health_check(path: str, port: int | None) -> dict[str, Any]:
    """The parameters of a target group's health check. Without a `port`, it goes to that of the traffic."""
    return {
        "HealthCheckProtocol": "HTTP",
        "HealthCheckPort": str(port or "traffic-port"),
        "HealthCheckPath": path,
        "HealthCheckIntervalSeconds": 10,
        "HealthyThresholdCount": 2,
        "UnhealthyThresholdCount": 2,
    }


def listener_protocol(certificate: object, policy: str) -> dict[str, Any]:
    """The parameters of a listener for TLS, or without a certificate for TCP."""
    if not certificate:
        return {"Protocol": "TCP"}
    return {"Protocol": "TLS", "Certificates": [{"CertificateArn": certificate}], "SslPolicy": policy}


def _balancer(plain: Mapping[str, Any]) -> NetworkBalancer:
    return NetworkBalancer(
        id=plain["LoadBalancerArn"],
        name=plain["LoadBalancerName"],
        address=plain.get("DNSName") or "",
        state=(plain.get("State") or {}).get("Code") or "",
        network=plain.get("VpcId") or "",
        hosted_zone=plain.get("CanonicalHostedZoneId") or "",
        subnets=tuple(sorted(each.get("SubnetId") or "" for each in plain.get("AvailabilityZones") or [])),
    )


def _target_group(plain: Mapping[str, Any]) -> TargetGroup:
    return TargetGroup(
        id=plain["TargetGroupArn"],
        name=plain["TargetGroupName"],
        port=int(plain.get("Port") or 0),
        health_port=plain.get("HealthCheckPort") or "",
        health_path=plain.get("HealthCheckPath") or "",
        balancers=tuple(plain.get("LoadBalancerArns") or ()),
        extra=plain,
    )


def _listener(plain: Mapping[str, Any]) -> Listener:
    action = (plain.get("DefaultActions") or [{}])[0]
    return Listener(
        plain["ListenerArn"],
        int(plain["Port"]),
        plain["Protocol"],
        action.get("TargetGroupArn") or "",
        (plain.get("Certificates") or [{}])[0].get("CertificateArn") or "",
        plain.get("SslPolicy") or "",
    )
