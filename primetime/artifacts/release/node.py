"""Node: `npm ci` installs package-lock.json, then the `build` script of package.json runs if there is one."""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from primetime.artifacts.release import command, versions
from primetime.artifacts.release.runtime import Building, Plan, Runtime
from primetime.core import architectures
from primetime.core.downloads.download_errors import download_error, is_network_failure
from primetime.core.errors import PrimetimeError, Problem, UsageError
from primetime.core.parsing import inputs
from primetime.core.processes.subprocesses import dies_with_parent

_QUIET = ("--no-audit", "--no-fund", "--no-update-notifier", "--loglevel=error")
_DEFAULTS = ("--global=false", "--dry-run=false", "--package-lock=true", "--bin-links=true")  # whatever ~/.npmrc says
_NEVER_RUN = ("preinstall", "install", "postinstall", "prepare", "heroku-prebuild", "heroku-postbuild")
_VARIABLES = {"NODE_ENV": "production"}
_CHOOSING_NPM = 10  # earlier ones ignore --cpu and --os
_OUT_OF_SYNC = re.compile(r"(?m)^npm \S+ ((?:Invalid: lock file|Missing: ).*)")
_SHOWN_LINES = 8
_STAND_IN = Path(__file__).with_name("npm.sh")


def _read_json(path: Path) -> dict[str, Any]:
    try:
        return dict(json.loads(inputs.read_bytes(path, f"npm's {path.name}")))
    except (OSError, ValueError, TypeError) as error:
        raise UsageError(f"{path} cannot be read: {error}", hint="correct it") from None


def _scripts(folder: Path) -> dict[str, str]:
    return _read_json(folder / "package.json").get("scripts") or {}


def _usual_build(folder: Path) -> str:
    return "npm run build" if "build" in _scripts(folder) else ""


def _find_unmet(plan: Plan) -> Iterator[Problem]:
    folder, debian = plan.source, plan.debian
    for name in (".nvmrc", ".node-version"):
        yield from versions.check_pin(folder / name, "Node", debian, digits=1)
    package = _read_json(folder / "package.json")
    askers = {"engines.node of package.json": package}
    if (lock := folder / "package-lock.json").stat().st_size <= inputs.MAX_BYTES:
        locked = _read_json(lock).get("packages", {})
        for name in package.get("dependencies") or {}:
            askers[f"the package {name}"] = locked.get(f"node_modules/{name}", {})
    for asker, declared in askers.items():
        if isinstance(engines := declared.get("engines"), dict):
            yield from versions.check_range(asker, str(engines.get("node", "")), "Node", debian)
    skipped = [name for name in _NEVER_RUN if name in _scripts(folder)]
    if skipped and plan.is_usual:
        line = " && ".join(f"npm run {name}" for name in [*skipped, *(["build"] if plan.command else [])])
        yield Problem(
            f"{', '.join(skipped)} of package.json does not run", f"if needed, add to the Procfile build: {line}"
        )


def _bring(building: Building) -> None:
    if shutil.which("npm") is None:
        raise PrimetimeError("npm is not installed on this machine, and Node apps need it", hint="run apt install npm")
    _require_choosing_npm(building)
    building.progress("installing the packages of package-lock.json")
    _add_npm(building.vendor / "bin")
    cpu = "arm64" if building.context.is_arm64 else "x64"
    for_hosts = ("--omit=dev", "--os=linux", f"--cpu={cpu}", "--libc=glibc")  # packages with binaries come in variants
    if building.command:
        _npm(building, "ci", "--include=dev")  # also with NODE_ENV=production
        if building.is_usual:
            command.run_with_own_tools(building, (*_QUIET, *_DEFAULTS), _VARIABLES)
        else:
            command.run(building)
        _npm(building, "prune", *for_hosts)
    else:
        _npm(building, "ci", *for_hosts)
    _refuse_uncompiled(building.tree / "node_modules")


def _require_choosing_npm(building: Building) -> None:
    """Raise UsageError if the hosts differ from this machine, and its npm can only install packages for itself."""
    if sys.platform == "linux" and architectures.local() == building.context.architecture:
        return
    version = subprocess.run(["npm", "--version"], capture_output=True, text=True).stdout.strip()
    if not versions.is_in_range(version or "0", f">={_CHOOSING_NPM}"):
        problem = f"npm {version} cannot install packages for Linux on {building.context.architecture}"
        raise UsageError(problem, hint=f"install npm {_CHOOSING_NPM} or later")


def _add_npm(programs: Path) -> None:
    programs.mkdir()
    shutil.copyfile(_STAND_IN, programs / "npm")
    (programs / "npm").chmod(0o755)
    (programs / "npx").symlink_to("npm")


def _refuse_uncompiled(modules: Path) -> None:
    """npm compiles a package that has binding.gyp at its top, unless it or its optional packages bring binaries."""
    for recipe in modules.glob("**/binding.gyp"):
        package = recipe.parent
        is_top = (package.parent.parent if package.parent.name.startswith("@") else package.parent).name == modules.name
        if not is_top or any((package / built).is_dir() for built in ("prebuilds", "build")):
            continue
        if not _read_json(package / "package.json").get("optionalDependencies"):
            raise UsageError(
                f"the package {package.relative_to(modules)} must be compiled when it is installed, and hosts have no "
                "compiler",
                hint="use a package that includes its binaries",
            )


def _npm(building: Building, *words: str) -> None:
    """It runs no script, and installs only what is locked, so it may have the shell's variables for a registry."""
    temporary = building.root / "npm-tmp"
    temporary.mkdir(exist_ok=True)
    done = subprocess.run(
        dies_with_parent(["npm", *words, "--ignore-scripts", *_QUIET, *_DEFAULTS]),
        cwd=building.tree,
        env={**os.environ, "TMPDIR": str(temporary)},
        capture_output=True,
        text=True,
        stdin=subprocess.DEVNULL,
    )
    if done.returncode:
        output = done.stderr or done.stdout
        problem = f"npm {words[0]} failed for {building.source}"
        if is_network_failure(output):
            raise download_error(problem, output, is_preparable=False)
        if differences := _OUT_OF_SYNC.findall(output):
            lines = [*differences[:_SHOWN_LINES], "package-lock.json must match package.json"]
            raise UsageError("\n".join([f"{problem}:", *lines]), hint=f"run npm install in {building.source}")
        tail = "\n".join(output.splitlines()[-_SHOWN_LINES:])
        raise PrimetimeError(f"{problem}. Fix this and run the command again. npm's output:\n{tail}")


NODE = Runtime(
    ("package-lock.json",),
    _bring,
    "$here/app/node_modules/.bin:$PATH:$here/vendor/bin",  # a real npm comes first
    _VARIABLES,
    version=3,
    other_inputs=lambda folder: _STAND_IN.read_bytes(),
    usual_build=_usual_build,
    find_unmet=_find_unmet,
)
