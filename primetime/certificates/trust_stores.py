"""Adds this machine's own CA to the trust stores of the system and of browsers (NSS).

https://chromium.googlesource.com/chromium/src/+/main/docs/linux/cert_management.md
"""

from __future__ import annotations

import os
import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

from primetime.core import error_text
from primetime.core.errors import PrimetimeError
from primetime.core.waiting import stretch

NAME = "primetime demos"
SYSTEM = Path("/usr/local/share/ca-certificates/primetime-demos.crt")
DATABASE = "cert9.db"
_SANDBOXES = (
    *(f"snap/{browser}/{folder}" for browser in ("chromium", "firefox") for folder in ("common", "current")),
    *(f".var/app/{browser}" for browser in ("org.chromium.Chromium", "com.google.Chrome", "org.mozilla.firefox")),
)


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
    if not any(folder.is_dir() for folder in _chromium_stores()):
        _chromium_stores()[0].mkdir(parents=True, mode=0o700)  # every version reads it, and it hides no other
    done = [_add(pem, folder) for folder in _browsers()]
    if not any(_firefox_profiles()):
        done.append("skipped Firefox, which has no profile: if you use it, start it once and run this command again")
    return done + _hidden_store()


def _add(pem: str, folder: Path) -> str:
    if not (folder / DATABASE).exists():
        _run("certutil", "-N", "--empty-password", "-d", f"sql:{folder}")
    _run("certutil", "-A", "-n", NAME, "-t", "C,,", "-d", f"sql:{folder}", text=pem)
    return f"added to the browser's trust store in {folder}"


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
    return (done or ["not found in any trust store"]) + _hidden_store()


def _browsers() -> list[Path]:
    """The existing stores of Chromium and of Firefox's profiles, each once."""
    stores = [*_chromium_stores(), *_in_sandboxes(".pki/nssdb", ".local/share/pki/nssdb", "data/pki/nssdb")]
    return list(dict.fromkeys(folder.resolve() for folder in (*stores, *_firefox_profiles()) if folder.is_dir()))


def _chromium_stores() -> tuple[Path, Path]:
    """The old store and the new one. Since version 146, Chromium uses the new one unless the old one exists."""
    return Path.home() / ".pki/nssdb", _xdg_folder("XDG_DATA_HOME", ".local/share") / "pki/nssdb"


def _hidden_store() -> list[str]:
    """Earlier versions created the old store beside the new one. It may have got the user's keys since, so it stays."""
    old, new = _chromium_stores()
    if not (old.is_dir() and (new / DATABASE).exists()) or old.samefile(new):
        return []
    return [f"Chromium ignores {new} while {old} exists: if it misses your own certificates, rename {old}"]


def _firefox_profiles() -> Iterator[Path]:
    """Since version 147, new profiles are in the folder for configuration. profiles.ini may name any other."""
    tops = [Path.home() / ".mozilla/firefox", _xdg_folder("XDG_CONFIG_HOME", ".config") / "mozilla/firefox"]
    for top in (*tops, *_in_sandboxes(".mozilla/firefox", ".config/mozilla/firefox", "config/mozilla/firefox")):
        index = top / "profiles.ini"
        named = re.findall(r"(?m)^Path=(.+)", index.read_text(errors="replace")) if index.is_file() else []
        folders = {*top.glob("*"), *(top / name for name in named)}
        yield from sorted(folder for folder in folders if (folder / DATABASE).exists())


def _in_sandboxes(*paths: str) -> list[Path]:
    """These paths in the homes that Snap and Flatpak give to browsers."""
    return [Path.home() / home / path for home in _SANDBOXES for path in paths]


def _xdg_folder(variable: str, default: str) -> Path:
    folder = Path(os.environ.get(variable, ""))
    return folder if folder.is_absolute() else Path.home() / default


def _run(*command: str, text: str = "") -> None:
    try:
        done = subprocess.run(command, input=text, capture_output=True, text=True, timeout=stretch(60))
    except (OSError, subprocess.TimeoutExpired) as error:
        raise PrimetimeError(f"{command[0]}: {error_text.describe(error)}") from error
    if done.returncode:
        raise PrimetimeError(f"{command[0]} failed with exit code {done.returncode}: {done.stderr.strip()[-300:]}")
