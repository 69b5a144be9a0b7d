"""Passes this machine's apt settings to hosts: Debian sources, proxy, additional certificate authorities.

No mirror is configured here. An image is built from PRIMETIME_DEBIAN_MIRROR, or from this machine's Debian sources, or,
if it has none, from mmdebstrap's default mirror.
"""

from __future__ import annotations

import contextlib
import os
import platform
import re
import tempfile
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from ipaddress import ip_address
from pathlib import Path
from urllib.parse import unquote, urlsplit

from primetime.core.errors import UsageError
from primetime.core.waiting import stretch
from primetime.drivers.nspawn import commands

KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"
MIRROR_VARIABLE = "PRIMETIME_DEBIAN_MIRROR"
APT_FOLDER = Path("/etc/apt")
EXTRA_AUTHORITIES = Path("/usr/local/share/ca-certificates")
_APT_KEYS = re.compile(r'(Acquire::(?:https?::Proxy|Check-Valid-Until|Check-Date|Retries)) "(.*)";')
_ONE_LINE = re.compile(r"deb\s+(?:\[(?P<options>[^]]*)\]\s*)?(?P<uri>\S+)\s+(?P<suite>\S+)\s+(?P<components>.+)")
_SCHEMES = ("http://", "https://")
_AREAS = ("main", "contrib", "non-free", "non-free-firmware")


@dataclass(frozen=True)
class Source:
    """An apt source."""

    uri: str
    suite: str
    components: tuple[str, ...]
    signed_by: str


def machine_sources(release: str) -> list[str]:
    """One-line apt sources for `release`. Empty if this machine knows no Debian mirror."""
    if mirror := os.environ.get(MIRROR_VARIABLE):
        if not mirror.startswith(_SCHEMES) or len(mirror.split()) > 1:
            raise UsageError(f"{MIRROR_VARIABLE} is not a URL", hint="set it to one like http://mirror.example/debian")
        return for_release([Source(mirror, release, ("main",), "")], release, release)
    sources: list[Source] = []
    for path in (APT_FOLDER / "sources.list", *sorted((APT_FOLDER / "sources.list.d").glob("*.list"))):
        if path.exists():
            sources += parse_one_line(path.read_text())
    for path in sorted((APT_FOLDER / "sources.list.d").glob("*.sources")):
        sources += parse_deb822(path.read_text())
    sources = [_from_mirror_list(source) for source in sources]
    system = platform.freedesktop_os_release()
    if system.get("ID") == "debian":
        return for_release(sources, system.get("VERSION_CODENAME", ""), release)
    # On other systems, a source without a keyring is their own, whatever its suite is called.
    return for_release([source for source in sources if source.signed_by], release, release)


def _from_mirror_list(source: Source) -> Source:
    """Replace a `mirror+file:` list, as in Debian's cloud images, by its first mirror."""
    if source.uri.startswith("mirror+file:"):
        with contextlib.suppress(OSError, StopIteration):
            lines = Path(urlsplit(source.uri).path).read_text().splitlines()
            return replace(source, uri=next(line.split()[0] for line in lines if line.startswith(_SCHEMES)))
    return source


def parse_one_line(text: str) -> Iterator[Source]:
    """The `deb` lines of a sources.list."""
    for line in text.splitlines():
        match = _ONE_LINE.fullmatch(line.partition("#")[0].strip())
        if match:
            options = dict(option.partition("=")[::2] for option in (match["options"] or "").split())
            components = tuple(match["components"].split())
            yield Source(match["uri"], match["suite"], components, options.get("signed-by", ""))


def parse_deb822(text: str) -> Iterator[Source]:
    """The enabled binary archives of a .sources file."""
    uncommented = re.sub(r"^#.*\n?", "", text, flags=re.MULTILINE)
    for stanza in re.split(r"\n\s*\n", re.sub(r"\n[ \t]+", " ", uncommented)):
        lines = (line.partition(":") for line in stanza.splitlines())
        fields = {key.strip().lower(): value.strip() for key, _, value in lines}
        if "deb" not in fields.get("types", "").split() or fields.get("enabled", "yes").lower() == "no":
            continue
        components = tuple(fields.get("components", "").split())
        for uri in fields.get("uris", "").split():
            for suite in fields.get("suites", "").split():
                yield Source(uri, suite, components, fields.get("signed-by", ""))


def for_release(sources: Iterable[Source], codename: str, release: str) -> list[str]:
    """The Debian sources of a machine with release `codename`, converted to another release, as one-line sources."""
    lines = []
    for source in sources:
        name, _, kind = source.suite.partition("-")
        ours = name in (codename, "stable", "oldstable") and kind in ("", "updates", "security")
        trusted = not source.signed_by or "debian-archive" in source.signed_by
        areas = [area for area in source.components if area in _AREAS]
        if ours and trusted and "main" in areas and source.uri.startswith(_SCHEMES):
            suite = f"{release}-{kind}" if kind else release
            lines.append(f"deb [signed-by={KEYRING}] {source.uri} {suite} {' '.join(areas)}")
    return list(dict.fromkeys(lines))


def is_mirror_reachable(lines: Iterable[str]) -> bool:
    """Whether the first of these one-line sources can be read with this machine's apt settings."""
    uri, suite = next(iter(lines)).split("] ")[1].split()[:2]
    with tempfile.TemporaryDirectory() as folder:
        command = ["timeout", f"{stretch(10):g}", "/usr/lib/apt/apt-helper", "-o", "Acquire::Retries=0"]
        parts = urlsplit(uri)
        if parts.password:  # every account can read a program's arguments
            uri = parts._replace(netloc=parts.netloc.rpartition("@")[2]).geturl()
            login = f"machine {uri} login {unquote(parts.username or '')} password {unquote(parts.password)}\n"
            Path(folder, "auth.conf").write_text(login)
            command += ["-o", f"Dir::Etc::netrc={folder}/auth.conf"]
        command += ["download-file", f"{uri}/dists/{suite}/InRelease", f"{folder}/InRelease"]
        return commands.attempt(*command).returncode == 0


def machine_apt_options() -> list[str]:
    """This machine's apt settings for access to its mirror, as lines for apt.conf."""
    return apt_options(commands.run("apt-config", "dump") if commands.has("apt-config") else "", os.environ)


def apt_options(dump: str, environment: Mapping[str, str]) -> list[str]:
    """Proxy and date checks from `apt-config dump` and the environment, except proxies on this machine's loopback."""
    options = {
        f"Acquire::{scheme}::Proxy": environment[f"{scheme}_proxy"]
        for scheme in ("http", "https")
        if environment.get(f"{scheme}_proxy")
    }
    for line in dump.splitlines():
        if option := _APT_KEYS.fullmatch(line):
            options[option[1]] = option[2]
    return [f'{key} "{value}";' for key, value in options.items() if not _is_local(value)]


def _is_local(value: str) -> bool:
    host = urlsplit(value).hostname or ""
    try:
        return ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"


def authorities() -> dict[str, str]:
    """Certificate authorities that this machine trusts in addition to Debian's: file name → PEM."""
    return {path.name: path.read_text() for path in sorted(EXTRA_AUTHORITIES.rglob("*.crt"))}
