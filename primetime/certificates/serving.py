"""Reads the certificate that a host serves, and has the script that replaces it without a converge."""

from __future__ import annotations

import shlex
import ssl
import warnings
from contextlib import closing

from cryptography import x509

from primetime.core import connections
from primetime.core.paths import program_beside

FOLDER = "/etc/primetime/collector-tls"
APP_PEM = "/etc/primetime/app/certificate.pem"
HANDSHAKE_S = 10.0
NOT_CONVERGED = 9  # exit code of the script on a host that is not set up for a given certificate yet
# group → (a file that its converge has written, the certificate, its owner, the service)
_SERVERS = {
    "app_web": (APP_PEM, APP_PEM, "app-front", "primetime-app-web"),
    "collector": (f"{FOLDER}/tickets.key", f"{FOLDER}/certificate.pem", "collector", "primetime-collector"),
}
_INSTALL = program_beside(__file__, "install_certificate.sh", NOT_CONVERGED=NOT_CONVERGED)


def install_script(*groups: str) -> str:
    """A script that installs the PEM on standard input as a converge would. It refuses a truncated one."""
    calls = [shlex.join(["install_for", *_SERVERS[group]]) for group in groups]
    return "\n".join(["", _INSTALL, *calls, ""])  # callers put their own first line before it


def served(address: str, port: int) -> x509.Certificate | None:
    """The certificate that a server presents, whether valid or not; None if there is no TLS handshake."""
    return next(iter(served_chain(address, port)), None)


def served_chain(address: str, port: int) -> list[x509.Certificate]:
    """All certificates that it presents, its own first."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    try:
        with (
            closing(connections.connect((address, port), HANDSHAKE_S)) as plain,
            context.wrap_socket(plain, server_hostname=address) as tls,
        ):
            chain = tls._sslobj.get_unverified_chain()  # type: ignore[attr-defined]  # public only from Python 3.13
            with warnings.catch_warnings(action="ignore"):  # some old roots have the serial number 0
                return [x509.load_pem_x509_certificate(each.public_bytes().encode()) for each in chain or ()]
    except (OSError, ValueError):
        return []
