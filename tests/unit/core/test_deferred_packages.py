"""A deferred package costs nothing until one of its own names is used."""

import subprocess
import sys

from primetime.core.paths import child_environment


def imports(*words):
    command = [sys.executable, "-X", "importtime", *words]
    done = subprocess.run(command, env=child_environment(), capture_output=True, text=True, check=True)
    return {line.split()[-1] for line in done.stderr.splitlines()}


def test_commands_use_thrift_without_its_parser():
    found = imports("-m", "primetime", "events", "--help")
    assert "thriftpy2.thrift" in found
    assert not {"thriftpy2.parser", "thriftpy2.protocol.json"} & found


def test_the_names_of_a_deferred_package_still_work():
    code = "from primetime.core.deferred_packages import defer; defer('thriftpy2'); from thriftpy2 import load"
    assert "thriftpy2.parser" in imports("-c", code)
