"""Trust settings of programs that connect to collectors over HTTPS."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import ssl


@dataclass(frozen=True)
class Trust:
    """`pem` is a CA certificate, or with `pinned` the collector's own certificate.

    A pinned certificate is accepted for any name, since it has the public name but our programs connect by address.
    """

    pem: str
    pinned: bool = False
    name: str = ""  # for which the load generator asks, since a shared load balancer chooses the service by it

    def context(self) -> ssl.SSLContext:
        """The SSL context of a client."""
        import ssl  # imported late, for a quick start

        context = ssl.create_default_context(cadata=self.pem)
        context.verify_flags &= (
            ~ssl.VERIFY_X509_STRICT
        )  # on from Python 3.13; it refuses older roots that phones accept
        if self.pinned:
            context.check_hostname = False
            context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
        return context

    def phone_context(self) -> ssl.SSLContext:
        """The SSL context of a client that imitates a phone."""
        return exchanging_keys_like_phones(self.context())


def exchanging_keys_like_phones(context: ssl.SSLContext) -> ssl.SSLContext:
    """Choose a curve that takes as little CPU time as X25519, which phones use.

    A machine's OpenSSL may prefer others, for example P-384, with which a handshake takes ten times as long.
    """
    context.set_ecdh_curve("prime256v1")
    return context
