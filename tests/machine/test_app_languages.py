"""Deploys a small real application in each language, on a host without a compiler, and sends it a request."""

import functools
import shutil
import subprocess
import urllib.request
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest
import yaml

from primetime.artifacts.release import ruby
from primetime.core.paths import REPO, cache
from primetime.drivers.nspawn import workshop
from primetime.inventory.live import live
from primetime.topology import load
from tests.conftest import Cli

pytestmark = pytest.mark.release

APPS = REPO / "tests" / "apps"


def as_it_is(folder: Path) -> None:
    """It has all that a developer would have committed."""


def lock_packages(folder: Path) -> None:
    subprocess.run(["npm", "install", "--package-lock-only", "--no-audit", "--no-fund"], cwd=folder, check=True)


def lock_gems(folder: Path, packages: list[str]) -> None:
    """By the gems that Debian's packages have."""
    program = "bundle config set --local path.system true; bundle lock --local; rm -rf .bundle"
    workshop.run("bookworm", packages, program, ruby.PACKAGES, folder, print)


def bring_gem(folder: Path) -> None:
    """As `bundle cache` does; this one is compiled where it is installed."""
    program = """
        mkdir -p vendor/cache
        (cd one && gem build --quiet one.gemspec --output ../vendor/cache/one-1.0.0.gem)
        rm -rf one
    """
    workshop.run("bookworm", [], program, ruby.PACKAGES, folder, print)


def package_jar(folder: Path) -> None:
    command = ["mvn", "-B", "-q", "-DskipTests", f"-Dmaven.repo.local={cache() / 'm2'}", "package"]
    subprocess.run(command, cwd=folder, check=True)
    jar = next((folder / "target").glob("page-*.jar")).rename(folder / "page.jar")
    assert jar.is_file()
    for built in ("target", "src"):
        shutil.rmtree(folder / built)


@dataclass(frozen=True)
class Language:
    """`prepare` does what a developer did before: it locks or builds. `says` is what the first visitor reads."""

    runtime: str
    prepare: Callable[[Path], None]
    says: str
    memory_mb: int = 256
    app: dict[str, Any] = field(default_factory=dict)


GEMS = ["ruby-railties", "puma"]
LANGUAGES = {
    "flask": Language("python", as_it_is, "Flask 1", app={"secrets": ["SESSION_KEY"]}),
    "express": Language("node", lock_packages, "Express true"),
    "rails": Language(
        "ruby",
        functools.partial(lock_gems, packages=GEMS),
        "Rails production",
        384,
        {"packages": GEMS, "secrets": ["SESSION_KEY"]},
    ),
    "native": Language("ruby", bring_gem, "Compiled 1", 256, {"health": "/"}),
    # a JVM that took its size from the machine around its host would say more
    "spring": Language("java", package_jar, "Spring Boot 1", 896, {"health": "/", "healthy_within": "3m"}),
}


@pytest.fixture(scope="module", params=LANGUAGES)
def deployed(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[str, Cli]]:
    name, language = request.param, LANGUAGES[request.param]
    folder = tmp_path_factory.mktemp("app") / name
    shutil.copytree(APPS / name, folder)
    language.prepare(folder)
    app_keys = {
        "name": name,
        "source": name,
        "runtime": language.runtime,
        "health": "/up",
        "watch": "1s",
        **language.app,
    }
    groups = {"web": {"roles": ["app/web"], "count": 1, "memory_mb": language.memory_mb}}
    head = {"name": f"test-{name}", "provider": "nspawn", "image": "bookworm", "shows": ["rehearsal"], "partial": True}
    cli = Cli(folder.parent / f"{name}.yml")
    cli.topology.write_text(yaml.safe_dump({**head, "app": app_keys, "groups": groups}))
    with cli.converged():
        cli.run("app", "deploy")
        yield name, cli


def test_it_answers_its_first_visitor(deployed: tuple[str, Cli]) -> None:
    name, cli = deployed
    [(address, port)] = live(load(str(cli.topology))).every_endpoint("app_web", "http")
    with urllib.request.urlopen(f"http://{address}:{port}/", timeout=30) as answer:
        assert answer.read().decode().startswith(LANGUAGES[name].says)


def test_a_second_converge_changes_nothing(deployed: tuple[str, Cli]) -> None:
    _, cli = deployed
    assert cli.json("converge")["changes"] == []


def test_all_checks_pass(deployed: tuple[str, Cli]) -> None:
    _, cli = deployed
    assert cli.json("verify")["failed"] == []
