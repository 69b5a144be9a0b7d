"""Finds Maven: the installed one, or else one that is unpacked into the cache. Both read ~/.m2/settings.xml."""

from __future__ import annotations

import json
import os
import re
import shlex
import shutil
import ssl
import warnings
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from urllib.parse import urlsplit
from urllib.request import getproxies

from primetime.artifacts import programs
from primetime.core.errors import PrimetimeError
from primetime.core.files import write_text
from primetime.core.messages.progress import Progress
from primetime.core.processes.tool_environment import JAVA_OPTIONS

_GLOBAL_SETTINGS = Path("/etc/maven/settings.xml")
# Java's optimizing compiler would take half of the CPU time. But without it, decrypting the downloads takes as much.
_OPTIMIZED = """[
    {match: ["com/sun/crypto/*.*", "sun/security/*.*"], c2: {Exclude: false}},
    {match: "*.*", c2: {Exclude: true}}
]"""
_QUICK = (
    "-XX:+IgnoreUnrecognizedVMOptions",
    "-XX:+UnlockDiagnosticVMOptions",
    "-XX:CompilerDirectivesFile=optimized.json",
)
# Of the user's options, Maven gets only properties and files of settings, which name mirrors, proxies and certificates.
_PROPERTY = re.compile(r"""(?<!\S)-D(?:"[^"]*"|'[^']*'|\S)+""")
_SETTINGS = re.compile(r"(?<!\S)(?:-g?s ?|--(?:global-)?settings[ =]|-D)\S+")
_INHERITED = "inherited.options"
_STORE_PASSWORD = "changeit"  # Java's default; the store has only public certificates


def is_available() -> bool:
    """Whether Maven is installed or can be fetched."""
    return bool(shutil.which("mvn")) or not programs.obstacle()


def command(scratch: Path, progress: Progress = lambda _: None) -> list[str]:
    """Return Maven's command line for the folder `scratch`. Raises PrimetimeError."""
    (scratch / "optimized.json").write_text(_OPTIMIZED)
    _write_inherited_properties(scratch / _INHERITED)
    arguments = " ".join(_SETTINGS.findall(os.environ.get("MAVEN_ARGS", ""))).split()
    if shutil.which("mvn"):
        has_java = Path(os.environ.get("JAVA_HOME", ""), "bin/java").exists()
        return [
            "env",
            *(() if has_java else ("-u", "JAVA_HOME")),
            f"MAVEN_OPTS={' '.join([*_QUICK, f'@{_INHERITED}'])}",
            "mvn",
            *arguments,
        ]
    if not is_available():
        raise PrimetimeError("mvn is not installed on this machine", "run brew, dnf or apt install maven")
    folder = programs.JAVA.ensure(progress)
    home, store = folder / "root/usr/share/maven", scratch / "authorities.p12"
    store.write_bytes(_trust_store(authorities()))
    properties = {
        "maven.home": home,
        "maven.multiModuleProjectDirectory": scratch,
        "classworlds.conf": home / "bin/m2.conf",
        "user.home": Path.home(),
        "java.io.tmpdir": scratch,
        "javax.net.ssl.trustStore": store,
        "javax.net.ssl.trustStorePassword": _STORE_PASSWORD,
        **_proxy_properties(),
    }
    return [
        *(str(folder / "bin/java"), *_QUICK, "-XX:-UsePerfData"),
        *(f"-D{name}={value}" for name, value in properties.items()),
        f"@{_INHERITED}",
        *("-cp", f"{home}/boot/*", "org.codehaus.plexus.classworlds.launcher.Launcher"),
        *(["--global-settings", str(_GLOBAL_SETTINGS)] if _GLOBAL_SETTINGS.is_file() else []),
        *arguments,
    ]


def _write_inherited_properties(file: Path) -> None:
    """Java reads them from a file of arguments, because they may have a proxy's password."""
    given = " ".join(os.environ.get(name, "") for name in (*JAVA_OPTIONS, "MAVEN_OPTS"))
    properties = shlex.split(" ".join(_PROPERTY.findall(given)))
    write_text(file, "".join(f"{json.dumps(each, ensure_ascii=False)}\n" for each in properties), mode=0o600)


def authorities() -> list[bytes]:
    """Return the certificates that Python trusts, as DER. Raises PrimetimeError if there are none."""
    context = ssl.create_default_context()
    if folder := ssl.get_default_verify_paths().capath:  # which OpenSSL reads only when it needs a certificate
        for file in Path(folder).glob("*.[0-9]"):
            with suppress(OSError):
                context.load_verify_locations(file)
    if certificates := context.get_ca_certs(binary_form=True):
        return certificates
    raise PrimetimeError("Python trusts no certificate authority", "install ca-certificates, or set SSL_CERT_FILE")


def _proxy_properties() -> dict[str, str]:
    """Translate https_proxy and its relatives, which pip and apt obey and Java does not."""
    proxies, properties = getproxies(), dict[str, str]()
    for scheme in proxies.keys() & {"http", "https"}:
        proxy = urlsplit(f"//{proxies[scheme].rpartition('://')[2]}")
        direct = proxies.get("no", "").replace(",", " ").split()
        properties |= {
            f"{scheme}.proxyHost": proxy.hostname or "",
            f"{scheme}.proxyPort": str(proxy.port or 80),
            "http.nonProxyHosts": "|".join(f"*{host.lstrip('*')}" for host in direct),
            "aether.connector.http.useSystemProperties": "true",
        }
    return properties


def _trust_store(certificates: Sequence[bytes]) -> bytes:
    """Return DER certificates as a Java trust store. An installed Java gets its own from a package's script."""
    from cryptography import x509  # imported late: slow, and most commands do not need it
    from cryptography.hazmat.primitives.serialization import BestAvailableEncryption, pkcs12

    entries = []
    with warnings.catch_warnings(action="ignore"):  # some public authorities have the serial number 0
        for number, der in enumerate(certificates):
            entries.append(pkcs12.PKCS12Certificate(x509.load_der_x509_certificate(der), str(number).encode()))
        return pkcs12.serialize_java_truststore(entries, BestAvailableEncryption(_STORE_PASSWORD.encode()))
