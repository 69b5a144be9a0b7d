"""Endpoints and partitions of AWS, from the environment and botocore's table, which is read only when needed."""

from __future__ import annotations

import os
import re
from collections.abc import Mapping
from dataclasses import dataclass
from functools import cache
from typing import Any
from urllib.parse import urlsplit

from primetime.core.errors import UsageError

REGION = re.compile(r"[a-z]{2,5}(-[a-z]+){1,2}-[0-9]+")
# prefix of a service's endpoints → its name in botocore, and in AWS_ENDPOINT_URL_<SERVICE>, where these differ from it
_NAMES = {
    "api.pricing": ("pricing", "PRICING"),
    "autoscaling": ("autoscaling", "AUTO_SCALING"),
    "elasticloadbalancing": ("elbv2", "ELASTIC_LOAD_BALANCING_V2"),
    "monitoring": ("cloudwatch", "CLOUDWATCH"),
    "route53": ("route53", "ROUTE_53"),
    "servicequotas": ("service-quotas", "SERVICE_QUOTAS"),
}


@dataclass(frozen=True)
class Endpoint:
    """Host, port, and whether it uses TLS."""

    host: str
    port: int
    secure: bool

    @property
    def url(self) -> str:
        standard = self.port == (443 if self.secure else 80)
        return f"{'https' if self.secure else 'http'}://{self.host}" + ("" if standard else f":{self.port}")


def endpoint(service: str, region: str, environ: Mapping[str, str] = os.environ) -> Endpoint:
    """The endpoint of a service (by its prefix): AWS_ENDPOINT_URL_<SERVICE>, AWS_ENDPOINT_URL, or the default."""
    if url := configured_url(service, environ):
        return parse_url(url)
    if not REGION.fullmatch(region):
        raise UsageError(f"{region!r} is not a region", hint="use a name such as eu-central-1")
    return Endpoint(_published(service, region)["hostname"], 443, True)


def signing_region(service: str, region: str) -> str:
    """The region in signatures. IAM and Route 53 have one for a whole partition."""
    return str(_published(service, region).get("credentialScope", {}).get("region", region))


def suffix(region: str) -> str:
    """The domain of a region's partition."""
    return str(_resolver().get_partition_dns_suffix(partition(region)))


def partition(region: str) -> str:
    """The partition in a region's ARNs, after `arn:`."""
    from botocore.exceptions import UnknownRegionError

    try:
        return str(_resolver().get_partition_for_region(region))
    except UnknownRegionError:
        return "aws"


def model_of(service: str) -> str:
    """botocore's name of a service."""
    return _NAMES[service][0] if service in _NAMES else service


@cache
def loader() -> Any:
    """Reads botocore's tables and models, once for all sessions of this process."""
    from botocore.loaders import Loader

    return Loader()


@cache
def _resolver() -> Any:
    from botocore.regions import EndpointResolver

    return EndpointResolver(loader().load_data("endpoints"))


def _published(service: str, region: str) -> dict[str, Any]:
    """A service's entry in the table. A region that is newer than the table gets the pattern of its partition."""
    known = _resolver().construct_endpoint(service, region)
    return dict(known or {"hostname": f"{service}.{region}.{suffix(region)}"})


def configured_url(service: str, environ: Mapping[str, str] = os.environ) -> str:
    """The URL that the environment sets for a service; empty if it sets none."""
    name = _NAMES[service][1] if service in _NAMES else service.upper()
    return environ.get(f"AWS_ENDPOINT_URL_{name}") or environ.get("AWS_ENDPOINT_URL") or ""


def parse_url(url: str) -> Endpoint:
    parts = urlsplit(url)
    try:
        port = parts.port
    except ValueError:
        port = -1
    if parts.scheme not in ("http", "https") or not parts.hostname or port == -1:
        raise UsageError(f"AWS_ENDPOINT_URL is {url!r}", hint="set it to http:// or https://, a host and a port")
    secure = parts.scheme == "https"
    return Endpoint(parts.hostname, port or (443 if secure else 80), secure)


def is_at_aws(url: str) -> bool:
    """Whether an endpoint is one of AWS's own, such as a VPC endpoint."""
    suffixes = map(_resolver().get_partition_dns_suffix, _resolver().get_available_partitions())
    return parse_url(url).host.endswith(tuple(f".{each}" for each in suffixes))


def endpoint_variables(environ: Mapping[str, str] = os.environ) -> dict[str, str]:
    """The endpoint variables of this environment, to pass them to another machine."""
    return {name: value for name, value in sorted(environ.items()) if name.startswith("AWS_ENDPOINT_URL") and value}


def default_region(environ: Mapping[str, str] = os.environ) -> str | None:
    """The region from AWS_REGION or else AWS_DEFAULT_REGION."""
    return environ.get("AWS_REGION") or environ.get("AWS_DEFAULT_REGION") or None
