"""Python: wheels from `requirements.lock` or `requirements.txt` for the hosts' Python, so that no host compiles."""

from __future__ import annotations

import re
import shutil

from primetime.artifacts import bundle
from primetime.artifacts.release.runtime import Building, Runtime
from primetime.core import distributions, inputs

LOCKS = ("requirements.lock", "requirements.txt")
_SHEBANG = re.compile(rb"#!.*python[0-9.]*.*\n")
# lines that refer to files, whose contents may change
_NAMES_OTHERS = re.compile(r"^\s*(-r|-c|-e|--requirement|--constraint|--editable|\.)", re.M)


def _bring(building: Building) -> None:
    version = distributions.python(building.debian)
    lock = next((building.source / lock for lock in LOCKS if (building.source / lock).is_file()), None)
    if lock:
        building.progress(f"installing the wheels of {lock.name} for Python {version}")
        if _NAMES_OTHERS.search(inputs.read_bytes(lock, "a list of requirements").decode(errors="replace")):
            bundle.install_wheels(building.vendor, lock, version, hashed=False)
        else:
            shutil.copytree(bundle.wheels(lock, version, hashed=False), building.vendor, dirs_exist_ok=True)
    programs = building.vendor / "bin"
    programs.mkdir(exist_ok=True)
    for program in programs.iterdir():  # pip writes the path of the Python that it ran with
        program.write_bytes(_SHEBANG.sub(f"#!/usr/bin/python{version}\n".encode(), program.read_bytes(), count=1))
        program.chmod(0o755)
    (programs / "python").unlink(missing_ok=True)
    (programs / "python").symlink_to(f"/usr/bin/python{version}")


PYTHON = Runtime(
    LOCKS,
    _bring,
    {
        "PATH": "$here/vendor/bin:$PATH",
        "PYTHONPATH": "$here/app:$here/vendor",
        "PYTHONUNBUFFERED": "1",
        "PYTHONDONTWRITEBYTECODE": "1",
    },
    needs_mark=False,
    version=2,
)
