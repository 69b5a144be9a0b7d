"""botocore's client of one service. It validates, signs, retries, joins pages and parses.

Its hooks add our transport, our typed errors, and two limits of its retries: a budget of time, and no second creation.
"""

from __future__ import annotations

import os
import random
import re
import threading
import time
from collections.abc import Callable, Mapping
from contextvars import ContextVar
from dataclasses import dataclass
from types import SimpleNamespace
from typing import Any

import botocore.session
import requests
from botocore import xform_name
from botocore.config import Config
from botocore.exceptions import ClientError, HTTPClientError, ParamValidationError
from botocore.parsers import ResponseParserError

from primetime.core import notices, tls
from primetime.core.errors import Problem
from primetime.drivers.aws import call_log, regions, transport
from primetime.drivers.aws.errors import (
    CONFLICTS,
    AwsError,
    CertificateRefused,
    Faulty,
    NotAws,
    Refusal,
    Throttled,
    Unanswered,
)
from primetime.drivers.errors import DriverUsageError

_CONFIG = Config(
    retries={"mode": "standard", "total_max_attempts": 25},  # so many that a connection's budget ends first
    s3={"addressing_style": "path"},  # as libcloud's methods, so that a proxy need allow only one name
    defaults_mode="legacy",  # "auto" would ask the metadata service
    ignore_configured_endpoint_urls=True,  # `regions` reads them
)
# A profile only logs in: hosts and operators must send the same calls.
_WITHOUT_PROFILES = {
    "profile": (None, None, None, None),
    "config_file": (None, None, os.devnull, None),
    "credentials_file": (None, None, os.devnull, None),
}
_CREATIONS = ("Create", "Run", "Allocate", "Register", "Import", "Copy")
_CONFLICT_WAIT_S = 2.0
_SILENT_ATTEMPTS = 2
_PAGE = re.compile(rb"\s*(<!doctype|<html|[^<{\s])", re.IGNORECASE)  # neither AWS's XML nor its JSON
_creating = threading.Lock()  # so that a model is read once


@dataclass
class Call:
    """One action with all its attempts and pages."""

    connection: Any  # an AwsConnection, which has libcloud's untyped base
    action: str
    has_token: bool = False
    relayed: Mapping[str, Any] | None = None  # libcloud's request: method, url, headers and body
    stream: bool = False  # whether the caller reads the body of a good answer
    response: Any = None  # of the last attempt, from requests
    error: AwsError | None = None  # of the last attempt

    @property
    def name(self) -> str:
        return f"{self.connection.service_name}:{self.action}"

    def may_retry(self) -> bool:
        """A creation whose outcome is unknown is repeated only with a client token. Other calls set a state."""
        if isinstance(self.error, Throttled):
            return True
        if isinstance(self.error, CertificateRefused) or not isinstance(self.error, Faulty | Unanswered):
            return False
        return self.has_token or not self.action.startswith(_CREATIONS) or _never_sent(self.error.__cause__)

    def refusal(self, code: str = "", message: str = "") -> AwsError:
        """The error of the last response. Without a code of AWS, it quotes the body."""
        status = self.response.status_code
        if status < 300:
            return NotAws(Refusal("no answer of AWS", self.response.text[:200], self.name, status))
        if not code or code.isdigit():
            code, message = f"HTTP {status}", self.response.text[:200] or str(self.response.reason)
        error: AwsError = self.connection.error_for(Refusal(code, message, self.name, status), self.response)
        error.driver = self.connection.driver
        error.headers = {name.lower(): value for name, value in self.response.headers.items()}
        return error


_current: ContextVar[Call] = ContextVar("call")


class Client:
    """The client behind all connections of an AwsDriver. Threads can share it."""

    def __init__(self, driver: Any) -> None:
        session = botocore.session.Session(_WITHOUT_PROFILES)
        session.register_component("data_loader", regions.loader())
        session.register_component("credential_provider", SimpleNamespace(load_credentials=lambda: driver.credentials))
        region = regions.signing_region(driver.service, driver.region_name) if driver.url else driver.region_name
        model = regions.model_of(driver.service)
        with _creating:
            self._client = session.create_client(model, region, endpoint_url=driver.url, config=_CONFIG)
        events, service = self._client.meta.events, self._client.meta.service_model.service_id.hyphenize()
        events.register("before-call", _prepare)
        events.register("before-send", _send)
        events.register_first(f"needs-retry.{service}.*", _judge)

    def invoke(self, call: Call, action: str, values: Mapping[str, Any], all_pages: bool = False) -> dict[str, Any]:
        """The answer without its metadata."""
        method = xform_name(action)
        if all_pages and self._client.can_paginate(method):
            return _run(call, self._client.get_paginator(method).paginate(**values).build_full_result)
        return _run(call, lambda: getattr(self._client, method)(**values))


