"""The seconds and CPU seconds of `app build` for an app in Python, beside an earlier revision.

The first build has empty caches, except for the installer itself, and downloads from this machine's index. The next one
follows a change of one source file. Both revisions run on this revision's libraries.
"""

import argparse
import os
import resource
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from bench.revisions import revision
from primetime.artifacts import uv
from primetime.core.errors import PrimetimeError
from primetime.core.paths import REPO, cache
from primetime.core.terminal.console import table

APPS = {
    "small": ("flask", "gunicorn"),
    "large": (
        *("django", "djangorestframework", "django-allauth", "django-cors-headers", "django-filter", "whitenoise"),
        *("django-storages", "drf-spectacular", "celery[redis]", "flower", "psycopg[binary]", "boto3", "pillow"),
        *("sentry-sdk", "gunicorn", "fastapi[standard]", "sqlalchemy", "alembic", "stripe", "cryptography", "lxml"),
    ),
}
SOURCE_FILES = 100
TOPOLOGY = """\
name: builds
provider: nspawn
image: bookworm
shows: [quiz]
app: {name: page, source: page}
groups: {web: {roles: [app/web], count: 1, memory_mb: 256}}
"""


class Took(NamedTuple):
    seconds: float
    cpu_s: float


def children_cpu_s() -> float:
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


def write_app(folder: Path, wanted: tuple[str, ...]) -> int:
    """Write a topology and its app, with a complete list of pinned packages. Returns their number."""
    (app := folder / "page").mkdir(parents=True)
    (folder / "builds.yml").write_text(TOPOLOGY)
    (app / "Procfile").write_text("web: gunicorn page:app\n")
    for number in range(SOURCE_FILES):
        (app / f"view_{number}.py").write_text(f"NUMBER = {number}\n" * 200)
    (folder / "wanted.in").write_text("\n".join(wanted))
    options = ["--python-version=3.11.2", "--python-platform=x86_64-manylinux_2_28", "--only-binary=:all:"]
    options += ["--no-annotate", "--no-header", "--python", sys.executable, "--output-file=page/requirements.txt"]
    settings = uv.read_pip_settings()
    words = ["pip", "compile", "wanted.in", *options, *uv.as_options(settings)]
    uv.run(words, folder, folder, "the packages cannot be pinned", uv.as_variables(settings, uv.Indexes()))
    return len((app / "requirements.txt").read_text().splitlines())


def time_build(code: Path, folder: Path, caches: Path) -> Took:
    variables = {"PYTHONPATH": str(code), "PRIMETIME_CACHE": str(caches), "PIP_CACHE_DIR": str(caches / "pip")}
    variables["PRIMETIME_HOME"] = str(folder / "home")
    command = [sys.executable, "-Pm", "primetime", "app", "build", "-t", "./builds.yml"]
    began = time.monotonic()
    before_s = children_cpu_s()
    done = subprocess.run(command, cwd=folder, env=os.environ | variables, capture_output=True, text=True)
    if done.returncode:
        raise PrimetimeError(f"the build with {code} failed: {done.stderr}")
    return Took(time.monotonic() - began, children_cpu_s() - before_s)


def time_both_builds(code: Path, folder: Path) -> tuple[Took, Took]:
    with tempfile.TemporaryDirectory(dir=folder) as name:
        caches = Path(name)
        installer = caches / uv.path().relative_to(cache())
        installer.parent.mkdir()
        shutil.copy(uv.ensure(), installer)
        first = time_build(code, folder, caches)
        with (folder / "page/view_0.py").open("a") as file:
            file.write("# changed\n")
        return first, time_build(code, folder, caches)


def rows(earlier: Path, scratch: Path, rounds: int) -> Iterator[tuple[str, ...]]:
    for code in (earlier, REPO):  # so that no build compiles primetime's own modules
        write_app(folder := Path(tempfile.mkdtemp(dir=scratch)), ("six",))
        time_both_builds(code, folder)
    for name, wanted in APPS.items():
        packages = write_app(scratch / name, wanted)
        taken: dict[Path, list[tuple[Took, Took]]] = {earlier: [], REPO: []}
        for _ in range(rounds):
            for code, times in taken.items():
                times.append(time_both_builds(code, scratch / name))
        for index, build in enumerate(("first", "after a change")):
            then, now = (median([pair[index] for pair in times]) for times in taken.values())
            ratios = (now.seconds / then.seconds, now.cpu_s / then.cpu_s)
            yield str(packages), build, *(f"{figure:.2f}" for figure in (then.seconds, now.seconds, *ratios))


def median(times: list[Took]) -> Took:
    return Took(*map(statistics.median, zip(*times, strict=True)))


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench/builds", description=__doc__.partition("\n")[0])
    parser.add_argument("revision", help="the earlier revision")
    parser.add_argument("--rounds", type=int, default=3, help="the median of these counts (default: %(default)s)")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as scratch, revision(arguments.revision, Path(scratch)) as earlier:
        results = list(rows(earlier, Path(scratch), max(1, arguments.rounds)))
    print(table(results, ("packages", "build", arguments.revision, "now", "ratio", "ratio of CPU time")))


if __name__ == "__main__":
    main()
