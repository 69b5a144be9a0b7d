"""The runner reports an exception of a deploy file as a sentence, although pyinfra wraps it."""

import json
import subprocess
import sys

import pytest

from primetime.core.paths import REPO

pytestmark = pytest.mark.merge

# This needs a process of its own, because the import of pyinfra_cli patches the standard library for gevent.
REPORT = """
import json, sys
from pyinfra_cli.exceptions import UnexpectedExternalError
from primetime.converge.engine import runner
from primetime.core.errors import UsageError
print(json.dumps(runner._error_result(UnexpectedExternalError(eval(sys.argv[1]), "deploy.py"))))
"""


@pytest.mark.parametrize(
    ("error", "result"),
    [
        (
            "UsageError('Slow is invalid', 'correct it')",
            {"error": "Slow is invalid", "hint": "correct it", "exit_code": 2},
        ),
        ("KeyError('port')", {"error": "pyinfra: deploy.py: KeyError: 'port'", "exit_code": 1}),
    ],
)
def test_an_exception_of_a_deploy_file_is_reported_without_its_wrapper(error, result):
    output = subprocess.check_output([sys.executable, "-c", REPORT, error], cwd=REPO)
    assert json.loads(output) == result


ASK = """
import argparse, sys
from unittest.mock import Mock
from primetime.converge.engine.runner import Run
Run._ask_parent(Mock(arguments=argparse.Namespace(wait_for_parent=sys.stdin.readline)), {})
print("went on")
"""


@pytest.mark.parametrize(("answer", "output"), [("begin\n", "went on\n"), ("", "")])
def test_the_end_of_the_command_is_no_permission_to_change_hosts(answer, output):
    done = subprocess.run([sys.executable, "-c", ASK], input=answer, cwd=REPO, capture_output=True, text=True)
    assert done.stdout == output
    assert ("has ended without letting" in done.stderr) == (not answer)
