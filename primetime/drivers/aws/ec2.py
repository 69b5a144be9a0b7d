"""libcloud's EC2 driver above botocore: every region, signature version 4, paging, retries, typed errors.

Usable by any program: all methods of EC2NodeDriver work. It adds launch templates; `connection.invoke` calls any other
action as boto3's reference describes it.
"""

from __future__ import annotations

import base64
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from types import MappingProxyType
from typing import Any, cast
from urllib.parse import urlencode

from libcloud.common.base import XmlResponse
from libcloud.common.types import MalformedResponseError
from libcloud.compute.base import NodeSize
from libcloud.compute.constants.ec2_region_details_partial import REGION_DETAILS
from libcloud.compute.drivers.ec2 import API_VERSION, NAMESPACE, EC2NodeDriver, IdempotentParamError
from libcloud.compute.types import KeyPairDoesNotExistError

from primetime.drivers.aws import parameters
from primetime.drivers.aws.connection import AwsConnection, AwsDriver
from primetime.drivers.aws.errors import AwsError, NotAws, NotFound, Refusal, TokenSpent
from primetime.drivers.errors import DriverUsageError

USER_DATA_BYTES = 16_384  # EC2's limit, before base64
_FORM = "application/x-www-form-urlencoded; charset=utf-8"


class KeyPairNotFound(NotFound, KeyPairDoesNotExistError):
    """The region has no key pair of this `name`."""

    def __init__(self, refusal: Refusal) -> None:
        super().__init__(refusal)
        quoted = re.search(r"'(.+)'", refusal.message)
        self.name = quoted[1] if quoted else None


class TokenMismatch(TokenSpent, IdempotentParamError):
    """This client token was used with other parameters."""


class Ec2Connection(AwsConnection):
    """Also serves libcloud's own methods, which write EC2's parameters and read its XML."""

    carrier = "DescribeRegions"

    def request(self, action: str, params: Mapping[str, Any], **_: Any) -> Any:
        """One action. Later pages are appended to the lists of the first one."""
        answer = self._page(params)
        token = answer.object.findtext("{*}nextToken")
        while token and params["Action"].startswith("Describe"):
            page = self._page({**params, "NextToken": token}).object
            for items in answer.object:
                items.extend(page.findall(f"{items.tag}/*"))
            token = page.findtext("{*}nextToken")
        return answer

    def _page(self, params: Mapping[str, Any]) -> Any:
        name, body = params["Action"], urlencode({**params, "Version": API_VERSION})
        response = self.relay(name, "POST", "/", {"Content-Type": _FORM}, body, has_token="ClientToken" in params)
        try:
            answer = cast(Any, XmlResponse)(response, self)
        except MalformedResponseError as error:
            refusal = Refusal("no answer of AWS", response.text[:200], f"ec2:{name}", response.status_code)
            raise NotAws(refusal) from error
        for element in answer.object.iter():  # libcloud expects one namespace, but endpoints use several
            element.tag = f"{{{NAMESPACE}}}{element.tag.rpartition('}')[2]}"
        return answer

    def error_for(self, refusal: Refusal, response: Any) -> AwsError:
        """Also the types that only libcloud's EC2 driver has."""
        if refusal.code == "InvalidKeyPair.NotFound":
            return KeyPairNotFound(refusal)
        if refusal.code == "IdempotentParameterMismatch":
            return TokenMismatch(refusal)
        return super().error_for(refusal, response)


@dataclass(frozen=True)
class LaunchTemplate:
    """A template for a group's instances. Each change creates a new version."""

    id: str
    name: str
    latest: int
    tags: Mapping[str, str] = field(default_factory=dict)


