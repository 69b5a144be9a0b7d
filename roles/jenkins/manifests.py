"""Checks a set of plugins by the manifests in their archives, as Jenkins' PluginWrapper does when it loads them."""

from __future__ import annotations

import re
import zipfile
from collections.abc import Mapping
from pathlib import Path


def problems(archives: Mapping[str, Path], core: str = "") -> list[str]:
    """A sentence for each reason why a plugin would not load. `core` is Jenkins' version, or empty if it is unknown."""
    manifests = {name: _read(archive) for name, archive in archives.items()}
    versions = {name: manifest.get("Plugin-Version", "") for name, manifest in manifests.items()}
    found = [f"{name} is no plugin: its archive has no manifest" for name in versions if not versions[name]]
    for name, manifest in manifests.items():
        if core and is_older(core, needed := manifest.get("Jenkins-Version", "0")):
            found.append(f"{name} needs Jenkins {needed}, not {core}")
        for dependency in filter(None, manifest.get("Plugin-Dependencies", "").split(",")):
            other, _, rest = dependency.partition(":")
            needed, _, options = rest.partition(";")
            if other not in versions and "resolution:=optional" not in options.lower():
                found.append(f"{name} needs {other} {needed}, which is not in the lock file")
            elif versions.get(other) and is_older(versions[other], needed):
                found.append(f"{name} needs {other} {needed}, not {versions[other]}")
    return found


def is_older(version: str, other: str) -> bool:
    """Compares the numbers up to the first letter: `4.5.14-269.vfa_23` has 4.5.14, then 269."""
    return _numbers(version) < _numbers(other)


def _numbers(version: str) -> list[list[int]]:
    parts = re.split(r"[^\d.-]", version)[0].split("-")
    numbers = []
    for part in filter(None, parts):
        without_last_zeros = re.sub(r"(\.0+)*\.?$", "", part)
        numbers.append([int(number) for number in re.findall(r"\d+", without_last_zeros)])
    return numbers


def _read(archive: Path) -> dict[str, str]:
    """The main section of the manifest; empty without one. A line that starts with a space continues the one before."""
    try:
        with zipfile.ZipFile(archive) as opened:
            text = opened.read("META-INF/MANIFEST.MF").decode(errors="replace").replace("\r\n", "\n")
    except (zipfile.BadZipFile, KeyError):
        return {}
    lines = text.replace("\n ", "").partition("\n\n")[0].splitlines()
    return {key: value for key, _, value in (line.partition(": ") for line in lines)}
