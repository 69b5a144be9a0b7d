"""The faster ssh connector behaves as pyinfra expects."""

import io
import os
import subprocess
import threading
from collections import defaultdict
from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock

import pytest
from pyinfra.api.arguments import CONNECTOR_ARGUMENT_KEYS, all_argument_meta
from pyinfra.api.command import FileUploadCommand, StringCommand
from pyinfra.api.config import Config
from pyinfra.facts.files import File
from pyinfra.operations import files

from primetime.converge.engine.joined_commands import MAX_COMMANDS, join, joined
from primetime.converge.facts.fast_ssh import MAX_INLINE_BYTES, FastSSH
from primetime.converge.facts.uncached import UncachedSSH
from primetime.core import ssh
from primetime.core.processes import private_script
from primetime.core.ssh.remote_shell import RemoteShell


class Shell:
    """Remembers what it was asked to run."""

    def __init__(self) -> None:
        self.ran: list[str] = []
        self.received: list[str] = []

    def run(self, command: str) -> tuple[int, bytes, bytes]:
        self.tell(command)
        return self.answer()

    def tell(self, command: str) -> None:
        self.ran.append(command)
        self.received.append(command)

    def answer(self) -> tuple[int, bytes, bytes]:
        return 0, f"{self.received.pop(0)} said\n".encode(), b""


@pytest.fixture
def connector() -> Any:
    connector: Any = object.__new__(FastSSH)
    connector._shell, connector._facts, connector._shell_lock = Shell(), {}, threading.Lock()
    connector.state, connector.host = SimpleNamespace(), SimpleNamespace(connector_data={}, current_op_hash=None)
    connector.facts_by_operation, connector.fact_requests, connector._pending = defaultdict(list), {}, {}
    return connector


def defaults() -> dict[str, Any]:
    """The arguments that pyinfra gives to every command."""
    config = Config(DIFF=True)
    return {name: all_argument_meta[name].default(config) for name in CONNECTOR_ARGUMENT_KEYS}


def test_a_command_with_pyinfra_s_defaults_goes_through_the_open_shell(connector: Any) -> None:
    done, output = connector.run_shell_command(StringCommand("id", "root"), **defaults())
    assert (done, output.stdout_lines, connector._shell.ran) == (True, ["id root said"], ["id root"])


def test_a_fact_is_asked_again_after_a_command_only(connector: Any) -> None:
    def ask() -> None:
        connector.reading = True
        connector.run_shell_command(StringCommand("id"), **defaults())
        connector.reading = False

    ask()
    ask()
    assert connector._shell.ran == ["id"]
    connector.run_shell_command(StringCommand("useradd", "x"), **defaults())
    ask()
    assert connector._shell.ran == ["id", "useradd x", "id"]


def test_prefetched_facts_are_read_once_and_forgotten_with_the_others(connector: Any) -> None:
    def ask(question: str) -> list[str]:
        connector.reading = True
        _, output = connector.run_shell_command(StringCommand(question), **defaults())
        connector.reading = False
        return list(output.stdout_lines)

    connector.prefetch(["a", "b", "c"])
    assert [ask("b"), ask("a"), ask("d"), ask("c")] == [["b said"], ["a said"], ["d said"], ["c said"]]
    assert connector._shell.ran == ["a", "b", "c", "d"]
    connector.prefetch(["e", "f"])
    connector.run_shell_command(StringCommand("useradd", "x"), **defaults())
    assert ask("f") == ["f said"]
    assert connector._shell.ran[4:] == ["e", "f", "useradd x", "f"]


def test_a_fact_stays_one_when_another_thread_s_fact_ends(connector: Any) -> None:
    def read_another() -> None:
        connector.reading = True
        connector.reading = False

    connector.prefetch(["a", "b"])
    connector.reading = True
    other = threading.Thread(target=read_another)
    other.start()
    other.join()
    _, output = connector.run_shell_command(StringCommand("b"), **defaults())
    connector.reading = False
    assert (output.stdout_lines, connector._shell.ran) == (["b said"], ["a", "b"])


@pytest.fixture
def on_this_machine(connector: Any, monkeypatch: pytest.MonkeyPatch) -> Any:
    """A connector whose ssh is a shell of this machine."""

    def command(config: str, node: str, line: str, options: Any = ()) -> list[str]:
        return ["sh", "-c", line]

    monkeypatch.setattr(ssh, "start_login", Mock())
    monkeypatch.setattr(ssh, "command", command)
    monkeypatch.setattr(ssh, "plain_command", command)
    connector.host.name, connector.host.print_prefix = "a", ""
    connector.host.data = SimpleNamespace(ssh_config="config", get={}.get)
    return connector


