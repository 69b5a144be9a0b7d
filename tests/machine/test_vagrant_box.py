"""docs/start/boxes.md with vagrant-libvirt and software emulation, offline. The tests depend on their order."""

import json
import re
import shlex
import shutil
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from primetime.core.paths import REPO
from primetime.providers.ec2.demo.instance import TREE
from tests.support.docs.documented import blocks
from tests.support.hosts import small_demo
from tests.support.qemu import control_machine
from tests.support.qemu.libvirt import Libvirt, libvirt, login_script

pytestmark = [pytest.mark.release, pytest.mark.random_order(disabled=True)]

PAGE = "http://127.0.0.1:8300"
HIDDEN = "a-password-of-the-laptop"
TYPED = [line for block in blocks(REPO / "docs" / "start/boxes.md") for line in block.commands]
REQUEST = """import sys, urllib.request as u
method, url, token, body = sys.argv[1:]
headers = {"Authorization": f"Bearer {token}", "Origin": "http://127.0.0.1:8300", "Content-Type": "application/json"}
print(u.urlopen(u.Request(url, body.encode() or None, headers, method=method), timeout=600).read().decode())"""
UNTIL_DONE = """import json, sys, time, urllib.request as u
while True:
    snapshot = json.load(u.urlopen(f"http://127.0.0.1:8300/snapshot?token={sys.argv[1]}", timeout=600))
    [action] = [each for each in snapshot["moments"] if each["id"] == sys.argv[2]]
    if action["state"] in ("done", "failed"):
        sys.exit(None if action["state"] == "done" else action["line"])
    time.sleep(3)"""


@dataclass
class Laptop:
    """A folder with a Vagrantfile. `token` is that of the live page which was printed last."""

    host: Libvirt
    folder: Path
    variables: dict[str, str]
    token: str = ""

    def type(self, line: str) -> str:
        assert line in TYPED
        output = self.host.run(["sh", "-ec", line], self.folder, **self.variables)
        if found := re.findall(rf"live page: {PAGE}/#([\w-]+)", output):
            self.token = found[-1]
        return output

    def inside(self, command: str) -> str:
        return self.host.run(["vagrant", "ssh", "-c", f"sudo {command}", "--", "-q"], self.folder, **self.variables)

    def ask(self, method: str, path: str, body: str = "") -> str:
        return self.host.run(["python3", "-c", REQUEST, method, PAGE + path, self.token, body], self.folder)

    def press(self, action: str) -> None:
        self.ask("POST", f"/moments/{action}")
        self.host.run(["python3", "-c", UNTIL_DONE, self.token, action], self.folder)

    def require_demo(self, output: str) -> None:
        """Both pages are printed and answer on the laptop, and the hosts take an event and reach each other."""
        assert f"voting page: {PAGE}/vote" in output and f"#{self.token}" in output, output
        assert json.loads(self.ask("GET", "/snapshot"))["topology"] == small_demo.NAME
        assert "<html" in self.ask("GET", "/vote")
        self.inside(small_demo.sending_an_event())


def with_windows_line_endings(source: Path, copy: Path) -> None:
    """Copy a file or folder as git for Windows checks it out, even without .gitattributes."""
    for file in [source] if source.is_file() else source.rglob("*"):
        if file.is_file() and "__pycache__" not in file.parts:
            content, target = file.read_bytes(), copy / file.relative_to(source)
            target.parent.mkdir(parents=True, exist_ok=True)
            target.write_bytes(content if b"\0" in content else content.replace(b"\n", b"\r\n"))


@pytest.fixture(scope="module")
def laptop(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Laptop]:
    """A project folder of `init` and a clone, both with Windows line endings."""
    files = tmp_path_factory.mktemp("files")
    subprocess.run([REPO / "bin" / "primetime", "init", small_demo.NAME, "--vagrant"], cwd=files, check=True)
    with_windows_line_endings(small_demo.project(files / small_demo.NAME), project := files / "my show")
    (project / ".env").write_text(HIDDEN)
    for name in ("primetime", *TREE):
        with_windows_line_endings(REPO / name, files / "clone" / name)
    folder = tmp_path_factory.mktemp("libvirt")
    with libvirt(folder, control_machine.disk("bookworm", folder, login_script())) as host:
        variables = {"PRIMETIME_SOURCE": str(files / "clone"), "PRIMETIME_BOX": "debian", "PRIMETIME_TIME_FACTOR": "10"}
        yield Laptop(host, project, variables)
    shutil.rmtree(files)


def test_vagrant_up_starts_the_demo_and_prints_its_addresses(laptop: Laptop) -> None:
    laptop.require_demo(laptop.type("vagrant up"))


def test_a_second_vagrant_up_leaves_the_demo_alone(laptop: Laptop) -> None:
    before = laptop.token
    assert f"#{before}" in laptop.type("vagrant up")


def test_a_key_of_the_live_page_breaks_and_repairs_a_host(laptop: Laptop) -> None:
    laptop.press("kill")
    laptop.inside(small_demo.sending_an_event())


def test_the_demo_is_back_after_a_halt(laptop: Laptop) -> None:
    laptop.type("vagrant halt")
    laptop.require_demo(laptop.type("vagrant up"))


def test_a_packaged_box_has_no_secrets_and_starts_for_a_colleague(laptop: Laptop) -> None:
    secrets = laptop.inside("sh -c 'cat /root/.primetime/keys/*; sed -n 4p /etc/ssh/ssh_host_ed25519_key'").split()
    laptop.type("vagrant package --output primetime-demo.box")
    laptop.type("vagrant destroy -f")
    colleague = Laptop(laptop.host, laptop.folder.with_name("a colleague"), {})
    colleague.folder.mkdir()
    box = (laptop.folder / "primetime-demo.box").rename(colleague.folder / "primetime-demo.box")
    patterns = shlex.join(f"-e{text}" for text in (*secrets, HIDDEN, laptop.token, f'topology = "{small_demo.NAME}"'))
    search = f"tar -xOf {shlex.quote(str(box))} | grep -aoF {patterns} | sort -u"
    found = subprocess.run(search, shell=True, capture_output=True).stdout
    assert len(secrets) == 2 and found.decode() == f'topology = "{small_demo.NAME}"\n'
    shutil.copy(laptop.folder / "Vagrantfile", colleague.folder)
    colleague.require_demo(colleague.type("vagrant up"))
    assert colleague.inside("cat /root/.primetime/keys/small.key").strip() not in secrets
    colleague.type("vagrant destroy -f")
