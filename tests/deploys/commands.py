"""The surroundings of a command, its output, and retries."""

from lib.trial import TOP
from pyinfra import host
from pyinfra.operations import python, server

results = [
    server.shell(name="Shell", commands="echo $0 $PWD $A", _shell_executable="bash", _chdir="/etc", _env={"A": "b c"}),
    server.shell(name="Input", commands="cat", _stdin=["one", "two"]),
    server.shell(name="Terminal", commands="test -t 1 && printf terminal", _get_pty=True),
    server.shell(name="Exit code", commands="exit 4", _success_exit_codes=[4]),
    server.shell(name="Too slow", commands="sleep 60", _timeout=1, _ignore_errors=True),
    server.shell(name="Background", commands="(sleep 0.3; echo late) &"),
    server.shell(name="Next", commands="sleep 0.6; echo answer"),
    server.shell(name="Errors", commands="echo one >&2; echo two >/dev/stderr"),
    server.shell(name="Own shell", commands="kill $$", _ignore_errors=True),
    server.shell(name="Retry", commands=f"test -e {TOP}/tried || ! touch {TOP}/tried", _retries=3, _retry_delay=0),
    server.shell(
        name="Until",
        commands=f"printf x >>{TOP}/tries; cat {TOP}/tries",
        _retries=5,
        _retry_delay=0,
        _retry_until=lambda output: output["stdout_lines"] != ["xxx"],
    ),
]


def report():
    for number, each in enumerate(results):
        print("says", host.name, number, each.did_succeed(), each.stdout_lines, each.stderr_lines, each.retry_attempts)


python.call(name="Report", function=report)
