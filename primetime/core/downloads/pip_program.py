"""pip, with only those of the user's settings that say where packages come from. bin/primetime runs it too.

The first argument has the environment markers of another machine as JSON, or `{}`. The rest are pip's.
pip's --python-version and --platform only select wheels: it evaluates markers for the Python that runs it, and has no
option for that. uv has one, but ignores the index and certificates in pip's configuration.
"""

import json
import runpy
import sys
from collections.abc import Iterator
from typing import Any

from pip._internal.cli.parser import ConfigOptionParser
from pip._vendor.packaging import markers

INHERITED = {
    *("index-url", "pypi-url", "extra-index-url", "no-index", "find-links", "keyring-provider", "uploaded-prior-to"),
    *("proxy", "timeout", "default-timeout", "retries", "resume-retries", "cache-dir", "no-cache-dir"),
    *("cert", "client-cert", "trusted-host"),
}
ABOUT_CERTIFICATES = ("truststore", "legacy-certs")  # values of use-feature and use-deprecated
READ_SETTINGS = "_get_ordered_configuration_items"  # of all files and variables; a pip without it keeps them all


def filter_settings() -> None:
    def inherited(parser: ConfigOptionParser) -> Iterator[tuple[str, Any]]:
        return ((key, value) for key, value in read(parser) if key in INHERITED or value in ABOUT_CERTIFICATES)

    read: Any = getattr(ConfigOptionParser, READ_SETTINGS, None)
    setattr(ConfigOptionParser, READ_SETTINGS, inherited)


def compare_requires_python_with(version: str) -> None:
    """`pip install` of Debian 12 compares Requires-Python with the Python that runs it, despite --python-version."""
    from pip._internal.resolution.resolvelib.candidates import RequiresPythonCandidate

    candidate: Any = RequiresPythonCandidate
    initialize = candidate.__init__
    candidate.__init__ = lambda self, _: initialize(self, tuple(map(int, version.split("."))))


if __name__ == "__main__":
    filter_settings()
    of_other_machine = json.loads(sys.argv.pop(1))
    environment = {**markers.default_environment(), **of_other_machine}
    if "python_full_version" in of_other_machine:
        compare_requires_python_with(of_other_machine["python_full_version"])
    vars(markers)["default_environment"] = environment.copy
    runpy.run_module("pip", run_name="__main__", alter_sys=True)
