"""Both Vagrantfiles choose their box as docs/start/boxes.md says. The boxes have empty disks, and no VM starts."""

import shutil

import pytest

from primetime.project.scaffolds.new_project import files_of
from tests.support.qemu import own_boxes
from tests.support.qemu.libvirt import libvirt, public_key
from tests.support.qemu.own_boxes import CATALOG

pytestmark = [pytest.mark.release, pytest.mark.needs("qemu-img", "jq")]

STOP_WITH_THE_BOX = """
require "vagrant-libvirt/action/handle_box_image"
VagrantPlugins::ProviderLibvirt::Action::HandleBoxImage.prepend(Module.new do
  def call(env) = abort("takes #{env[:machine].box.name} for #{env[:machine].box.metadata["architecture"]}")
end)
"""
OURS = "takes primetime/debian-bookworm for amd64"
everywhere = pytest.mark.parametrize("place", ["clone", "project", "provider"])


@pytest.fixture(scope="module")
def host(tmp_path_factory):
    public_key()
    with libvirt(tmp_path_factory.mktemp("libvirt"), None) as running:
        with (running.folder / ".vagrant.d/Vagrantfile").open("a") as settings:
            settings.write(STOP_WITH_THE_BOX)
        yield running


@pytest.fixture
def box(host, tmp_path):
    """The box for amd64, served with one for arm64."""
    (tmp_path / "disk.raw").write_bytes(bytes(1 << 20))
    file, _ = (own_boxes.pack(tmp_path, architecture, "libvirt") for architecture in ("amd64", "arm64"))
    own_boxes.write_catalog(file.parent)
    with own_boxes.served(host, file.parent):
        yield file


@pytest.fixture
def place():
    return "clone"


@pytest.fixture
def folder(tmp_path, place):
    top = tmp_path / "Zoë's folder"
    if place == "clone":
        return own_boxes.clone(top)
    for name, text in files_of("show", demo=True).items():
        (top / name).parent.mkdir(parents=True, exist_ok=True)
        (top / name).write_text(text.replace("image: trixie", "image: bookworm"))
    return top


@pytest.fixture
def up(host, folder, place, tmp_path):
    shutil.rmtree(host.folder / ".vagrant.d/boxes", ignore_errors=True)
    where, always = folder, {"PRIMETIME_SOURCE": "https://git.example.com/primetime.git"}
    if place == "provider":
        where = own_boxes.clone(tmp_path / "clone") / "vagrant"

    def run(**variables):
        if place == "provider":
            variables |= own_boxes.machines_in(folder / "inventories/show.yml")
        return host.attempt(["vagrant", "up", "--no-parallel"], where, **always, **variables).stdout

    return run


@everywhere
def test_without_a_box_it_says_what_to_do_and_asks_no_server(up):
    output = up()
    assert "into box-catalog.txt" in output and "sh vagrant/build-box.sh --install --provider libvirt\n" in output, (
        output
    )
    assert "Attempting to find" not in output


@pytest.mark.parametrize("place", ["provider"])
def test_the_advice_names_the_release_of_the_topology(up, folder):
    file = folder / "inventories/show.yml"
    file.write_text(file.read_text().replace("image: bookworm", "image: trixie"))
    assert "--provider libvirt --release trixie\n" in up()


@everywhere
def test_the_box_of_the_catalog_is_fetched_and_checked(up, folder, box):
    with (folder / "box-catalog.txt").open("a") as file:
        file.write(f"{CATALOG}\n")
    output = up()
    assert "comparing box checksum" in output and OURS in output, output


def test_a_wrong_checksum_is_refused(up, host, folder, box):
    (folder / "box-catalog.txt").write_text(CATALOG)
    shutil.copy(box.with_name(box.name.replace("amd64", "arm64")), box)
    output = up()
    assert "checksum of the downloaded box did not match" in output and "takes" not in output, output
    assert not list((host.folder / ".vagrant.d/boxes").iterdir())


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_the_address_may_be_written_on_windows_and_name_another_release(up, folder, box, encoding):
    address = CATALOG.replace("bookworm", "trixie")
    (folder / "box-catalog.txt").write_text(f'"{address}"  # Zoë\r\n\r\n', encoding=encoding)
    assert OURS in up()


@everywhere
def test_a_box_in_the_folder_needs_no_setting(up, folder, box):
    shutil.copytree(box.parent, folder / "boxes")
    assert f"takes primetime/debian-bookworm-{int(box.stat().st_mtime)}-{box.stat().st_size} for amd64" in up()


@pytest.mark.parametrize("name", ["debian/bookworm64", "primetime/debian-bookworm"])
def test_a_box_on_the_machine_needs_no_server(up, host, folder, box, name):
    (folder / "box-catalog.txt").write_text(f"{own_boxes.URL}/gone.json")
    host.run(["vagrant", "box", "add", "--name", name, str(box)], box.parent)
    assert f"takes {name} for" in up()


def test_the_variable_outranks_a_box_in_the_folder(up, folder, box):
    shutil.copytree(box.parent, folder / "boxes")
    assert f"takes {box} for" in up(PRIMETIME_BOX=str(box))
