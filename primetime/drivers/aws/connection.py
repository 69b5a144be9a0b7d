"""Calls to AWS: signed, sent as POST, retried where that is safe, all pages joined, with typed errors.

Connections of the drivers inherit from this one. libcloud's own methods call `request`, so they get the same.
"""

from __future__ import annotations

import copy
import logging
import os
import random
import re
import threading
import time
from collections.abc import Callable, Mapping
from email.utils import parsedate_to_datetime
from functools import partial
from typing import Any, cast
from urllib.parse import urlencode
from xml.etree import ElementTree

import requests
from libcloud.common.aws import AWSBaseResponse, SignedAWSConnection
from libcloud.common.base import BaseDriver
from libcloud.common.types import MalformedResponseError
from libcloud.http import LibcloudConnection

from primetime.core import tls
from primetime.core.errors import Problem
from primetime.core.waiting import stretch
from primetime.drivers.aws import call_log, profiles, query_protocol, regions
from primetime.drivers.aws.credentials import Credentials, CredentialSource, fixed, shared
from primetime.drivers.aws.errors import (
    AwsError,
    CertificateRefused,
    Faulty,
    NotAws,
    Refusal,
    Throttled,
    Unanswered,
    refused,
)
from primetime.drivers.aws.signing import Signer
from primetime.drivers.errors import DriverUsageError

TIMEOUT_S = 20.0  # for connecting, and for each pause in an answer
FIRST_WAIT_S, LONGEST_WAIT_S = 0.2, 10.0
FORM = "application/x-www-form-urlencoded; charset=utf-8"


_LibcloudResponse: Any = AWSBaseResponse  # not typed
_LibcloudConnection: Any = SignedAWSConnection


class TrustingConnection(LibcloudConnection):
    """Adds the site's certificate authorities to libcloud's."""

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        cast(Any, super()).__init__(*args, **kwargs)
        untyped: Any = self
        tls.trust(untyped.session, untyped.ca_cert or "", profiles.ca_bundle(os.environ))


class AwsResponse(_LibcloudResponse):  # type: ignore[misc]
    """An answer in libcloud's XML namespace, with typed errors."""

    def __init__(self, response: Any, connection: Any) -> None:
        response.encoding = "utf-8"  # requests reads text/xml without a charset as Latin-1
        super().__init__(response, connection)

    def parse_body(self) -> ElementTree.Element:
        try:
            body = super().parse_body()
        except MalformedResponseError as error:
            refusal = Refusal("no answer of AWS", str(self.body)[:200], self._action, int(self.status))
            raise NotAws(refusal) from error
        return query_protocol.in_namespace(body, self.connection.xml_namespace) if len(body) else body

    def parse_error(self) -> str:
        code, message = self._code_and_message()
        error = self.error_for(Refusal(code, message, self._action, int(self.status)))
        error.driver, error.headers = self.connection.driver, self.headers
        raise error

    def error_for(self, refusal: Refusal) -> AwsError:
        return refused(refusal, self._skew_s())

    @property
    def _action(self) -> str:
        return f"{self.connection.service_name}:{self.connection.called}"

    def _code_and_message(self) -> tuple[str, str]:
        try:
            document = query_protocol.in_namespace(ElementTree.XML(self.body), "")
        except ElementTree.ParseError:  # an error page, for example of a proxy
            return f"HTTP {self.status}", str(self.body)[:200] or str(self.error)
        error = next(document.iter("Error"), document)
        return error.findtext("Code") or f"HTTP {self.status}", error.findtext("Message") or ""

    def _skew_s(self) -> float | None:
        """How far this machine's clock is ahead of AWS's, in seconds."""
        try:
            return float(Signer.clock() - parsedate_to_datetime(self.headers["date"]).timestamp())
        except (KeyError, ValueError, TypeError):
            return None


