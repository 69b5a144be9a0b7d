"""The authorities that clients of outside services trust, and the explanation of a refused certificate.

Each library has its own idea: requests and libcloud bring Mozilla's list and ignore the system's store, and urllib
ignores their variables. Our clients trust all of these.
"""

from __future__ import annotations

import os
import ssl
from dataclasses import replace
from functools import cache, cached_property
from pathlib import Path
from typing import Any

import requests
from requests.adapters import HTTPAdapter
from requests.utils import DEFAULT_CA_BUNDLE_PATH

from primetime.core import notices, proxy
from primetime.core.errors import Problem

VARIABLES = ("SSL_CERT_FILE", "SSL_CERT_DIR", "REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE")
# Of Debian and Red Hat. A Python that the distribution has not built may look elsewhere.
SYSTEM_STORES = ("/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt")
TRUST_HINT = (
    "add its authority to this machine's trust store (update-ca-certificates), or name that file in SSL_CERT_FILE; "
    "the server must also send its intermediate certificates"
)
_HINTS = {  # by OpenSSL's X509_V_ERR_*
    **dict.fromkeys((9, 10), "renew that certificate, or set this machine's clock"),
    **dict.fromkeys((62, 64), "use a name that the certificate has, or get a certificate for this one"),
}


def context(*more: str) -> ssl.SSLContext:
    """A client's context, which is shared and must not be changed. `more`: further files or folders of authorities."""
    return _load(_sources(more))


def bundle(*more: str) -> str:
    """The same authorities as PEM, for a program that takes one file."""
    sources = _sources(more)
    hashed_names = [file for source in sources for file in Path(source).glob("????????.[0-9]")]
    in_folders = [str(file) for file in hashed_names if file.exists()]
    authorities = _load((*sources, *in_folders)).get_ca_certs(binary_form=True)
    return "".join(map(ssl.DER_cert_to_PEM_cert, authorities))


def trust(session: requests.Session, *more: str) -> None:
    """Make a session trust the authorities of `context`. In a host's service, it also uses that host's proxy."""
    session.mount("http://", _ProxyAdapter())
    session.mount("https://", _Adapter(more))


def refusal(error: BaseException, server: str) -> Problem | None:
    """The problem, if the cause of a library's error is a refused certificate. No retry helps then."""
    if isinstance(error, ssl.SSLCertVerificationError) and hasattr(error, "verify_code"):
        reason = error.verify_message.rstrip(".")
        return Problem(f"the certificate of {server} was refused ({reason})", _HINTS.get(error.verify_code, TRUST_HINT))
    inner = (getattr(error, "reason", None), *error.args, error.__cause__ or error.__context__)
    return next(filter(None, (refusal(each, server) for each in inner if isinstance(each, BaseException))), None)


class _ProxyAdapter(HTTPAdapter):
    def send(self, request: Any, *args: Any, **options: Any) -> requests.Response:
        if installed := proxy.read_installed():
            password = installed.password.encode().decode("latin-1")  # requests encodes it as Latin-1
            url = replace(installed, password=password).url_for(request.url)
            options["proxies"] = {"all": url} if url else {}
        return super().send(request, *args, **options)


class _Adapter(_ProxyAdapter):
    def __init__(self, more: tuple[str, ...]) -> None:
        super().__init__()
        self._more = more

    @cached_property
    def _context(self) -> ssl.SSLContext:
        return context(*self._more)

    def build_connection_pool_key_attributes(self, request: Any, verify: Any, cert: Any = None) -> Any:
        host, pool = super().build_connection_pool_key_attributes(request, bool(verify), cert)
        return host, {**pool, "ssl_context": self._context} if verify else pool

    def cert_verify(self, conn: Any, url: Any, verify: Any, cert: Any) -> None:
        """The pool has its settings. requests would load its own list into the context for each connection."""


def _sources(more: tuple[str, ...]) -> tuple[str, ...]:
    default = ssl.get_default_verify_paths()
    usual = (DEFAULT_CA_BUNDLE_PATH, default.openssl_cafile, default.openssl_capath, *SYSTEM_STORES)
    named = [path for name in VARIABLES for path in os.environ.get(name, "").split(os.pathsep)]
    paths = (*filter(os.path.exists, usual), *filter(None, (*named, *more)))
    return tuple(dict.fromkeys(str(Path(path).expanduser().resolve()) for path in paths))


@cache
def _load(sources: tuple[str, ...]) -> ssl.SSLContext:
    # Not create_default_context: from Python 3.13 it refuses older company roots that curl accepts.
    loaded, folders = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), set(filter(os.path.isdir, sources))
    loaded.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    for source in sources:
        try:
            loaded.load_verify_locations(**{"capath" if source in folders else "cafile": source})
        except OSError as error:
            reason = "it is not in PEM format" if isinstance(error, ssl.SSLError) else error.strerror
            notices.send(f"warning: no certificate authority was read from {source}: {reason}")
    return loaded
