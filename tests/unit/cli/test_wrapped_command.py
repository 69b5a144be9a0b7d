"""`exec` and `app run` never take an option of their command in silence, and released lines keep their meaning."""

import shlex

import pytest

from primetime.cli import _parser
from primetime.core import notices
from primetime.core.errors import UsageError
from primetime.core.guards import confirmation
from primetime.core.guards.refusals import NotConfirmed


@pytest.fixture(autouse=True)
def messages(monkeypatch):
    sent = []
    monkeypatch.setattr(notices, "_listeners", [sent.append])
    monkeypatch.setattr(notices, "_sent", set())
    monkeypatch.setattr(confirmation, "_ask", None)
    return sent


def parsed(line):
    words = shlex.split(line)
    return _parser(words).parse_args(words)


@pytest.mark.parametrize(
    ("line", "command"),
    [
        ("exec uptime", ["uptime"]),
        ("exec -qt ha --node=a-1 --json kill -9 1", ["kill", "-9", "1"]),
        ("exec -tha 'df -h | sort'", ["df -h | sort"]),
        ("exec -t ha -- nginx -v -t --json", ["nginx", "-v", "-t", "--json"]),
        ("app run --node app-1 -- python -h", ["python", "-h"]),
    ],
)
def test_a_clear_line_gets_no_message(messages, line, command):
    assert (parsed(line).command, messages) == (command, [])


@pytest.mark.parametrize("wrapper", ["exec", "app run"])
@pytest.mark.parametrize("last", ["-t ha", "--top=ha --json", "--node a-1 -t ha"])
def test_our_options_may_stay_last_even_on_a_terminal(messages, monkeypatch, wrapper, last):
    monkeypatch.setattr(confirmation, "_ask", lambda _: "n")
    arguments = parsed(f"{wrapper} uptime {last}")
    assert (arguments.command, arguments.topology) == (["uptime"], "ha")
    assert messages == [f"note: {last} goes to primetime: to pass it on, write -- before the command"]


@pytest.mark.parametrize(
    ("line", "clear"),
    [
        ("exec df -h", "exec -- df -h"),
        ("exec df -h / -t ha", "exec -t ha -- df -h /"),
        ("exec --role redis ls -l /tmp", "exec --role redis -- ls -l /tmp"),
        ("exec grep -i error", "exec -- grep -i error"),
        ("exec nginx -t", "exec -- nginx -t"),
        ("exec curl -v localhost", "exec -- curl -v localhost"),
        ("app run python manage.py --help", "app run -- python manage.py --help"),
    ],
)
def test_another_option_is_refused_with_a_line_that_passes_it_on(messages, line, clear):
    with pytest.raises(UsageError) as refusal:
        parsed(line)
    assert refusal.value.hint.endswith(f"primetime {clear}")
    assert parsed(clear).command == shlex.split(clear.partition(" -- ")[2]) and not messages


def test_verbose_stops_a_script_and_asks_on_a_terminal(monkeypatch):
    with pytest.raises(UsageError, match=r"-v goes to primetime.*exec -t ha -- nginx -v$"):
        parsed("exec nginx -v -t ha")
    monkeypatch.setattr(confirmation, "_ask", lambda _: "\n")
    with pytest.raises(NotConfirmed, match="the command is only nginx"):
        parsed("exec nginx -v")


def test_dashes_within_the_command_get_a_warning(messages):
    assert parsed("exec git log -- file").command == ["git", "log", "file"]
    assert messages[0].endswith("exec -- git log -- file")
