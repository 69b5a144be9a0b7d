"""Authorizes requests to the live page.

Any web page can send requests to this machine's loopback address, and a foreign domain can resolve to it. So a request
must have the live page's own address as Host, must not come from another site (Origin, Sec-Fetch-Site), and needs the
token, except for open paths (app.py).
"""

import secrets
from collections.abc import Callable, Collection
from urllib.parse import parse_qs

from starlette.datastructures import Headers
from starlette.responses import PlainTextResponse
from starlette.types import ASGIApp, Message, Receive, Scope, Send

SAFE = ("GET", "HEAD")
HEADERS = {
    "content-security-policy": (
        "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self' data:; "
        "base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
    ),
    "x-content-type-options": "nosniff",
    "referrer-policy": "no-referrer",
    "cross-origin-resource-policy": "same-origin",
    "cache-control": "no-store",
}


class AuthMiddleware:
    """ASGI middleware. `hosts` are valid Host headers like `127.0.0.1:8300`; `open_paths` need no token.

    `token` is the only valid one, or a function that judges a request's token.
    """

    def __init__(
        self, app: ASGIApp, *, hosts: Collection[str], token: str | Callable[[str], bool], open_paths: Collection[str]
    ) -> None:
        self._app = app
        self._hosts = {host.lower() for host in hosts}
        self._token = token
        self._open = set(open_paths)

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] != "http":
            await self._app(scope, receive, send)
            return

        async def with_headers(message: Message) -> None:
            if message["type"] == "http.response.start":
                more = [(name.encode(), value.encode()) for name, value in HEADERS.items()]
                message = {**message, "headers": [*message["headers"], *more]}
            await send(message)

        status, why = self.refusal(scope)
        if why:
            await PlainTextResponse(f"{why}\n", status)(scope, receive, with_headers)
        else:
            await self._app(scope, receive, with_headers)

    def refusal(self, scope: Scope) -> tuple[int, str]:
        """The status and message for a rejected request; the message is empty for a valid one."""
        headers = Headers(scope=scope)
        host = headers.get("host", "").lower()
        if host not in self._hosts:
            return 421, "Wrong address: open the URL that `primetime stage` printed"
        origin = headers.get("origin")
        if origin is not None and origin.lower() != f"{scope.get('scheme', 'http')}://{host}":
            return 403, "Requests from other sites are not allowed"
        reads_open = scope["path"] in self._open and scope["method"] in SAFE
        if not reads_open and headers.get("sec-fetch-site", "same-origin") not in ("same-origin", "none"):
            return 403, "Requests from other sites are not allowed"
        if scope["path"] in self._open:
            if not reads_open and origin is None:
                return 403, "Missing Origin header: only the live page itself can send this request"
            return 200, ""
        if not self._is_valid(request_token(scope, headers)):
            return 401, "Missing or invalid token: open the URL that `primetime stage` printed"
        return 200, ""

    def _is_valid(self, token: str) -> bool:
        if isinstance(self._token, str):
            return secrets.compare_digest(token.encode(), self._token.encode())
        return self._token(token)


def request_token(scope: Scope, headers: Headers) -> str:
    """The token of a request. It can be in the query of a GET, since an EventSource cannot set headers."""
    kind, _, token = headers.get("authorization", "").partition(" ")
    if kind.lower() == "bearer":
        return token
    if scope["method"] in SAFE:
        return parse_qs(str(scope["query_string"], "latin-1")).get("token", [""])[0]
    return ""
