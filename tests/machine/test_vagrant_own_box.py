"""The Vagrantfile without a registry: a box of vagrant/build-box.sh, its logins, and a failed download.

The VM has no network. So its box gets the demo's downloads first, or a script that only installs itself is the demo.
"""

import re
import shutil
import subprocess

import pytest

from primetime.core.paths import REPO
from primetime.providers.doctor import prerequisites
from primetime.providers.ec2.demo.instance import TREE
from tests.support.hosts import small_demo
from tests.support.qemu import own_boxes
from tests.support.qemu.libvirt import libvirt, public_key

pytestmark = pytest.mark.release

INSTALLED = "/opt/primetime-demo/primetime/vm/provision.sh"
EMULATED_ARM = """Vagrant.configure("2") do |config|
  config.vm.box, config.vm.box_url = "arm", "{box}"
  config.vm.provider("libvirt") {{ |libvirt| libvirt.cpu_model, libvirt.video_type = "cortex-a72", "none" }}
end
"""


@pytest.fixture
def host(tmp_path_factory):
    public_key()
    with libvirt(tmp_path_factory.mktemp("libvirt"), None) as running:
        yield running


def with_vagrantfile(folder):
    folder.mkdir()
    shutil.copy(REPO / "Vagrantfile", folder)
    return folder


def require_known_logins_refused(host, folder):
    [address] = re.findall(r"HostName (\S+)", host.run(["vagrant", "ssh-config"], folder))
    shutil.copy(public_key().with_suffix(""), key := host.folder / "known-key")
    key.chmod(0o600)
    ssh = ["ssh", "-F", "/dev/null", "-oBatchMode=yes", "-oStrictHostKeyChecking=no", "-oUserKnownHostsFile=/dev/null"]
    login = host.attempt([*ssh, "-i", str(key), f"vagrant@{address}", "true"], folder)
    assert "Permission denied (publickey)." in login.stdout  # the list would name passwords if sshd took them


@pytest.mark.needs("qemu-system-aarch64")
def test_the_box_for_arm64_boots_to_ssh(host, tmp_path):
    firmware = {"/usr/share/qemu-efi-aarch64/QEMU_EFI.fd": "qemu-efi-aarch64"}
    prerequisites.install(prerequisites.missing({}, firmware), print)
    [box] = own_boxes.built("arm64").glob("*-libvirt.box")
    (tmp_path / "Vagrantfile").write_text(EMULATED_ARM.format(box=box))
    host.run(["vagrant", "up"], tmp_path)
    assert "aarch64" in host.run(["vagrant", "ssh", "-c", "sudo uname -m", "--", "-q"], tmp_path).split()


def test_vagrant_up_in_a_clean_clone_fetches_the_box_and_starts_a_demo(host, tmp_path):
    clone = with_vagrantfile(tmp_path / "clone")
    subprocess.run(["cp", "-r", "primetime", "vagrant", *TREE, clone], cwd=REPO, check=True)
    (clone / "inventories" / f"{small_demo.NAME}.yml").write_text(small_demo.TOPOLOGY)
    (clone / "box-catalog.txt").write_text(own_boxes.CATALOG)
    with own_boxes.served(host, own_boxes.with_downloads(host.folder)):
        output = host.run(["vagrant", "up"], clone, PRIMETIME_TOPOLOGY=small_demo.NAME, PRIMETIME_TIME_FACTOR="10")
    assert "comparing box checksum" in output and "live page: http://127.0.0.1:8300/#" in output, output
    assert "<html" in host.run(["curl", "-fsS", "http://127.0.0.1:8300/vote"], clone)
    host.run(["vagrant", "ssh", "-c", small_demo.sending_an_event()], clone)


def test_the_box_of_a_catalog_boots_and_refuses_known_logins_also_when_packaged(host, tmp_path):
    clone, colleague = own_boxes.clone(tmp_path / "clone"), with_vagrantfile(tmp_path / "colleague")
    (clone / "box-catalog.txt").write_text(own_boxes.CATALOG)
    (clone / "vm" / "provision.sh").write_text(f'[ "$0" = {INSTALLED} ] || install -D "$0" {INSTALLED}; sync')
    with own_boxes.served(host, own_boxes.built("amd64")):
        assert "comparing box checksum" in host.run(["vagrant", "up"], clone)
    require_known_logins_refused(host, clone)
    host.run(["vagrant", "package", "--output", "primetime-demo.box"], clone)
    host.run(["vagrant", "destroy", "-f"], clone)
    packaged = (clone / "primetime-demo.box").rename(colleague / "primetime-demo.box")
    host.run(["vagrant", "up"], colleague)
    require_known_logins_refused(host, colleague)
    packaged.unlink()


@pytest.mark.parametrize("folder", [".", "vagrant"])
@pytest.mark.parametrize("variables", [{}, {"PRIMETIME_BOX": "http://127.0.0.1:9/debian.box"}], ids=["name", "URL"])
def test_a_failed_download_says_how_to_get_a_box(host, tmp_path, folder, variables):
    elsewhere = {"VAGRANT_SERVER_URL": "http://127.0.0.1:9", "VAGRANT_DOTFILE_PATH": str(tmp_path)}
    done = host.attempt(
        ["vagrant", "up", "--no-parallel"],
        own_boxes.clone(tmp_path / "clone") / folder,
        **own_boxes.machines_in(REPO / "inventories/demo.yml"),
        **elsewhere,
        **variables,
    )
    assert done.returncode == 1
    assert "set PRIMETIME_BOX" in done.stdout and "http://127.0.0.1:9/debian" in done.stdout, done.stdout
