"""The certificate that primetime requests from ACM for a load balancer, and whose name it proves in Route 53.

A tag of the load balancer lists the requested names, so that other topologies need no permission for ACM. The record
that proves a name is never deleted: ACM renews all certificates of that name in the account with it.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from types import MappingProxyType

from primetime.core.errors import PrimetimeError
from primetime.core.waiting import wait_for
from primetime.drivers.aws.acm import ISSUED, PENDING
from primetime.drivers.aws.acm import Certificate as CertificateState
from primetime.drivers.aws.errors import NotFound
from primetime.drivers.aws.parameters import tags
from primetime.drivers.aws.route53 import Record, host_name
from primetime.drivers.aws.tags import CERTIFIED, NAME, OWNER
from primetime.providers.ec2.kinds.kind import Kind, Lookup, Tagged, Wanted
from primetime.providers.ec2.policies.grant import RECORD_NAMES, Grant, Statement, allow, of_service
from primetime.providers.ec2.resources.cloudformation_values import Json, entry, tag_list
from primetime.providers.ec2.resources.destroy import Remover
from primetime.providers.ec2.resources.existing import Aws, ExistingResource
from primetime.providers.ec2.resources.resource import Resource, Step
from primetime.providers.ec2.resources.step_context import StepContext
from primetime.topology import Topology, app_entrance
from primetime.topology.ec2 import names as ec2_names
from primetime.topology.ec2.cluster import REQUEST

ISSUED_S, POLL_S = 1200.0, 5.0


class Certificate(Kind):
    name = "certificate"
    needs = ("balancer",)
    lane = "last"
    is_changeable = True
    is_made_in_parts = True
    carries_traffic = True
    if_undeclared = "remove"
    retags = MappingProxyType({"acm:DeleteCertificate": ("acm:AddTagsToCertificate", "acm:RemoveTagsFromCertificate")})

    def declared(self, wanted: Wanted) -> Iterator[Resource]:
        for target in wanted.targets:
            if target.certificate and wanted.cloud.acm_certificate == REQUEST:
                yield Resource(self.name, target.certificate, {"status": ISSUED})

    def found(self, lookup: Lookup) -> Iterator[ExistingResource]:
        """ACM gets no call unless a load balancer has the tag."""
        requested = " ".join(balancer.values.get("certified", "") for balancer in lookup.of_kind("balancer")).split()
        if not requested:
            return
        certificates = lookup.aws.certificates
        for arn in certificates.list_arns([ec2_names.certified_names(name)[0] for name in requested]):
            marks = certificates.tags(arn)
            if marks.get(OWNER) == lookup.topology:
                yield ExistingResource(self.name, marks[NAME], arn, {"status": certificates.describe(arn).status})

    def apply(self, context: StepContext, step: Step) -> str | None:
        """Return the ARN of the issued certificate. An interrupted request is continued, and a failed one replaced."""
        group, _, name = step.resource.name.partition("/")
        existing, acm = context.found.get(step.resource.key), context.aws.certificates
        if existing and (step.verb == "remove" or existing.values["status"] != PENDING):
            Remover(context.aws, context.progress).remove(existing)
            existing = None
        _record_name(context, group, name, is_requested=step.verb != "remove")
        if step.verb == "remove":
            return None
        first, *others = ec2_names.certified_names(name)
        arn = existing.id if existing else acm.request_certificate(first, context.tags(step.resource.name), others)
        written = set[str]()

        def decided() -> CertificateState | None:
            try:
                current = acm.describe(arn)
            except NotFound:  # for some seconds after the request
                return None
            for record in current.records.keys() - written:
                [zone] = context.aws.dns.zones_of(host_name(record).partition(".")[2])  # the plan has found one
                context.aws.dns.change(zone, [Record(host_name(record), "CNAME", (current.records[record],))])
                written.add(record)
                context.progress(f"waiting: ACM validates {name}")
            return None if current.status == PENDING else current

        result = wait_for(decided, ISSUED_S, POLL_S)
        if not result or result.status != ISSUED:
            reason = (result.failure or result.status) if result else PENDING
            raise PrimetimeError(
                f"ACM has not issued the certificate of {name} ({reason})",
                hint="check that the zone is delegated and that its CAA records allow amazon.com, then run up again",
            )
        return arn

    def delete(self, services: Aws, thing: ExistingResource) -> None:
        services.certificates.delete_certificate(thing.id)

    def export(self, topology: Topology, resource: Resource) -> dict[str, Json]:
        names = ec2_names.certified_names(resource.name)
        properties = {
            "DomainName": names[0],
            **({"SubjectAlternativeNames": names} if names[1:] else {}),
            "ValidationMethod": "DNS",
            "DomainValidationOptions": [{"DomainName": name, "HostedZoneId": {"Ref": "HostedZone"}} for name in names],
            "Tags": tag_list(topology, resource.name),
        }
        return entry(resource, "CertificateManager::Certificate", properties)

    def statements(self, grant: Grant) -> Iterator[Statement]:
        """No action reads a private key."""
        certificates = [grant.arn("acm", "certificate/*")]
        if grant.cloud.acm_certificate:
            reads = of_service("acm", "DescribeCertificate", "GetCertificate", "ListTagsForCertificate")
            yield allow("ReadCertificates", reads, certificates)
        if grant.cloud.acm_certificate == REQUEST:
            new = {"StringEquals": {f"aws:RequestTag/{OWNER}": grant.topology.name}}
            own = {"StringEquals": {f"aws:ResourceTag/{OWNER}": grant.topology.name}}
            yield allow("FindCertificates", ["acm:ListCertificates"], ["*"])
            yield allow("RequestCertificate", ["acm:RequestCertificate", "acm:AddTagsToCertificate"], ["*"], new)
            yield allow("OwnCertificates", ["acm:DeleteCertificate"], certificates, own)
            proofs = [f"_*.{name}" for name in app_entrance.dns_records(grant.topology)]
            only = {"ForAllValues:StringLike": {RECORD_NAMES: proofs}}
            yield allow("ProveName", ["route53:ChangeResourceRecordSets"], [grant.zones_arn], only)

    def read_tags(self, services: Aws, thing: ExistingResource) -> Iterator[Tagged]:
        invoke = partial(services.certificates.connection.invoke, CertificateArn=thing.id)
        yield Tagged(
            thing.id,
            services.certificates.tags(thing.id),
            lambda new: invoke("AddTagsToCertificate", Tags=tags(new)),
            lambda keys: invoke("RemoveTagsFromCertificate", Tags=[{"Key": key} for key in keys]),
        )


def _record_name(context: StepContext, group: str, name: str, *, is_requested: bool) -> None:
    balancer = context.id_of("balancer", group)
    names = set(context.aws.balancing.ex_tags([balancer]).get(balancer, {}).get(CERTIFIED, "").split())
    names = names | {name} if is_requested else names - {name}
    context.aws.balancing.ex_add_tags(balancer, {CERTIFIED: " ".join(sorted(names))})