@pytest.mark.parametrize("shell", ["sh", "bash", "/bin/bash -eu", None])
def test_a_session_s_command_gets_its_shell_variables_folder_and_input(on_this_machine, shell: str | None) -> None:
    awkward = "ä 'b' \"c\" `d` $e \\\n}"
    given = {"_shell_executable": shell, "_env": {"A": awkward}, "_chdir": "/etc", "_stdin": ["one", "two"]}
    on_this_machine.connect()
    command = StringCommand('printf "%s\\n" "$0" "$PWD" "$A"; cat; exit 7 # }')
    is_done, output = on_this_machine.run_shell_command(command, **defaults() | given | {"_success_exit_codes": [7]})
    on_this_machine.disconnect()
    assert (is_done, output.stdout) == (True, f"{(shell or 'sh').split()[0]}\n/etc\n{awkward}\none\ntwo")


def test_a_script_that_arrives_in_part_fails_and_runs_nothing() -> None:
    line, text = private_script.piped("echo 'one'\necho two")
    for length in range(len(text.rstrip())):
        done = subprocess.run(["sh", "-c", line], input=text[:length], capture_output=True, text=True)
        assert (done.returncode, done.stdout) == (2, "")


def test_the_shell_s_process_is_known_despite_a_greeting(on_this_machine, monkeypatch) -> None:
    monkeypatch.setattr(ssh, "plain_command", lambda *_: ["sh", "-c", "printf 'Welcome to host 7'; exec sh"])
    on_this_machine.connect()
    _, output = on_this_machine.run_shell_command(StringCommand("echo $$"), **defaults())
    on_this_machine.disconnect()
    assert output.stdout_lines == [on_this_machine.shell_pid]


@pytest.mark.parametrize(("is_guest", "printed"), [(True, "1"), (False, "")])
def test_only_a_server_gets_the_variables_for_apt(on_this_machine, is_guest: bool, printed: str) -> None:
    on_this_machine.host.data.get = {"is_guest": is_guest}.get
    on_this_machine.connect()
    _, output = on_this_machine.run_shell_command(StringCommand("echo $NEEDRESTART_SUSPEND"), **defaults())
    on_this_machine.disconnect()
    assert output.stdout_lines == [printed]


def test_systemd_reads_its_files_once_for_all_enabled_units(connector: Any) -> None:
    for unit in ("primetime-a.service", "primetime-b.timer", "theirs.service"):
        connector.run_shell_command(StringCommand("systemctl", "enable", unit), **defaults())
    connector.run_shell_command(StringCommand("systemctl", "enable", "--now", "primetime-c.service"), **defaults())
    shell = connector._shell
    connector.disconnect()
    assert shell.ran == [
        "systemctl enable --no-reload primetime-a.service",
        "systemctl enable --no-reload primetime-b.timer",
        "systemctl enable theirs.service",
        "systemctl enable --now primetime-c.service",
        "systemctl daemon-reload",
    ]


def test_without_an_enabled_unit_nothing_is_read_again(connector: Any) -> None:
    connector.run_shell_command(StringCommand("systemctl", "start", "a.service"), **defaults())
    shell = connector._shell
    connector.disconnect()
    assert shell.ran == ["systemctl start a.service"]


@pytest.mark.parametrize(
    ("command", "asked"),
    [
        ("chmod 644 /etc/x", 1),
        ("mkdir -p /etc/x && echo 0.4.0 >/etc/x/version", 1),
        ("mkdir -p /etc/x && echo 0.4.0 >/var/lib/dpkg/status", 2),
        ("apt-get install x", 2),
        ("mkdir /etc/x && apt-get install x", 2),
        ("mkdir /etc/x\napt-get install x", 2),
    ],
)
def test_packages_are_listed_again_only_after_a_command_that_may_change_them(
    connector: Any, command: str, asked: int
) -> None:
    for line in ("dpkg -l", command, "dpkg -l"):
        connector.reading = line == "dpkg -l"
        connector.run_shell_command(StringCommand(line), **defaults())
    connector.reading = False
    assert connector._shell.ran.count("dpkg -l") == asked


