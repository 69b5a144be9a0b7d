"""Node: `npm ci` installs package-lock.json, then the `build` script of package.json runs if there is one."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
from pathlib import Path

from primetime.artifacts.release.runtime import Building, Runtime
from primetime.core import inputs
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.subprocesses import dies_with_parent

_QUIET = ("--no-audit", "--no-fund", "--no-update-notifier", "--loglevel=error")
_DEFAULTS = ("--global=false", "--dry-run=false", "--package-lock=true", "--bin-links=true")  # whatever ~/.npmrc says


def _bring(building: Building) -> None:
    if shutil.which("npm") is None:
        raise PrimetimeError("npm is not installed on this machine, and Node apps need it", hint="run apt install npm")
    package = building.tree / "package.json"
    try:
        scripts = json.loads(inputs.read_bytes(package, "npm's package.json")).get("scripts") or {}
    except (OSError, ValueError, AttributeError) as error:
        raise UsageError(f"{building.source / package.name} cannot be read: {error}", hint="correct it") from None
    building.progress("installing the packages of package-lock.json")
    if "build" in scripts:
        _npm(building, "ci", "--ignore-scripts", "--include=dev")  # also with NODE_ENV=production
        building.progress("running the app's `build` script")
        _npm(building, "run", "build")
        _npm(building, "prune", "--omit=dev", "--ignore-scripts")
    else:
        _npm(building, "ci", "--ignore-scripts", "--omit=dev")
    for recipe in (building.tree / "node_modules").glob("**/binding.gyp"):
        if not any((recipe.parent / built).is_dir() for built in ("prebuilds", "build")):
            _refuse_compiled(recipe.parent.relative_to(building.tree / "node_modules"))


def _refuse_compiled(package: Path) -> None:
    raise UsageError(
        f"the package {package} must be compiled when it is installed, and hosts have no compiler",
        hint="use a package that includes its binaries",
    )


def _npm(building: Building, *words: str) -> None:
    done = subprocess.run(
        dies_with_parent(["npm", *words, *_QUIET, *_DEFAULTS]),
        cwd=building.tree,
        env={**os.environ, "TMPDIR": str(building.vendor)},
        capture_output=True,
        text=True,
        stdin=subprocess.DEVNULL,
    )
    for leftover in building.vendor.iterdir():  # npm's temporary files
        shutil.rmtree(leftover) if leftover.is_dir() else leftover.unlink()
    if done.returncode:
        tail = "\n".join((done.stderr or done.stdout).splitlines()[-8:])
        raise PrimetimeError(
            f"npm {words[0]} failed for {building.source}. Fix this and run the command again. npm's output:\n{tail}"
        )


NODE = Runtime(
    ("package-lock.json",),
    _bring,
    {"PATH": "$here/app/node_modules/.bin:$PATH", "NODE_ENV": "production"},
)
