"""Instance metadata (IMDSv2): the instance's id, its region, its target life-cycle state."""

from __future__ import annotations

import os
import urllib.error
import urllib.request
from collections.abc import Mapping

from primetime.core.errors import PrimetimeError

METADATA = "http://169.254.169.254"
_TIMEOUT_S = 2.0  # the service is local
_TOKEN_TTL_S = 60


class NoMetadata(PrimetimeError):
    """The metadata service does not answer, or not as expected."""


class Metadata:
    """The metadata service of this instance, or the one in AWS_EC2_METADATA_SERVICE_ENDPOINT."""

    def __init__(self, environ: Mapping[str, str] = os.environ) -> None:
        self.service = environ.get("AWS_EC2_METADATA_SERVICE_ENDPOINT", METADATA).rstrip("/")
        # never through a proxy: it would return the proxy's metadata
        self._opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def get(self, path: str) -> str | None:
        """The text under `meta-data/`; None if there is no such entry. NoMetadata if the service cannot be queried."""
        header = {"X-aws-ec2-metadata-token-ttl-seconds": str(_TOKEN_TTL_S)}
        token = self._invoke("PUT", "api/token", header)
        if token is None:
            raise NoMetadata(f"{self.service} returns no token", hint="enable IMDSv2 (HttpTokens) for this instance")
        return self._invoke("GET", f"meta-data/{path}", {"X-aws-ec2-metadata-token": token})

    def _invoke(self, method: str, path: str, headers: dict[str, str]) -> str | None:
        request = urllib.request.Request(f"{self.service}/latest/{path}", method=method, headers=headers)
        try:
            with self._opener.open(request, timeout=_TIMEOUT_S) as answer:
                return str(answer.read().decode())
        except urllib.error.HTTPError as error:
            if error.code == 404:
                return None
            raise NoMetadata(
                f"{self.service} answers {error.code} to {path}", hint="see the instance's metadata options"
            ) from error
        except OSError as error:
            raise NoMetadata(f"{self.service} does not answer: {error}: is this an EC2 instance?") from error
