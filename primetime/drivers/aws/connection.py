"""The base of our AWS drivers, and the connection through which they and libcloud's own methods call botocore.

botocore is imported when the first driver is created, so a command that needs no AWS does not load it.
"""

from __future__ import annotations

import copy
import threading
import time
from collections.abc import Mapping
from email.utils import parsedate_to_datetime
from functools import cached_property, partial
from typing import TYPE_CHECKING, Any, cast

import requests
from libcloud.common.base import BaseDriver, ConnectionUserAndKey

from primetime.core.waiting import stretch
from primetime.drivers.aws import regions
from primetime.drivers.aws.configuration import configured_region
from primetime.drivers.aws.errors import AwsError, Refusal, refused
from primetime.drivers.aws.parameters import given
from primetime.drivers.aws.transport import TrustingConnection

if TYPE_CHECKING:
    from primetime.drivers.aws.client import Client

TIMEOUT_S = 20.0  # for connecting, and for each pause in an answer

_LibcloudConnection: Any = ConnectionUserAndKey  # not typed


class AwsConnection(_LibcloudConnection):  # type: ignore[misc]
    """One thread's calls to a service.

    They raise an AwsError: Throttled or Faulty when the budget is used up, and Faulty or Unanswered at once if a retry
    could create something twice.
    """

    conn_class = TrustingConnection
    budget_s = 60.0  # no retry is planned later than this after a call's first attempt
    carrier = ""  # an action without parameters, in whose place botocore sends the requests of libcloud's methods

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **{**kwargs, "timeout": kwargs.get("timeout") or stretch(TIMEOUT_S)})

    @property
    def service_name(self) -> str:
        """The service's name in permissions."""
        return str(self.driver.service.removeprefix("api."))

    @property
    def http(self) -> Any:
        """libcloud's HTTP session."""
        if self.connection is None:
            self.connect()
        return self.connection

    def invoke(self, action: str, **values: Any) -> Any:
        """Call an action as boto3's reference describes it, and join all pages. None and empty lists are left out."""
        return self._perform(action, given(values), all_pages=True)

    def first_page(self, action: str, **values: Any) -> Any:
        """The same, but only one page of a list."""
        return self._perform(action, given(values))

    def relay(self, action: str, method: str, path: str, headers: Mapping[str, str], body: Any, **options: bool) -> Any:
        """Have botocore sign and retry a request that libcloud has written. Returns the response of `requests`."""
        url = regions.Endpoint(self.host, self.port, bool(self.secure)).url + path
        request = {"method": method, "url": url, "headers": dict(headers), "body": body}
        return self._perform(action, {}, relayed=request, **options)

    def _perform(self, action: str, values: Mapping[str, Any], all_pages: bool = False, **options: Any) -> Any:
        from primetime.drivers.aws.client import Call

        call = Call(self, action, **options)
        if not call.relayed:
            call.has_token = "ClientToken" in values
            return self.driver.client.invoke(call, action, values, all_pages)
        self.driver.client.invoke(call, self.carrier, {})
        return call.response

    def error_for(self, refusal: Refusal, response: requests.Response) -> AwsError:
        """The typed error of a refusal. A service can add its own."""
        try:
            skew_s = time.time() - parsedate_to_datetime(response.headers["date"]).timestamp()
        except (KeyError, ValueError, TypeError):
            return refused(refusal)
        return refused(refusal, skew_s)


class AwsDriver:
    """Base of our AWS drivers: region, credentials, endpoint, and a connection for each thread.

    `calls` lists the actions that were sent, including retries.
    """

    service = ""  # the prefix of its endpoints
    connectionCls: Any = AwsConnection

    def __init__(
        self,
        key: str | None = None,
        secret: str | None = None,
        secure: bool = True,
        host: str | None = None,
        port: int | None = None,
        region: str | None = None,
        token: str | None = None,
        **kwargs: Any,
    ) -> None:
        """Without a key: the environment, a profile or a role. Without a host: the region's endpoint."""
        from primetime.drivers.aws import credentials

        self.region_name = region or configured_region()
        self.credentials = credentials.given_or_shared(key, secret, token)
        self.calls: list[str] = []
        self._connections = threading.local()
        named = regions.Endpoint(host, port or (443 if secure else 80), secure) if host else None
        where = named or regions.endpoint(self.service, self.region_name)
        is_own = bool(named or regions.configured_url(self.service))
        self.url = where.url if is_own else None  # of an endpoint that botocore would not choose
        # not the constructor of EC2NodeDriver, which accepts only the regions in its table
        BaseDriver.__init__(cast(Any, self), key or "", secret or "", **vars(where), **kwargs)
        self._arguments = {"key": key, "secret": secret, "token": token, "region": self.region_name, **kwargs}
        self._arguments |= vars(where) if is_own else {}

    def __reduce__(self) -> tuple[Any, ...]:
        """A copy has its own connections. Nodes refer to their driver, so `deepcopy` and `pickle` need this."""
        return partial(type(self), **self._arguments), ()

    @cached_property
    def client(self) -> Client:
        """Created for the first call, because a service's model takes time and memory."""
        from primetime.drivers.aws.client import Client

        return Client(self)

    @property
    def connection(self) -> AwsConnection:
        """This thread's connection. Connections store the state of a call, so threads cannot share them."""
        if not hasattr(self._connections, "mine"):
            self.connection = copy.copy(self._pattern)
        of_thread: AwsConnection = self._connections.mine
        return of_thread

    @connection.setter
    def connection(self, value: AwsConnection) -> None:
        if not hasattr(self, "_pattern"):
            self._pattern = value
        elif value is not self._pattern:
            value.connection, value.context = None, {}
        self._connections.mine = value
