"""Requests as the JavaScript client sends them from a phone: with a browser's headers, and the viewer's own token."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field

from primetime.core.shows.viewer_tokens import sign_token

VIEWER = b"viewer-%07d"
_HEADERS = (
    "Host: collector",
    "Content-Type: text/plain;charset=UTF-8",
    "User-Agent: Mozilla/5.0 (iPhone; CPU iPhone OS 18_0 like Mac OS X) AppleWebKit/605.1.15 (KHTML, like Gecko) "
    "Version/18.0 Mobile/15E148 Safari/604.1",
    "Accept: */*",
    "Accept-Language: de-DE,de",
    "Accept-Encoding: gzip, deflate, br",
    "Sec-Fetch-Site: same-site",
    "Sec-Fetch-Mode: cors",
    "Sec-Fetch-Dest: empty",
)
_REQUEST = b"POST /events?t=%b HTTP/1.1\r\n%b\r\nContent-Length: %d\r\n\r\n[%b]"


@dataclass(frozen=True)
class Browsers:
    """`key` signs tokens that end at `ends_s` in epoch seconds. `origin` is that of the viewers' page."""

    key: str = field(repr=False)
    ends_s: int
    origin: str = "https://www.example.org"

    def format_requests(
        self, show: str, viewers: Iterable[int], bodies: Iterable[bytes], viewer_name: bytes = VIEWER
    ) -> list[bytes]:
        """A request for each viewer's number. A body has that viewer's events, with commas between them."""
        key = self.key.encode()
        name = show.encode()
        headers = "\r\n".join((*_HEADERS, f"Origin: {self.origin}", f"Referer: {self.origin}/")).encode()
        return [
            _REQUEST % (sign_token(key, name, viewer_name % viewer, self.ends_s), headers, len(body) + 2, body)
            for viewer, body in zip(viewers, bodies, strict=True)
        ]
