"""Runs uv, in its locked version.

It reads its own configuration files. Of this machine's variables, it gets only those that say how to reach an index.
"""

from __future__ import annotations

import ast
import functools
import hashlib
import os
import re
import subprocess
import sys
import sysconfig
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from zipfile import ZipFile

from primetime.core.build_once import build_once
from primetime.core.downloads.download_errors import download_error
from primetime.core.downloads.pip import run_pip
from primetime.core.errors import PrimetimeError
from primetime.core.paths import REPO, cache
from primetime.core.processes.subprocesses import dies_with_parent

LOCK = REPO / "requirements" / "installer.lock"
PYPI = "https://pypi.org/simple"
_PASSED_ON = re.compile(
    r"PATH|HOME|NETRC|SSH_AUTH_SOCK|GIT_(SSH\w*|ASKPASS)|XDG_\w+|SSL_\w+|(?i:(https?|all|no)_proxy)"
    r"|UV_((DEFAULT_|EXTRA_)?INDEX\w*|FIND_LINKS|HTTP_\w+|INSECURE_HOST|KEYRING_PROVIDER|OFFLINE)"
)
_OF_PIP = {"cert": "SSL_CERT_FILE", "client-cert": "SSL_CLIENT_CERT", "proxy": "ALL_PROXY"}
_UNREACHABLE = re.compile(r"error sending request|invalid peer certificate|\b40[137] \w+|Network connectivity")
_SHOWN_LINES = 20


class Failed(PrimetimeError):
    """uv has refused its input."""


@dataclass(frozen=True)
class Indexes:
    """The indexes of an app. As in pip, a `main` one that uv finds in its input replaces that of the machine.

    uv takes a package from the first index that has its name. It asks `first`, the extra ones, and then the main one.
    `links` are folders of wheels. With `takes_extra` false, pip's extra indexes are not asked.
    """

    main: str = ""
    first: Sequence[str] = ()
    links: Sequence[str] = ()
    takes_extra: bool = True


def is_pypi(address: str) -> bool:
    return bool(re.fullmatch(r"https://pypi\.(python\.)?org/simple/?", address))


def path() -> Path:
    """The program in the cache, whether it exists or not."""
    digest = hashlib.sha256(sysconfig.get_platform().encode() + LOCK.read_bytes())
    return cache() / "uv" / f"uv-{digest.hexdigest()[:12]}"


def ensure() -> Path:
    """Return the program; download it if it is not cached. PrimetimeError if pip fails."""

    def fetch(scratch: Path) -> Path:
        run_pip(["download", "--require-hashes", "--only-binary=:all:", "--dest", str(scratch)], LOCK, scratch)
        [wheel] = scratch.glob("*.whl")
        with ZipFile(wheel) as archive:
            [name] = (name for name in archive.namelist() if name.endswith("/scripts/uv"))
            program = Path(archive.extract(name, scratch))
        program.chmod(0o755)
        return program

    return build_once(path(), fetch)


def run(words: Sequence[str], folder: Path, scratch: Path, problem: str, variables: Mapping[str, str] = {}) -> str:
    """Run uv in a folder, and return its output. An error begins with `problem`, and is Failed unless of the network.

    A killed uv leaves its temporary files in `scratch`, which the caller removes.
    """
    environment = {name: value for name, value in os.environ.items() if _PASSED_ON.fullmatch(name)}
    environment |= {"TMPDIR": str(scratch), "UV_CACHE_DIR": str(path().with_name("cache")), **variables}
    done = subprocess.run(
        dies_with_parent(
            [str(ensure()), *words, "--quiet", "--color=never", "--no-python-downloads", "--system-certs"]
        ),
        cwd=folder,
        env=environment,
        capture_output=True,
        text=True,
        errors="replace",
        stdin=subprocess.DEVNULL,
    )
    if not done.returncode:
        return done.stdout
    if _UNREACHABLE.search(done.stderr):
        raise download_error(problem, done.stderr, is_preparable=False)
    tail = "\n".join(done.stderr.strip().splitlines()[-_SHOWN_LINES:])
    raise Failed(f"{problem}. uv's output:\n{tail}")


def read_pip_settings() -> dict[str, str]:
    """pip's settings for an installation, from its files and variables. uv does not read these."""
    listed = _list_pip_settings(frozenset(os.environ.items()))
    settings = {}
    for section in ("global", "install", ":env:"):  # the last one wins
        for name, value in re.findall(rf"(?m)^{section}\.([\w-]+)=(.*)", listed):
            settings[name] = ast.literal_eval(value)
    return settings


@functools.cache
def _list_pip_settings(environment: frozenset[tuple[str, str]]) -> str:
    command = [sys.executable, "-Pm", "pip", "config", "list"]
    return subprocess.run(command, env=dict(environment), capture_output=True, text=True).stdout


def as_variables(pip_settings: Mapping[str, str], own: Indexes) -> dict[str, str]:
    """uv's variables for pip's proxy, certificates and indexes. An address may have a password, so it is no option."""
    main = own.main or pip_settings.get("index-url", "")
    extra = pip_settings.get("extra-index-url", "").split() if own.takes_extra else []
    first = [*own.first, *os.environ.get("UV_INDEX", "").split()]
    if any(map(is_pypi, extra)):  # anybody can publish there, so it comes last
        first += [address for address in (*extra, main) if address and not is_pypi(address)]
    links = [*own.links, *_list_links(pip_settings), os.environ.get("UV_FIND_LINKS", "")]
    variables = {variable: pip_settings.get(name, "") for name, variable in _OF_PIP.items()}
    variables["UV_INDEX"] = " ".join(first)
    variables["UV_EXTRA_INDEX_URL"] = " ".join(extra)
    variables["UV_INDEX_URL"] = "" if own.main else main
    variables["UV_FIND_LINKS"] = ",".join(filter(None, links))
    return {name: value for name, value in variables.items() if value}


def _list_links(pip_settings: Mapping[str, str]) -> Iterator[str]:
    for place in pip_settings.get("find-links", "").split():
        if "://" in place:
            yield place
        elif Path(place).exists():  # pip only warns of a missing one
            yield Path(place).absolute().as_uri()


def as_options(pip_settings: Mapping[str, str]) -> Iterator[str]:
    """uv's options for those of pip's settings that name no index."""
    if pip_settings.get("no-index", "").lower() in ("1", "true", "yes", "on"):
        yield "--no-index"
    yield from (f"--trusted-host={host}" for host in pip_settings.get("trusted-host", "").split())
