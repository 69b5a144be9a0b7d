"""Sends botocore's requests as our other clients send theirs: with the site's authorities, and a host's proxy.

botocore's own session trusts a single file, and keeps the proxy's password with which it was created.
"""

from __future__ import annotations

import os
from typing import Any, cast

import requests
from libcloud.http import LibcloudConnection

from primetime.core import tls
from primetime.core.errors import UsageError

BROKEN = (requests.ConnectionError, requests.Timeout, requests.exceptions.ChunkedEncodingError)


class TrustingConnection(LibcloudConnection):
    """Adds the site's certificate authorities to libcloud's."""

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        from primetime.drivers.aws.profiles import profile_setting  # imported late: slow

        cast(Any, super()).__init__(*args, **kwargs)
        untyped: Any = self
        of_aws = os.environ.get("AWS_CA_BUNDLE") or profile_setting("ca_bundle")
        tls.trust(untyped.session, untyped.ca_cert or "", of_aws)


def exchange(http: Any, request: Any, stream: bool = False) -> requests.Response:
    """Send a signed request over a connection of libcloud. If that breaks, botocore's error has ours as its cause."""
    from botocore.exceptions import HTTPClientError

    headers = {name: value.decode() if isinstance(value, bytes) else value for name, value in request.headers.items()}
    try:
        http.request(request.method, request.url, request.body, headers, stream=stream)
    except BROKEN as error:
        raise HTTPClientError(error=error) from error
    except requests.exceptions.InvalidHeader:  # its text quotes the secret
        raise UsageError(
            "the AWS access key or session token has a line break or begins with a space",
            hint="write each on one line, in a file with Unix line ends",
        ) from None
    response: requests.Response = http.getresponse()
    response.encoding = "utf-8"  # requests reads text/xml without a charset as Latin-1
    return response


def for_botocore(response: requests.Response, body: bytes) -> Any:
    """The status and headers of a response with this body, as botocore's parsers take them."""
    from botocore.awsrequest import AWSResponse

    return AWSResponse(response.url, response.status_code, response.headers, _Body(body))


class _Body(bytes):
    def stream(self) -> list[bytes]:
        return [self]
