"""Signs viewer tokens, as docs/formats/events.md describes them."""

from __future__ import annotations

import base64
import hmac

EVERYBODY = b"*"  # the viewer of a backend's token


def sign_token(key: bytes, show: bytes, viewer: bytes, ends_s: int) -> bytes:
    """`viewer` is percent-encoded already, and `ends_s` is the expiry in epoch seconds."""
    text = b"v1.%d.%b.%b" % (ends_s, show, viewer)
    return text + b"." + base64.urlsafe_b64encode(hmac.digest(key, text, "sha256")[:16]).rstrip(b"=")
