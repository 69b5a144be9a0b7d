"""Ruby: gems from Gemfile.lock, compiled in the Debian release of the hosts, so that no host compiles."""

from __future__ import annotations

from primetime.artifacts.release.runtime import Building, Runtime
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
    building.workshop(_INSTALL, PACKAGES, building.tree, building.progress)


RUBY = Runtime(
    ("Gemfile.lock",),
    _bring,
    {
        "PATH": "$here/app/bin:$PATH",
        "BUNDLE_APP_CONFIG": "$here/app/.bundle",
        "RAILS_ENV": "${RAILS_ENV:-production}",
        "RACK_ENV": "${RACK_ENV:-production}",
        "RAILS_LOG_TO_STDOUT": "1",
    },
)
