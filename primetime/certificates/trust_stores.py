"""Adds this machine's own CA to the trust stores of the system and of browsers (NSS).

https://chromium.googlesource.com/chromium/src/+/main/docs/linux/cert_management.md
"""

from __future__ import annotations

import os
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

from primetime.core import error_text
from primetime.core.errors import PrimetimeError
from primetime.core.waiting import stretch

NAME = "primetime demos"
SYSTEM = Path("/usr/local/share/ca-certificates/primetime-demos.crt")


def trust(pem: str) -> list[str]:
    """Add a CA certificate to all trust stores. Returns a sentence for each result."""
    return [_in_system(pem), *in_browsers(pem)]


def _in_system(pem: str) -> str:
    if os.geteuid() != 0:
        return "skipped the system's trust store, which needs root"
    SYSTEM.write_text(pem)
    _run("update-ca-certificates")
    return "added to the system's trust store, for curl, Python and others"


def in_browsers(pem: str) -> list[str]:
    """Add a CA certificate to the trust stores of the user's browsers."""
    if not shutil.which("certutil"):
        return ["skipped browsers: run apt install libnss3-tools, then this command again"]
    done = []
    (Path.home() / ".pki" / "nssdb").mkdir(parents=True, exist_ok=True, mode=0o700)
    for folder in _browsers():
        if not (folder / "cert9.db").exists():
            _run("certutil", "-N", "--empty-password", "-d", f"sql:{folder}")
        _run("certutil", "-A", "-n", NAME, "-t", "C,,", "-d", f"sql:{folder}", text=pem)
        done.append(f"added to the browser's trust store in {folder}")
    return done


def forget() -> list[str]:
    """Remove the CA from all trust stores."""
    done = []
    if SYSTEM.exists():
        try:
            SYSTEM.unlink()
        except PermissionError:
            raise PrimetimeError(f"cannot remove {SYSTEM}", hint="run this as root") from None
        _run("update-ca-certificates", "--fresh")
        done.append("removed from the system's trust store")
    for folder in _browsers() if shutil.which("certutil") else ():
        if subprocess.run(["certutil", "-D", "-n", NAME, "-d", f"sql:{folder}"], capture_output=True).returncode == 0:
            done.append(f"removed from the browser's trust store in {folder}")
    return done or ["not found in any trust store"]


def _browsers() -> Iterator[Path]:
    """The databases of Chromium and of Firefox's profiles."""
    if (chromium := Path.home() / ".pki" / "nssdb").is_dir():
        yield chromium
    for database in sorted((Path.home() / ".mozilla" / "firefox").glob("*/cert9.db")):
        yield database.parent


def _run(*command: str, text: str = "") -> None:
    try:
        done = subprocess.run(command, input=text, capture_output=True, text=True, timeout=stretch(60))
    except (OSError, subprocess.TimeoutExpired) as error:
        raise PrimetimeError(f"{command[0]}: {error_text.describe(error)}") from error
    if done.returncode:
        raise PrimetimeError(f"{command[0]} failed with exit code {done.returncode}: {done.stderr.strip()[-300:]}")
