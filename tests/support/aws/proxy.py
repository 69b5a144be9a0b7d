"""A proxy in front of the tests' AWS endpoint, which can throttle, reset connections, lose answers and stay silent.

It also answers like AWS where moto differs (tests/support/aws/behaviours.py), and with an `authority` it checks
every call against the caller's policy.
"""

import http.client
import json
import socket
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlsplit

from tests.support.aws import route53_calls
from tests.support.aws.authority import Authority
from tests.support.aws.behaviours import S3_ACTIONS, Behaviours, Call, behaving
from tests.support.aws.wire import ec2_error, query_error

# throttled, reset: AWS never saw the call. lost, silent: it was carried out, and the answer is not heard: the
# connection is closed, or stays open and says nothing (half-open).
THROTTLED = "throttled"
RESET = "reset"
LOST = "lost"
SILENT = "silent"
Answer = tuple[int, bytes]
Whole = tuple[int, bytes, Mapping[str, str]]  # with headers
KEPT = ("content-length", "content-type", "etag", "last-modified", "x-amz-bucket-region")
ANY_LOCAL_PORT = ("127.0.0.1", 0)
Faults = Callable[[str], str | None]  # action → which of the above, or None


class Proxy:
    """`faults` selects the fault of each call, and `seen` records (action, fault). `behaviours` are AWS's own.

    A call that was carried out with a client token gets its first answer again, as from AWS: moto would do it twice.
    """

    def __init__(self, target: str, address: tuple[str, int] = ANY_LOCAL_PORT) -> None:
        self.target = urlsplit(target)
        self.faults: Faults = lambda action: None
        self.behaviours: Behaviours = Behaviours([])
        self.authority: Authority | None = None
        self.latency_s = 0.0
        self.answers: dict[str, Callable[[dict[str, str]], Answer]] = {}  # of actions that moto does not know
        self.seen: list[tuple[str, str | None]] = []
        self.silenced: set[tuple[str, int]] = set()  # addresses of clients that wait for an answer in vain
        proxy = self

        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"
            disable_nagle_algorithm = True  # or each body waits 40 ms for the acknowledgement of its headers

            def do_POST(self) -> None:
                proxy.serve(self)

            do_GET = do_HEAD = do_PUT = do_DELETE = do_POST  # of S3, whose actions are these verbs

            def log_message(self, *words: object) -> None:
                pass

        self._server = ThreadingHTTPServer(address, Handler)
        self._server.daemon_threads = True
        self._server.socket.listen(256)  # for all members of a show
        self.url = f"http://{address[0]}:{self._server.server_address[1]}"
        self._answered: dict[tuple[str, str], Whole] = {}
        self._closing = threading.Event()
        threading.Thread(target=self._server.serve_forever, args=(0.01,), daemon=True).start()

    def close(self) -> None:
        self._closing.set()
        self._server.shutdown()
        self._server.server_close()

    def serve(self, request: BaseHTTPRequestHandler) -> None:
        body = request.rfile.read(int(request.headers["Content-Length"] or 0))
        time.sleep(self.latency_s)
        action, asked = _parse_request(request, body)
        token = asked.get("ClientToken")
        fault = self.faults(action)
        self.seen.append((action, fault))
        if fault == THROTTLED:
            self._answer(request, *_throttled(request))
        elif fault == RESET:
            self._drop(request)
        else:
            answer = self._as_aws(request, body, (action, token or ""))
            if fault == SILENT:
                self.silenced.add(request.client_address)
                self._closing.wait()
            if fault:
                self._drop(request)
            else:
                self._answer(request, *answer)

    def _as_aws(self, request: BaseHTTPRequestHandler, body: bytes, key: tuple[str, str]) -> Whole:
        """moto's response, or the one that AWS would send instead. An error is not stored under the client token."""
        call = _call(request, body, self._answered.get(key, (0, b"", {}))[1])
        caller, _, region, _ = _scope(request)
        if self.authority and (refusal := self.authority.refusal(caller, region, call)):
            return refusal
        rule = self.behaviours.of(call)
        if rule and rule.code:
            return rule.refusal(call)
        answer = self._answered.get(key) or self._forward(request, body)
        if key[1] and answer[0] < 400:
            self._answered[key] = answer
        if self.authority and (refusal := self.authority.hidden(caller, region, call, answer[0])):
            return refusal
        return rule.edited(answer) if rule else answer

    def _forward(self, request: BaseHTTPRequestHandler, body: bytes) -> Whole:
        action, asked = _parse_request(request, body)
        if action in self.answers:
            return *self.answers[action](asked), {}
        assert self.target.hostname
        connection = http.client.HTTPConnection(self.target.hostname, self.target.port, timeout=300)
        try:
            connection.request(request.command, request.path, body, dict(request.headers))
            answer = connection.getresponse()
            return answer.status, answer.read(), dict(answer.getheaders())
        finally:
            connection.close()

    def _answer(
        self, request: BaseHTTPRequestHandler, status: int, text: bytes, headers: Mapping[str, str] | None = None
    ) -> None:
        request.send_response(status)
        kept = {name: value for name, value in (headers or {}).items() if name.lower() in KEPT}
        for name, value in {"Content-Length": str(len(text)), **kept}.items():
            request.send_header(name, value)
        request.end_headers()
        if request.command != "HEAD":
            request.wfile.write(text)

    def _drop(self, request: BaseHTTPRequestHandler) -> None:
        request.close_connection = True
        request.connection.shutdown(socket.SHUT_RDWR)


