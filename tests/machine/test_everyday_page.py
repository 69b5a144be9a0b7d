"""Types every line of docs/run/everyday.md, in order, on the README's cluster without its store."""

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from primetime.core.paths import STATE
from primetime.drivers.nspawn.ssh import new_key
from tests.support.docs.documented import Block, Shell, named_files
from tests.support.docs.everyday_page import Step, tasks
from tests.support.team import commit, git
from tests.support.waiting import CLUSTER_S, wait_for

pytestmark = [pytest.mark.release, pytest.mark.needs("ansible")]

NAME = "test-everyday"
TOPOLOGY = f"""\
name: {NAME}
provider: nspawn
image: bookworm
shows: [quiz]
partial: true
groups:
  cache: {{roles: [redis], count: 1, memory_mb: 256}}
  edge: {{roles: [collector, shipper], count: 1, memory_mb: 384}}
"""
FEWER_HOSTS = {"count: 3": "count: 2", "count: 2": "count: 1", "edge-3": "edge-2"}
MAXMEMORY = "primetime ssh cache-1 -- grep '^maxmemory ' /etc/primetime/redis/redis.conf"
# task → a pattern in its output
PRINTS = {
    "find mistakes in the files": "no problems",
    "preview the hosts": "create edge-1",
    "test every service": r"\d checks passed",
    "list hosts and their health": "votes accepted: idle",
    "use the health in a script": "(?m)^healthy",
    "show a host's settings": r"redis_maxmemory_mb +group_data/cache\.py +48",
    "preview files and restarts": r"\+maxmemory 48mb",
    "converge some hosts": "converge: no changes",
    "converge the hosts of a role": "converge: no changes",
    "converge one host at a time": "2 hosts rolled",
    "find manual changes": "0 differences",
    "install updates": r"\d hosts? patched",
    "run a command on many hosts": r"edge-1:\n +Filesystem",
    "read the logs": "cache-1 redis",
    "use Ansible itself": r"edge-1 \| SUCCESS",
    "list the secrets": "redis_shipper",
    "set a secret": "changes? made",
    "rotate the secrets": "(?s)rotated redis_controller.*not rotated: redis_shipper, because a person.*changes? made",
    "see who changed what": "down --node edge-2",
    "find the log of your own run": "exit code 0 .* secret rotate",
    "delete the cluster": "nothing left behind",
}
# task → a command, and a pattern in its output afterwards
EFFECTS = {
    "apply only what you reviewed": (MAXMEMORY, "48mb"),
    "undo a converge": (MAXMEMORY, "112mb"),
    "install a package everywhere": ("primetime exec -- which tree", "cache-1, edge-1:"),
    "add a user everywhere": ("primetime exec -- id -un ada", "cache-1, edge-1:"),
    "add a host": ("primetime exec -- systemctl is-active primetime-firewall", "cache-1, edge-1, edge-2:"),
    "remove a host": ("primetime exec -- true", "cache-1, edge-1:"),
    "copy a file": ("primetime ssh cache-1 -- ls /tmp", r"plan\.json"),
    "stop local hosts, keep the data": ("primetime ssh cache-1 -- which tree", "tree"),
}
# task → a command whose output it changes
CHANGES = {
    "restart a service": "primetime ssh cache-1 -- systemctl show -P InvocationID primetime-redis",
    "reboot a host": "primetime ssh cache-1 -- systemctl show -P UserspaceTimestampMonotonic",
}


@pytest.fixture
def shell(tmp_path: Path) -> Iterator[Shell]:
    shell = Shell(tmp_path, "small")
    _, public_key = new_key("ada@example.org")
    files = {"inventories/small.yml": TOPOLOGY, "password.txt": "correct-horse-battery"}
    for name, text in named_files("docs/develop/add-a-role.md").items():
        if name.endswith(".py"):
            files[name] = text.replace("ssh-ed25519 AAAA... ada@example.org", public_key.strip())
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    (tmp_path / ".gitignore").write_text("/*\n!/inventories\n!/group_data\n!/roles\n__pycache__\n")
    git(tmp_path, "init")
    git(tmp_path, "config", "user.name", "Reader")
    git(tmp_path, "config", "user.email", "reader@example.org")
    commit(tmp_path)
    yield shell
    if (STATE / NAME).exists():
        shell.run("primetime down --purge")


def take(shell: Shell, step: Step) -> str:
    """Type a command, or make and commit an edit."""
    text = re.sub("|".join(FEWER_HOSTS), lambda found: FEWER_HOSTS[found[0]], step.text)
    text = text.replace(".small:", f".{NAME}:")
    if not step.place:
        may_hang_up = " || [ $? = 255 ]" if text.endswith("reboot") else ""
        return shell.run(text + may_hang_up)
    if step.place == "the group":
        file = shell.folder / "inventories" / "small.yml"
        file.write_text(re.sub(r"(?<=shipper\], )count: \d", text, file.read_text()))
    else:
        file = shell.folder / step.place
        file.parent.mkdir(exist_ok=True)
        with file.open("a") as opened:
            opened.write(f"{text}\n")
    commit(shell.folder)
    return ""


def output_if_successful(shell: Shell, command: str) -> str:
    with shell.start(Block("sh", False, (command,))) as process:
        output = process.communicate()[0]
    return "" if process.returncode else output


def wait_until_changed(shell: Shell, command: str, before: str) -> None:
    wait_for(lambda: output_if_successful(shell, command) not in ("", before), f"{command} changes", CLUSTER_S)
    wait_for(lambda: output_if_successful(shell, "primetime status --check"), "the cluster is healthy", CLUSTER_S)


def test_every_task_works_as_written(shell: Shell) -> None:
    assert {*PRINTS, *EFFECTS, *CHANGES} <= tasks().keys()
    wrong = []
    for task, steps in tasks().items():
        before = shell.run(CHANGES[task]) if task in CHANGES else ""
        output = "".join(take(shell, step) for step in steps)
        print(f"## {task}\n{output[-1500:]}", flush=True)
        if task in PRINTS and not re.search(PRINTS[task], output):
            wrong.append(task)
        if task in EFFECTS:
            command, pattern = EFFECTS[task]
            if not re.search(pattern, output_if_successful(shell, command)):
                wrong.append(task)
        if task in CHANGES:
            wait_until_changed(shell, CHANGES[task], before)
    assert wrong == []