def test_without_the_cache_a_fact_is_read_each_time(connector: Any) -> None:
    connector.__class__ = UncachedSSH
    connector.prefetch(["id", "uname"])
    connector.reading = True
    for _ in range(2):
        connector.run_shell_command(StringCommand("id"), **defaults())
    connector.reading = False
    assert connector._shell.ran == ["id", "id"]


@pytest.fixture
def with_real_shell(connector: Any):
    with subprocess.Popen(["sh"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as process:
        connector._shell = RemoteShell(process.stdin.write, lambda: process.stdout.read(65536))
        yield connector


@pytest.mark.parametrize(
    "content",
    [b"", b"\0", bytes(range(256)) * (MAX_INLINE_BYTES // 256), b"-n '$(id)' \\n %s\t\\\n\n", bytes(range(32, 127))],
    ids=len,
)
def test_a_small_file_arrives_through_the_open_shell(with_real_shell: Any, tmp_path, content: bytes) -> None:
    file = tmp_path / "it's $HOME"
    file.write_text("the earlier content")
    assert with_real_shell.put_file(io.BytesIO(content), str(file))
    assert file.read_bytes() == content


def test_an_upload_to_a_full_disk_fails_with_the_cause(with_real_shell: Any) -> None:
    with pytest.raises(OSError, match="No space left on device"):
        with_real_shell.put_file(io.StringIO("text"), "/dev/full")


@pytest.mark.parametrize("is_path", [True, False])
def test_a_large_file_goes_whole_through_a_session(on_this_machine: Any, tmp_path, is_path: bool) -> None:
    content = os.urandom(MAX_INLINE_BYTES + 2)
    (tmp_path / "source").write_bytes(content)
    source = str(tmp_path / "source") if is_path else io.BytesIO(content)
    assert on_this_machine.put_file(source, str(tmp_path / "it's large"))
    assert ((tmp_path / "it's large").read_bytes(), on_this_machine._shell.ran) == (content, [])
    with pytest.raises(OSError, match="No space left on device"):
        on_this_machine.put_file(source, "/dev/full")


def test_text_arrives_unchanged_whatever_a_shell_would_make_of_it(with_real_shell: Any, tmp_path) -> None:
    content = bytes(range(32, 127)) + b"\n}\n$(exit 1) `x` \\n %s '' \\\n\t\n\n"
    [command] = join(lambda: iter([FileUploadCommand(io.BytesIO(content), str(tmp_path / "file"))]))
    assert command.execute(None, SimpleNamespace(connector=with_real_shell), {})[0]
    assert (tmp_path / "file").read_bytes() == content


def test_joined_commands_end_at_the_first_failure_with_its_message(with_real_shell: Any, tmp_path) -> None:
    lines = [f"mkdir {tmp_path}/a", f"chmod 600 {tmp_path}/missing", f"false || mkdir {tmp_path}/b"]
    [command] = join(lambda: map(StringCommand, lines))
    done, output = command.execute(None, SimpleNamespace(connector=with_real_shell), {})
    assert not done and "missing" in output.stderr
    assert [path.name for path in tmp_path.iterdir()] == ["a"]


def test_a_large_upload_keeps_its_place_between_joined_commands() -> None:
    large, small = FileUploadCommand(io.BytesIO(bytes(MAX_INLINE_BYTES + 1)), "/a/b"), StringCommand("chmod 644 /a")
    commands = join(lambda: iter([small, small, large, *[small] * (MAX_COMMANDS + 1)]))
    assert [each is large for each in commands] == [False, True, False, False]


@pytest.mark.parametrize(("last_mode", "processes"), [("755", 2), ("600", 3)])
def test_public_files_share_their_chmod_and_others_get_it_at_once(with_real_shell, tmp_path, last_mode, processes):
    modes = {tmp_path / "a": "644", tmp_path / "b": "644", tmp_path / "c": last_mode}
    lines = [
        line for path, mode in modes.items() for line in (f"install -m 666 /dev/null {path}", f"chmod {mode} {path}")
    ]
    with_real_shell._shell.tell = Mock(wraps=with_real_shell._shell.tell)
    [command] = join(lambda: map(StringCommand, lines))
    assert command.execute(None, SimpleNamespace(connector=with_real_shell), {})[0]
    assert {path: f"{path.stat().st_mode:o}"[-3:] for path in modes} == modes
    assert with_real_shell._shell.tell.call_args.args[0].count("chmod") == processes


@pytest.mark.parametrize(("code", "calls"), [(0, 1), (1, 4)])
def test_one_systemctl_answers_all_questions_about_a_unit_until_a_command(connector, code, calls) -> None:
    def ask(question, is_fact=True):
        connector.reading = is_fact
        output = connector.run_shell_command(StringCommand(question), **defaults())[1]
        connector.reading = False
        return output.stdout_lines

    connector._shell.run = Mock(return_value=(code, b"Id=a.service\nSubState=dead\nUnitFileState=enabled\n", b""))
    question = "systemctl show --all --property Id --property {} a.service".format
    answers = [ask(question(name)) for name in ("SubState", "UnitFileState", "ActiveState")]
    assert connector._shell.run.call_count == calls
    if code == 0:
        assert answers == [
            ["Id=a.service", "SubState=dead"],
            ["Id=a.service", "UnitFileState=enabled"],
            ["Id=a.service"],
        ]
    ask("systemctl start a.service", is_fact=False)
    connector._shell.run.return_value = 0, b"Id=a.service\nSubState=running\n", b""
    assert ask(question("SubState")) == ["Id=a.service", "SubState=running"]


def exists(connector: Any, path: Any) -> bool:
    connector.reading = True
    _, output = connector.run_shell_command(File().command(str(path)), **defaults())
    connector.reading = False
    return bool(output.stdout_lines)


def test_files_are_read_in_few_round_trips_and_again_after_a_change(with_real_shell: Any, tmp_path) -> None:
    connector, folder = with_real_shell, tmp_path / "folder"
    connector._shell.tell = Mock(wraps=connector._shell.tell)
    connector.host.current_op_hash = "sync"
    paths = [folder, folder / "a", folder / "b"]
    assert [exists(connector, path) for path in paths] == [False] * 3
    assert connector._shell.tell.call_count == 1  # a missing folder has no files

    [command] = join(lambda: iter([StringCommand(f"mkdir {folder}"), FileUploadCommand(io.BytesIO(), f"{folder}/b")]))
    command.execute(None, SimpleNamespace(connector=connector), {})
    assert [exists(connector, path) for path in paths] == [True, False, True]
    assert connector._shell.tell.call_count == 3


def test_a_write_brings_the_facts_of_the_next_operation_as_they_are_after_it(with_real_shell: Any, tmp_path) -> None:
    connector, file = with_real_shell, tmp_path / "file"
    connector.host.current_op_hash = "next"
    assert not exists(connector, file)

    connector.later_operations = ["without facts", "next"]
    [command] = join(lambda: iter([FileUploadCommand(io.BytesIO(), str(file))]))
    assert command.execute(None, SimpleNamespace(connector=connector), {})[0]
    connector._shell.tell = Mock(wraps=connector._shell.tell)
    assert [exists(connector, path) for path in (file, tmp_path)] == [True, True]
    assert connector._shell.tell.call_count == 0

    connector.run_shell_command(StringCommand(f"rm {file}"), **defaults())
    assert not exists(connector, file)


def test_a_write_brings_no_fact_that_needs_another_user_or_input(connector: Any) -> None:
    connector.facts_by_operation["next"] = ["whoami"]  # it has not gone through the open shell in this form
    connector.later_operations = ["next"]
    [command] = join(lambda: iter([StringCommand("mkdir /a")]))
    command.execute(None, SimpleNamespace(connector=connector), {})
    assert connector._shell.ran == ["{ mkdir /a\n}"]


def test_the_folders_of_a_file_are_read_with_it(with_real_shell: Any, tmp_path) -> None:
    with_real_shell._shell.tell = Mock(wraps=with_real_shell._shell.tell)
    paths = [tmp_path / "folder/file", tmp_path / "folder", tmp_path, tmp_path.parent]
    assert [exists(with_real_shell, path) for path in paths] == [False, False, True, True]
    assert with_real_shell._shell.tell.call_count == 1


@pytest.mark.parametrize(
    ("kind", "given", "commands"), [(FastSSH, {}, 1), (FastSSH, {"_sudo": True}, 2), (UncachedSSH, {}, 2)]
)
def test_an_operation_on_files_is_joined_with_pyinfra_s_defaults(kind, given, commands) -> None:
    func = files.put._inner  # pyinfra keeps it in the generator's closure, under this name

    def generator():
        return iter([StringCommand(func.__name__)] * 2)

    data = SimpleNamespace(command_generator=generator, global_arguments=defaults() | given)
    with joined(SimpleNamespace(connector=object.__new__(kind)), data):
        assert len(list(data.command_generator())) == commands
    assert data.command_generator is generator