def _throttled(request: BaseHTTPRequestHandler) -> Answer:
    """The refusal in the protocol of the call."""
    service = _scope(request)[3]
    if request.headers["X-Amz-Target"]:
        return 400, json.dumps({"__type": "ThrottlingException", "message": "Rate exceeded"}).encode()
    if service == "ec2":
        return 503, ec2_error("RequestLimitExceeded").encode()
    if service == "s3":
        return 503, b"<Error><Code>SlowDown</Code><Message>Please reduce your request rate.</Message></Error>"
    return 400, query_error("Throttling").encode()


def _parse_request(request: BaseHTTPRequestHandler, body: bytes) -> tuple[str, dict[str, str]]:
    """Parse a request into (action, values). For S3 and JSON protocols, only the action is parsed."""
    if target := request.headers["X-Amz-Target"]:
        return target.rpartition(".")[2], {}
    if "/s3/" in request.headers["Authorization"]:
        return request.command, {}
    if "/route53/" in request.headers["Authorization"]:
        return route53_calls.parse(request.command, request.path, body).action, {}
    asked = dict(parse_qsl(body.decode()))
    return asked["Action"], asked


def _scope(request: BaseHTTPRequestHandler) -> list[str]:
    """Access key, day, region and service of the signature."""
    signed = request.headers["Authorization"] or ""
    return [*signed.partition("Credential=")[2].partition(",")[0].split("/"), "", "", ""][:4]


def _call(request: BaseHTTPRequestHandler, body: bytes, before: bytes) -> Call:
    service = _scope(request)[3]
    if service == "route53":
        return route53_calls.parse(request.command, request.path, body)
    if service == "s3":
        bucket, _, key = request.path.partition("?")[0].strip("/").partition("/")
        if "tagging" in dict(parse_qsl(urlsplit(request.path).query, keep_blank_values=True)):
            return Call(service, f"{request.command.title()}BucketTagging", {"Bucket": bucket, "Key": key})
        return Call(service, S3_ACTIONS[request.command, bool(key)], {"Bucket": bucket, "Key": key})
    if request.headers["X-Amz-Target"]:
        return Call(service, _parse_request(request, body)[0], json.loads(body))
    action, asked = _parse_request(request, body)
    return Call(service, action, asked, before)


@contextmanager
def proxy_before(target: str, *behaviours: str, address: tuple[str, int] = ANY_LOCAL_PORT) -> Iterator[Proxy]:
    proxy = Proxy(target, address)
    proxy.behaviours = behaving(*behaviours) if behaviours else proxy.behaviours
    try:
        yield proxy
    finally:
        proxy.close()
