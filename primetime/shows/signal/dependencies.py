"""Installs numpy and ffmpeg on first use. Only the signal needs them."""

from __future__ import annotations

import hashlib
import importlib
import importlib.util
import os
import shutil
import sys
import sysconfig
from collections.abc import Callable
from pathlib import Path

from primetime.core.build_once import build_once
from primetime.core.downloads.pip import run_pip
from primetime.core.errors import PrimetimeError
from primetime.core.paths import REPO, cache
from primetime.providers.doctor import prerequisites

LOCK = REPO / "requirements" / "signal.lock"
_FFMPEG = ("ffmpeg", "ffprobe")


def ensure_numpy(progress: Callable[[str], None] = lambda _: None) -> None:
    """Make numpy importable: the environment's own, or the locked one in the cache. PrimetimeError if pip fails."""
    os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")  # more threads only wait for each other on blocks this small
    ensure_package("numpy", LOCK, progress)


def ensure_package(name: str, lock: Path, progress: Callable[[str], None]) -> None:
    """Install the packages of `lock` into the cache and add them to `sys.path`, unless `name` is importable."""
    if importlib.util.find_spec(name):
        return

    def install(scratch: Path) -> Path:
        progress(f"first use: installing {name}")
        options = ["--require-hashes", "--no-deps", "--no-compile", "--target", str(scratch / name)]
        run_pip(["install", *options], lock, scratch)
        return scratch / name

    interpreter = f"{sys.implementation.cache_tag} {sysconfig.get_platform()}"
    key = hashlib.sha256(interpreter.encode() + lock.read_bytes()).hexdigest()[:12]
    sys.path.append(str(build_once(cache() / "signal" / f"{name}-{key}", install)))
    importlib.invalidate_caches()


def ensure_ffmpeg(progress: Callable[[str], None] = lambda _: None) -> None:
    """Install Debian's ffmpeg if it is missing. PrimetimeError with the command for it, without root or apt."""
    if all(map(shutil.which, _FFMPEG)):
        return
    has_apt = shutil.which("apt-get")
    if not has_apt or os.geteuid() != 0:
        command = "sudo apt-get install ffmpeg" if has_apt else "brew install ffmpeg"
        hint = f"run '{command}'" if has_apt or sys.platform == "darwin" else "install your system's package ffmpeg"
        raise PrimetimeError("ffmpeg is needed to read sound from files", hint=hint)
    prerequisites.install(["ffmpeg"], progress)
