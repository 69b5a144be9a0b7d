"""The files of vagrant/build-box.sh. VirtualBox and VMware do not run here, so other programs read their formats."""

import hashlib
import json
import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path
from xml.etree import ElementTree

import pytest

from primetime.core.files import write_text
from primetime.core.paths import REPO
from primetime.providers.doctor import prerequisites
from tests.support.qemu import own_boxes
from tests.support.qemu.libvirt import public_key

pytestmark = [pytest.mark.release, pytest.mark.needs("qemu-img", "debugfs")]

OVF, VBOX = "{http://schemas.dmtf.org/ovf/envelope/1}", "{http://www.virtualbox.org/ovf/machine}"
# The user nobody gets a range of ids, in a copy of /etc that only this process sees.
AS_A_USER = """
mkdir upper work && mount -t overlay overlay -o lowerdir=/etc,upperdir=upper,workdir=work /etc
echo nobody:300000:65536 | tee /etc/subuid >/etc/subgid
exec setpriv --reuid nobody --regid nogroup --clear-groups --reset-env "$@"
"""


def output(*words, **options):
    return subprocess.check_output(words, text=True, **options)


@pytest.fixture(scope="module", params=["amd64", "arm64"])
def architecture(request):
    return request.param


@pytest.fixture(scope="module")
def unpacked(architecture, tmp_path_factory):
    """A folder for each provider."""
    top = tmp_path_factory.mktemp("unpacked")
    for box in own_boxes.built(architecture).glob("*.box"):
        (folder := top / box.stem.split("-")[-1]).mkdir()
        output("tar", "-C", folder, "-xf", box)
    yield top
    shutil.rmtree(top)


def require_the_disk_that_boots(disk, kind):
    """Returns its size in bytes."""
    info = json.loads(output("qemu-img", "info", "--output=json", disk))
    assert (info["format"], info["format-specific"]["data"]["create-type"]) == ("vmdk", kind)
    output("qemu-img", "compare", disk, disk.parent.with_name("libvirt") / "box.img")
    return info["virtual-size"]


def test_the_catalog_has_each_box_with_its_checksum(architecture, unpacked):
    boxes = own_boxes.built(architecture)
    [version] = json.loads((boxes / "primetime-bookworm.json").read_text())["versions"]
    assert [entry["name"] for entry in version["providers"]] == ["libvirt", "virtualbox", "vmware_desktop"]
    for entry in version["providers"]:
        with (boxes / entry["url"].removeprefix(f"{own_boxes.URL}/")).open("rb") as box:
            assert hashlib.file_digest(box, entry["checksum_type"]).hexdigest() == entry["checksum"]
        metadata = json.loads((unpacked / entry["name"] / "metadata.json").read_text())
        assert metadata["provider"] == entry["name"]
        assert metadata["architecture"] == entry["architecture"] == architecture


def test_the_ovf_attaches_the_disk_and_states_the_processor(architecture, unpacked):
    ovf = ElementTree.parse(unpacked / "virtualbox/box.ovf")
    file, disk = ovf.find(f".//{OVF}File"), ovf.find(f".//{OVF}Disk")
    kind = disk.get(f"{OVF}format").partition("#")[2]
    size = require_the_disk_that_boots(unpacked / "virtualbox" / file.get(f"{OVF}href"), kind)
    assert (disk.get(f"{OVF}fileRef"), disk.get(f"{OVF}capacity")) == (file.get(f"{OVF}id"), str(size))
    items = [{field.tag.partition("}")[2]: field.text for field in item} for item in ovf.iter(f"{OVF}Item")]
    assert all(list(item) == sorted(item) for item in items)  # as CIM's schema demands
    controller, drive = (item for item in items if item["ResourceType"] in ("20", "17"))
    assert (drive["Parent"], drive["HostResource"]) == (controller["InstanceID"], f"/disk/{disk.get(f'{OVF}diskId')}")
    stated = [each.attrib for name in ("Platform", "Firmware", "Image") for each in ovf.iter(OVF + name)]
    for_arm = [{"architecture": "ARM"}, {"type": "EFI"}, {"uuid": "{" + disk.get(f"{VBOX}uuid") + "}"}]
    assert stated == (for_arm if architecture == "arm64" else [])


@pytest.mark.needs("virsh")
def test_libvirt_reads_the_vmx_as_a_machine_with_the_disk(architecture, unpacked, tmp_path):
    # libvirt opens its parser only after it has asked VMware for its version and its machines.
    write_text(tmp_path / "vmrun", "#!/bin/sh\n", mode=0o755)
    write_text(tmp_path / "vmware", "#!/bin/sh\necho VMware Workstation 17.0.0 build-1\n", mode=0o755)
    folder, environment = unpacked / "vmware_desktop", {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
    convert = ["virsh", "-c", "vmwarews:///session", "domxml-from-native", "vmware-vmx", folder / "box.vmx"]
    machine = ElementTree.fromstring(output(*convert, env=environment))
    require_the_disk_that_boots(folder / machine.find(".//disk/source").get("file"), "monolithicSparse")
    assert machine.find(".//interface/model").get("type") == "vmxnet3"
    assert (machine.find("os").get("firmware") == "efi") == (architecture == "arm64")


def test_a_box_has_no_identity_and_nothing_of_the_machine_that_built_it(architecture, unpacked):
    output("qemu-img", "convert", "libvirt/box.img", "disk.raw", cwd=unpacked)
    offset = {"amd64": 1, "arm64": 33}[architecture] << 20
    output("debugfs", "-R", "rdump /etc /home /usr/local .", f"disk.raw?offset={offset}", cwd=unpacked)
    assert [(unpacked / "etc" / name).read_text() for name in ("machine-id", "resolv.conf")] == ["", ""]
    patterns = ("etc/ssh/ssh_host_*", "etc/apt/*.d/99*", "etc/apt/auth.conf.d/*", "local/share/ca-certificates/*")
    assert [file for pattern in patterns for file in unpacked.glob(pattern)] == []
    mirrors = re.findall(r"://([^/\s]+)", (unpacked / "etc/apt/sources.list").read_text())
    assert {tuple(host.split(".")[1:]) for host in mirrors} == {("debian", "org")}
    assert (unpacked / "home/vagrant/.ssh/authorized_keys").read_text() in public_key().read_text()


@pytest.mark.needs("users", "mount", *prerequisites.BOX_BUILDER)
def test_a_user_builds_one_box_of_another_release_without_root():
    with tempfile.TemporaryDirectory(prefix="a user's ") as name:
        shutil.copytree(REPO / "vagrant", (home := Path(name)) / "vagrant")
        shutil.chown(home, "nobody")
        build = ["sh", "vagrant/build-box.sh", "libvirt", "my.box", "trixie"]
        assert "built my.box" in output("unshare", "--mount", "sh", "-ec", AS_A_USER, "sh", *build, cwd=home)
        output("sh", "-ec", "tar -xf my.box; qemu-img convert box.img disk.raw", cwd=home)
        asked = "stat /usr/bin/sudo\ncat /usr/lib/os-release\n"
        found = output("debugfs", "-f", "-", f"disk.raw?offset={1 << 20}", input=asked, cwd=home)
    assert re.search(r"Mode: +04755.*User: +0 .*=trixie", found, re.DOTALL), found
