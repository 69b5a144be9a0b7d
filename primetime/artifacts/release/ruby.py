"""Ruby: gems from Gemfile.lock, compiled in the Debian release of the hosts, so that no host compiles."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

from primetime.artifacts.release import command, versions
from primetime.artifacts.release.runtime import Building, Plan, Runtime
from primetime.core import notices
from primetime.core.downloads.download_errors import download_error, is_network_failure
from primetime.core.errors import PrimetimeError, Problem
from primetime.core.paths import program_beside

GEMS = "vendor/bundle"  # in the app's folder; the configuration beside it tells Bundler so
PACKAGES = (
    *("ruby", "ruby-dev", "ruby-bundler", "build-essential", "pkg-config", "git", "ca-certificates"),
    *("libyaml-dev", "zlib1g-dev", "libssl-dev", "libffi-dev", "libpq-dev", "libsqlite3-dev", "libxml2-dev"),
    "libxslt1-dev",
)
_INSTALL = program_beside(__file__, "install_gems.sh", GEMS=GEMS)


def _bring(building: Building) -> None:
    building.progress("installing the gems of Gemfile.lock")
    try:
        building.workshop(_INSTALL, PACKAGES, building.tree, building.progress)
    except PrimetimeError as error:
        if is_network_failure(error.message) and not error.hint:
            raise download_error("The gems could not be fetched", error.message, is_preparable=False) from error
        raise
    try:
        command.run(building, PACKAGES)
    except command.BuildFailed as error:
        if not building.is_usual or (building.tree / GEMS).is_dir():
            raise
        notices.send(f"warning: the release may lack its assets: {error}")  # Debian's gems may lack its tools


def _usual_build(folder: Path) -> str:
    has_assets = (folder / "bin/rails").is_file() and (folder / "app/assets").is_dir()
    return "SECRET_KEY_BASE_DUMMY=1 RAILS_ENV=production bundle exec rails assets:precompile" if has_assets else ""


def _find_unmet(plan: Plan) -> Iterator[Problem]:
    return versions.check_pin(plan.source / ".ruby-version", "Ruby", plan.debian, digits=2)


RUBY = Runtime(
    ("Gemfile.lock",),
    _bring,
    "$here/app/bin:$PATH",
    {
        "BUNDLE_APP_CONFIG": "$here/app/.bundle",
        "RAILS_ENV": "production",
        "RACK_ENV": "production",
        "RAILS_LOG_TO_STDOUT": "1",
    },
    usual_build=_usual_build,
    find_unmet=_find_unmet,
)
