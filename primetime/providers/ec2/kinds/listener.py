"""A listener for each port on which a load balancer leads to a target group."""

from __future__ import annotations

from collections.abc import Iterator

from primetime.drivers.aws.load_balancer import listener_protocol
from primetime.inventory import phones
from primetime.providers.ec2.kinds.balancer import Balancer
from primetime.providers.ec2.kinds.kind import Kind, Lookup, Tagged, Wanted
from primetime.providers.ec2.policies.grant import ELB, Grant, Statement, allow, of_service
from primetime.providers.ec2.resources.cloudformation_values import Json, declared_tags, entry, ref
from primetime.providers.ec2.resources.destroy import Remover
from primetime.providers.ec2.resources.existing import Aws, ExistingResource
from primetime.providers.ec2.resources.resource import Properties, Resource, Step
from primetime.providers.ec2.resources.step_context import StepContext
from primetime.providers.ec2.resources.traffic import Target
from primetime.topology import Topology
from primetime.topology.ec2 import names as ec2_names
from primetime.topology.ec2.cluster import STANDARD_PORTS

# by `collector_tls_1_2`; like the collectors, only ECDHE with AEAD ciphers
TLS_POLICIES = {True: "ELBSecurityPolicy-TLS13-1-2-Res-2021-06", False: "ELBSecurityPolicy-TLS13-1-3-2021-06"}


class Listener(Kind):
    name = "listener"
    needs = ("target-group", "balancer")
    lane = "balancing"
    is_changeable = True
    carries_traffic = True
    reads = (f"{ELB}:DescribeListeners",)
    changes = of_service(ELB, "CreateListener", "DeleteListener")

    def declared(self, wanted: Wanted) -> Iterator[Resource]:
        for group in wanted.topology.scaling_groups:
            targets = [target for target in wanted.targets if target.group == group.name]
            for target in targets:
                yield from (self._declare(target, port) for port in target.plain_ports)
            for target in (each for each in targets if each.certificate):
                policy = TLS_POLICIES[phones.settings(wanted.topology).tls_1_2]
                yield self._declare(target, STANDARD_PORTS["https"], certificate=target.certificate, policy=policy)

    def _declare(self, target: Target, port: int, **tls: str) -> Resource:
        name = ec2_names.listener(target.name, target.port, port)
        return Resource(self.name, name, {"port": port, **tls}, {"target": target.name})

    def properties(self, topology: Topology, resource: Resource) -> Properties:
        return {"Protocol": "TLS" if "certificate" in resource.values else "TCP"}

    def found(self, lookup: Lookup) -> Iterator[ExistingResource]:
        targets = {target.id: (target.name, target.values["port"]) for target in lookup.of_kind("target-group")}
        for balancer in lookup.of_kind("balancer"):
            for each in lookup.aws.balancing.ex_list_listeners(balancer.id):
                target, port = targets.get(each.target_group, (f"{balancer.name}/other", 0))
                tls = {"certificate": each.certificate, "policy": each.policy} if each.protocol == "TLS" else {}
                name = ec2_names.listener(target, port, each.port)
                values = {"port": each.port, **tls}
                properties = {"Protocol": each.protocol}
                yield ExistingResource(self.name, name, each.id, values, extra=target, properties=properties)

    def describe_harm(self, step: Step, existing: ExistingResource) -> str:
        return f"change listener {existing.name}"

    def apply(self, context: StepContext, step: Step) -> str:
        target = step.resource.details["target"]
        values = step.resource.values
        certificate = values.get("certificate", "")
        policy = values.get("policy", "")
        if certificate and not certificate.startswith("arn:"):
            certificate = context.id_of("certificate", certificate)
        if step.verb == "change":
            existing = context.found[step.resource.key]
            if certificate:
                context.aws.balancing.ex_change_tls(existing.id, certificate, policy)
                return existing.id
            Remover(context.aws, context.progress).remove(existing)  # only topologies with ACM may modify a listener
        return context.aws.balancing.ex_create_listener(
            context.id_of("balancer", target.partition("/")[0]),
            step.resource.values["port"],
            context.id_of("target-group", target),
            context.tags(step.resource.name),
            certificate,
            policy,
        ).id

    def delete(self, services: Aws, thing: ExistingResource) -> None:
        services.balancing.ex_delete_listener(thing.id)

    def export(self, topology: Topology, resource: Resource) -> dict[str, Json]:
        target, certificate = resource.details["target"], resource.values.get("certificate")
        if certificate and not certificate.startswith("arn:"):
            certificate = ref("certificate", certificate)
        properties = {
            "LoadBalancerArn": ref("balancer", target.partition("/")[0]),
            **listener_protocol(certificate, resource.values.get("policy", "")),
            "Port": resource.values["port"],
            "DefaultActions": [{"Type": "forward", "TargetGroupArn": ref("target-group", target)}],
            **declared_tags(topology, resource.name),
        }
        return entry(resource, "ElasticLoadBalancingV2::Listener", properties)

    def statements(self, grant: Grant) -> Iterator[Statement]:
        if grant.cloud.acm_certificate:
            listeners = [arn for arn in grant.balancing_arns if ":listener/" in arn]
            yield allow("ChangeTls", [f"{ELB}:ModifyListener"], listeners)

    def read_tags(self, services: Aws, thing: ExistingResource) -> Iterator[Tagged]:
        return Balancer().read_tags(services, thing)