def _run(call: Call, send: Callable[[], dict[str, Any]]) -> dict[str, Any]:
    outer = _current.set(call)
    try:
        answer = send()
    except ParamValidationError as error:
        raise DriverUsageError(f"{call.name}: {' '.join(str(error).split())}") from error
    except ResponseParserError as error:
        raise call.refusal() from error
    except (ClientError, HTTPClientError) as error:
        raise call.error or error from error
    finally:
        _current.reset(outer)
    answer.pop("ResponseMetadata", None)
    return answer


def _prepare(model: Any, params: dict[str, Any], context: dict[str, Any], **_: Any) -> None:
    """Before the first attempt at each page."""
    call = _current.get()
    context["deadline"] = time.monotonic() + call.connection.budget_s
    context["s3_redirect"] = {"redirected": True}  # the caller decides whether to ask another region
    if call.relayed:  # botocore has no call for a request that libcloud has written
        params.update(call.relayed)
        context["has_streaming_input"] = True  # an upload with a digest is not hashed again
    else:
        call.has_token |= bool(model.idempotent_members)  # which botocore fills in


def _send(request: Any, **_: Any) -> Any:
    call = _current.get()
    call.connection.driver.calls.append(call.action)
    call.response = response = transport.exchange(call.connection.http, request, call.stream)
    if call.relayed and response.status_code < 300:
        return transport.for_botocore(response, b"<Relayed/>")
    is_binary = "cbor" in response.headers.get("content-type", "")
    if is_binary or not _PAGE.match(response.content):
        return transport.for_botocore(response, response.content)
    if response.status_code >= 500:
        return transport.for_botocore(response, b"")
    raise call.refusal()  # the parser of JSON would take a login page for an empty answer


def _judge(response: Any, caught_exception: Any, attempts: int, request_dict: Any, **_: Any) -> float | None:
    """After each attempt. False ends the call, None leaves it to botocore, and a number is a pause in seconds."""
    call = _current.get()
    call.error = _error_of_attempt(call, response, caught_exception)
    call_log.add(call.name, attempts - 1, call.error.code if call.error else "")
    if not call.error or not call.may_retry() or time.monotonic() >= request_dict["context"]["deadline"]:
        return False
    if isinstance(call.error, Unanswered) and attempts == _SILENT_ATTEMPTS:
        notices.send(f"waiting for an answer from {call.connection.host}")
    return random.uniform(0, _CONFLICT_WAIT_S) if re.fullmatch(CONFLICTS, call.error.code) else None


def _error_of_attempt(call: Call, response: Any, exception: Exception | None) -> AwsError | None:
    if isinstance(exception, HTTPClientError):
        error = _unanswered(call, exception.kwargs["error"])
        error.__cause__ = exception.kwargs["error"]
        return error
    if exception:
        return exception if isinstance(exception, AwsError) else None
    http, parsed = response
    if http.status_code < 300:
        return None
    details = parsed.get("Error") or {}
    return call.refusal(details.get("Code") or "", details.get("Message") or "")


def _unanswered(call: Call, error: Exception) -> Unanswered:
    refusal, where = Refusal("no answer", str(error), call.name), f"{call.connection.host}:{call.connection.port}"
    if untrusted := tls.refusal(error, where):
        return CertificateRefused(refusal, untrusted)
    if isinstance(error, requests.exceptions.ProxyError):
        answer = re.search(r"Tunnel connection failed: ([\w ]+)", str(error))
        text = f"the proxy for {where} " + (f"answers {answer[1]}" if answer else "does not answer")
        return Unanswered(refusal, Problem(f"{call.name}: {text}", "check its address, login and rules"))
    sent = "could not be reached" if _never_sent(error) else "did not answer"
    return Unanswered(refusal, Problem(f"{call.name}: {where} {sent} ({_root(error)})", Unanswered.next_step))


def _root(error: BaseException) -> str:
    reason = getattr(error.args[0], "reason", error.args[0]) if error.args else error
    return type(reason).__name__


def _never_sent(error: BaseException | None) -> bool:
    return isinstance(error, requests.ConnectTimeout) or (error is not None and _root(error) == "NewConnectionError")