class Ec2Driver(AwsDriver, EC2NodeDriver):  # type: ignore[misc]
    """Amazon EC2 in one region. Without a key, credentials come from the environment, a profile or a role."""

    connectionCls: Any = Ec2Connection
    service = "ec2"
    template_tags: Mapping[str, str] = MappingProxyType({})  # for every launch template that it creates

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        details = REGION_DETAILS.get(self.region_name, {})
        self.api_name, self.country = details.get("api_name", "ec2"), details.get("country", "")
        self.token, self.signature_version = self._arguments["token"], "4"

    def _ex_connection_class_kwargs(self) -> dict[str, Any]:
        return {}

    def list_sizes(self, location: object = None) -> list[NodeSize]:
        """The instance types of libcloud's table. For a region that it lacks, those that EC2 lists, without prices."""
        if self.region_name in REGION_DETAILS and (sizes := cast(Any, super()).list_sizes(location)):
            return list(sizes)
        listed = self.connection.invoke("DescribeInstanceTypes").get("InstanceTypes") or []
        return [self._size(instance_type) for instance_type in listed]

    def _size(self, plain: Mapping[str, Any]) -> NodeSize:
        name, ram_mb = plain["InstanceType"], int(plain["MemoryInfo"]["SizeInMiB"])
        disk_gb = int((plain.get("InstanceStorageInfo") or {}).get("TotalSizeInGB") or 0)
        extra = {"vcpu": str(plain["VCpuInfo"]["DefaultVCpus"])}
        return NodeSize(name, name, ram_mb, disk_gb, bandwidth=None, price=cast(Any, None), driver=self, extra=extra)

    def ex_create_launch_template(
        self, name: str, data: Mapping[str, Any], tags: Mapping[str, str] | None = None, client_token: str | None = None
    ) -> LaunchTemplate:
        """Create a template from RequestLaunchTemplateData, with UserData in plain text. AlreadyExists if it exists."""
        made = self.connection.invoke(
            "CreateLaunchTemplate",
            LaunchTemplateName=name,
            LaunchTemplateData=template_data(data),
            ClientToken=client_token,
            **parameters.tagged("launch-template", {**self.template_tags, **(tags or {})}),
        )
        return _template(made["LaunchTemplate"])

    def ex_create_launch_template_version(
        self, template: LaunchTemplate, data: Mapping[str, Any], client_token: str | None = None
    ) -> int:
        """Add a version with the complete data; returns its number. Groups that follow `$Latest` use it immediately."""
        made = self.connection.invoke(
            "CreateLaunchTemplateVersion",
            LaunchTemplateId=template.id,
            LaunchTemplateData=template_data(data),
            ClientToken=client_token,
        )
        return int(made["LaunchTemplateVersion"]["VersionNumber"])

    def ex_copy_launch_template_version(
        self, template: LaunchTemplate, version: str, image: str, user_data: str | None = None
    ) -> int:
        """Copy an earlier version to a new one; returns its number.

        `image` is that of the earlier version. `user_data`, in base64, replaces its user-data.
        """
        made = self.connection.invoke(
            "CreateLaunchTemplateVersion",
            LaunchTemplateId=template.id,
            SourceVersion=version,
            LaunchTemplateData={"ImageId": image, "UserData": user_data},  # AWS requires a value, and copies the rest
            ClientToken=f"{template.id}-{template.latest}-{version}",
        )
        return int(made["LaunchTemplateVersion"]["VersionNumber"])

    def ex_list_launch_templates(self, filters: Mapping[str, str] | None = None) -> list[LaunchTemplate]:
        """Launch templates that match EC2's filters (`tag:Name`)."""
        answer = self.connection.invoke("DescribeLaunchTemplates", Filters=ec2_filters(filters))
        return [_template(each) for each in answer.get("LaunchTemplates") or []]

    def ex_get_launch_template_data(self, template: LaunchTemplate, version: str = "$Latest") -> dict[str, Any]:
        """The data of a version as botocore parses it."""
        answer = self.connection.invoke(
            "DescribeLaunchTemplateVersions", LaunchTemplateId=template.id, Versions=[version]
        )
        data: dict[str, Any] = answer["LaunchTemplateVersions"][0]["LaunchTemplateData"] or {}
        return data

    def ex_delete_launch_template(self, template: LaunchTemplate) -> bool:
        """Delete a template by its id, so that a newer one of the same name remains."""
        self.connection.invoke("DeleteLaunchTemplate", LaunchTemplateId=template.id)
        return True


def ec2_filters(filters: Mapping[str, str | list[str]] | Mapping[str, str] | None) -> list[dict[str, Any]]:
    """EC2's filters from a mapping. A list of values matches any of them."""
    return [
        {"Name": name, "Values": [value] if isinstance(value, str) else value}
        for name, value in (filters or {}).items()
    ]


def template_data(data: Mapping[str, Any]) -> dict[str, Any]:
    """Launch template data with encoded user-data. UsageError if the user-data is too long."""
    text = str(data.get("UserData") or "").encode()
    if len(text) > USER_DATA_BYTES:
        raise DriverUsageError(f"user-data has {len(text)} bytes, but EC2 allows {USER_DATA_BYTES}", hint="shorten it")
    return {**data, "UserData": base64.b64encode(text).decode() if text else None}


def _template(plain: Mapping[str, Any]) -> LaunchTemplate:
    return LaunchTemplate(
        id=plain["LaunchTemplateId"],
        name=plain["LaunchTemplateName"],
        latest=int(plain["LatestVersionNumber"]),
        tags=parameters.untagged(plain.get("Tags")),
    )
