"""The Python packages that a project's roles import, from its roles/requirements.txt.

They are installed into the cache, and come after primetime's own packages: every role gets primetime's pyinfra.
"""

from __future__ import annotations

import hashlib
import re
import sys
import sysconfig
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import TypeVar

from primetime.core.build_once import build_once
from primetime.core.downloads.pip import run_pip
from primetime.core.downloads.requirement_lists import RequirementList, read_lines
from primetime.core.paths import REPO, cache, project
from primetime.core.project_folder import project_modules

FILE = "roles/requirements.txt"
OWN_LOCK = REPO / "requirements" / "run.lock"

T = TypeVar("T")


def activate() -> None:
    """Make them and the project's modules importable. Installs them at first use; PrimetimeError if pip fails."""
    # An instance on EC2 has them with primetime's own.
    if is_listed() and not project_modules.is_bundled() and (site := str(ensure() / "site")) not in sys.path:
        own = str(project())  # its files must not hide a package
        sys.path.insert(len(sys.path) - (sys.path[-1] == own), site)
    project_modules.make_importable()


def run_with(code: Callable[[], T]) -> T:
    """Run a project's declarations, and install the packages if they miss one.

    Every command reads the declarations. Those that need no package must work without pip's index.
    """
    project_modules.make_importable()
    if is_listed() and not install_folder().exists():
        with suppress(ModuleNotFoundError):
            return code()
    activate()
    return code()


def conflicts() -> Iterator[str]:
    """A sentence for each listed version that primetime's own one replaces."""
    if not is_listed():
        return
    from packaging.requirements import InvalidRequirement, Requirement
    from packaging.utils import canonicalize_name

    own = {canonicalize_name(name): pin for name, pin in re.findall(r"(?m)^([\w-]+)==(\S+)", OWN_LOCK.read_text())}
    for file in _requirement_list().files():
        for line in read_lines(file):
            with suppress(InvalidRequirement):
                wanted = Requirement(line.partition(" --")[0].rstrip("\\ "))
                if (version := own.get(canonicalize_name(wanted.name))) and version not in wanted.specifier:
                    yield f"{file}: it lists {wanted}, but your code gets primetime's {wanted.name} {version}"


def folders() -> list[str]:
    """The entries of PYTHONPATH with which another process finds them."""
    return [str(ensure() / "site")] if is_listed() else []


def is_listed() -> bool:
    """Whether the project lists any package."""
    file = project() / FILE
    return file.is_file() and any(read_lines(file))


def _requirement_list() -> RequirementList:
    return RequirementList(project() / FILE, project())


def list_sources() -> list[Path]:
    """The lists, and the files of the packages that they name by a path."""
    return _requirement_list().inputs() if is_listed() else []


def sources_digest() -> bytes:
    """A hash of the lists, and of the packages that they name by a path. Empty without packages."""
    return _requirement_list().digest() if is_listed() else b""


def install_folder() -> Path:
    """The folder that `ensure` builds, whether it exists or not."""
    environment = f"{sysconfig.get_config_var('SOABI')} {OWN_LOCK.read_text()}".encode()
    return cache() / "role-packages" / hashlib.sha256(environment + sources_digest()).hexdigest()[:12]


def ensure() -> Path:
    """The folder with their wheels, their versions, and `site`, where they are unpacked for this machine."""
    file = project() / FILE
    own = OWN_LOCK.read_text()

    def build(scratch: Path) -> Path:
        made = scratch / "made"
        fresh = (
            ["--no-cache-dir"] if any(_requirement_list().local_sources()) else []
        )  # pip knows a built archive only by its path
        wheel = ["wheel", *fresh, "--wheel-dir", str(made / "wheels")]  # also builds sources
        run_pip(wheel, file, scratch, base=project())
        names = {name.replace("-", "_") for name in re.findall(r"(?m)^([\w-]+)==", own)}
        wheels = [path for path in sorted(made.glob("wheels/*")) if path.name.partition("-")[0].lower() not in names]
        (made / "versions.txt").write_text("".join("==".join(path.name.split("-")[:2]) + "\n" for path in wheels))
        options = ["--no-deps", "--no-index", "--find-links", str(made / "wheels"), "--target", str(made / "site")]
        run_pip(["install", *options], made / "versions.txt", scratch)
        return made

    return build_once(install_folder(), build)