class AwsConnection(_LibcloudConnection):  # type: ignore[misc]
    """libcloud's signed connection. Services set `version`, `service_name` and `member`."""

    responseCls = AwsResponse
    conn_class = TrustingConnection
    member = "member"  # how the service writes lists
    xml_namespace = ""
    service_name = ""  # as in signatures
    called = ""
    budget_s = 60.0  # for a call including its retries
    clock: Callable[[], float] = staticmethod(time.monotonic)
    sleep: Callable[[float], None] = staticmethod(time.sleep)
    jitter: Callable[[float, float], float] = staticmethod(random.uniform)

    def __init__(self, user_id: str, key: str, *args: Any, **kwargs: Any) -> None:
        kwargs["signature_version"] = "4"
        kwargs["timeout"] = kwargs.get("timeout") or stretch(TIMEOUT_S)
        super().__init__(user_id, key, *args, **kwargs)
        self.signer = Signer(self.user_id, self.key, self.version, self)

    def invoke(self, action: str, **values: Any) -> Any:
        """Call `action` with plain values. Returns the answer as plain values, without its metadata."""
        return _result(
            action, self.request("/", params={"Action": action, **query_protocol.parameters(values, self.member)})
        )

    def first_page(self, action: str, **values: Any) -> Any:
        """The same, but only the first page of a list."""
        return _result(action, self._with_retries({"Action": action, **query_protocol.parameters(values, self.member)}))

    def request(self, action: str, params: Mapping[str, Any] | None = None, **rest: Any) -> Any:
        """One call of the query protocol. Later pages are appended to the lists of the first one.

        Raises an AwsError: Throttled or Faulty when the time budget is used up, Unanswered if a retry would not be
        safe.
        """
        asked = dict(params or {})
        answer = self._with_retries(asked)
        following = query_protocol.next_page(answer.object) if _reads(asked) and len(answer.object) else {}
        while following:
            page = self._with_retries({**asked, **following}).object
            query_protocol.append_page(answer.object, page)
            following = query_protocol.next_page(page)
        return answer

    def _with_retries(self, asked: dict[str, Any]) -> Any:
        deadline, attempt = self.clock() + self.budget_s, 0
        while True:
            try:
                with call_log.logged(f"{self.service_name}:{asked['Action']}", attempt):
                    return self._once(asked)
            except (Throttled, Faulty) as error:
                problem: AwsError = error
            except (requests.ConnectionError, requests.Timeout, requests.exceptions.ChunkedEncodingError) as error:
                problem = self._unanswered(error)
                if untrusted := tls.refusal(error, f"{self.host}:{self.port}"):
                    raise CertificateRefused(problem.refusal, untrusted) from error
                if not (_reads(asked) or repeatable(asked) or _never_sent(error)):
                    raise problem from error
            wait = self.jitter(0, min(LONGEST_WAIT_S, FIRST_WAIT_S * 2**attempt))
            if self.clock() + wait > deadline:
                raise problem
            self.sleep(wait)
            attempt += 1

    def _once(self, asked: dict[str, Any]) -> Any:
        self.called = str(asked["Action"])
        self.driver.calls.append(self.called)
        return self.send(asked)

    def send(self, asked: dict[str, Any]) -> Any:
        """One request, as the service's protocol writes it."""
        body = urlencode({**asked, "Version": self.version})
        return super().request("/", data=body, headers={"Content-Type": FORM}, method="POST")

    def _unanswered(self, error: Exception) -> Unanswered:
        refusal = Refusal("no answer", str(error), f"{self.service_name}:{self.called}")
        where = f"{self.host}:{self.port}"
        sent = "could not be reached" if _never_sent(error) else "did not answer"
        if isinstance(error, requests.exceptions.ProxyError):
            answer = re.search(r"Tunnel connection failed: ([\w ]+)", str(error))
            text = f"the proxy for {where} " + (f"answers {answer[1]}" if answer else "does not answer")
            return Unanswered(refusal, Problem(f"{refusal.action}: {text}", "check its address, login and rules"))
        return Unanswered(refusal, Problem(f"{refusal.action}: {where} {sent} ({_root(error)})", Unanswered.next_step))

    def add_default_headers(self, headers: dict[str, str]) -> dict[str, str]:
        current: Credentials = self.driver.credentials.current()
        self.signer.access_key, self.signer.access_secret = current.access_key, current.secret
        if current.token:
            headers["x-amz-security-token"] = current.token
        return headers


def _result(action: str, answer: Any) -> Any:
    content = query_protocol.plain(answer.object) if len(answer.object) else {}
    return (content.get(f"{action}Result", content) or {}) if isinstance(content, dict) else {}


def _reads(asked: Mapping[str, Any]) -> bool:
    return str(asked["Action"]).startswith(("Describe", "List", "Get"))


def repeatable(asked: Mapping[str, Any]) -> bool:
    """Whether a call that changes something may be retried when its outcome is unknown.

    Calls that create a resource may be retried only with a client token. All others set a state, so they may be
    repeated.
    """
    makes = str(asked["Action"]).startswith(("Create", "Run", "Allocate", "Register", "Import", "Copy"))
    return not makes or "ClientToken" in asked


def _root(error: Exception) -> str:
    reason = getattr(error.args[0], "reason", error.args[0]) if error.args else error
    return f"{type(reason).__name__}"


def _never_sent(error: Exception) -> bool:
    return isinstance(error, requests.ConnectTimeout) or _root(error) == "NewConnectionError"


def _credentials(key: str | None, secret: str | None, token: str | None) -> CredentialSource:
    """The given credentials, or else this machine's, which may belong to another account."""
    if key and secret:
        return fixed(Credentials(key, secret, token))
    if key or secret:
        raise DriverUsageError(f"the AWS driver's {'secret' if key else 'key'} is empty", hint="pass both, or neither")
    if token or "" in (key, secret):
        logging.getLogger("primetime").warning(
            "the AWS driver's key and secret are empty, so it uses the environment, a profile or a role"
        )
    return shared()


class AwsDriver:
    """Base of our AWS drivers: region, credentials, endpoint, and a connection for each thread.

    `calls` lists the actions that were sent, including retries.
    """

    service = ""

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
        self.region_name = region or regions.configured_region()
        self.credentials = _credentials(key, secret, token)
        self.calls: list[str] = []
        self._connections = threading.local()
        where = regions.Endpoint(host, port or (443 if secure else 80), secure) if host else None
        place = vars(where or regions.endpoint(self.service, self.region_name))
        # not the constructor of EC2NodeDriver, which accepts only the regions in its table
        BaseDriver.__init__(cast(Any, self), key or "", secret or "", **place, **kwargs)
        self._arguments = {"key": key, "secret": secret, "token": token, "region": self.region_name, **place, **kwargs}

    def __reduce__(self) -> tuple[Any, ...]:
        """A copy has its own connections. Nodes refer to their driver, so `deepcopy` and `pickle` need this."""
        return partial(type(self), **self._arguments), ()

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
            value.signer = Signer(value.user_id, value.key, value.version, value)
        self._connections.mine = value
