"""Vagrant boxes for containers, created from the image of local hosts and kept in the cache.

A box is stored as `$PRIMETIME_CACHE/boxes/<image>-<recipe>.box` and is always complete. It contains this machine's
package sources and certificate authorities.
"""

from __future__ import annotations

import json
import shutil
import tarfile
from hashlib import sha256
from pathlib import Path

from primetime.artifacts import debs
from primetime.core.build_once import build_once
from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.core.paths import REPO, cache, program_beside
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.drivers.nspawn import commands, host_files, images, network
from primetime.drivers.nspawn.images import Image

PACKAGES = ("sudo", "rsync")  # vagrant runs commands with sudo and copies folders with rsync

PARTS = ("metadata.json", "lxc-config", "lxc-template", "rootfs.tar.gz")
TEMPLATE = REPO / "vagrant" / "lxc-template"
METADATA = {"provider": "lxc", "version": "1.0.0", "template-opts": {"--strip-components": "1"}}
CONFIG = """lxc.include = /usr/share/lxc/config/common.conf
lxc.apparmor.profile = unconfined
lxc.signal.halt = SIGRTMIN+4
"""
# $1: the image's root; $2: a temporary folder; $3: vagrant's initial public key; $4: paths to delete
_BUILD = program_beside(__file__, "build_box.sh")
# With its own namespaces, no mount outlives the build.
ALONE = ("unshare", "--pid", "--fork", "--kill-child", "--mount-proc", "--propagation", "slave")
_HOST_KEY_UNIT = """[Unit]
Description=A host key of this machine's own
Before=ssh.service
ConditionPathExists=!/etc/ssh/ssh_host_ed25519_key
[Service]
Type=oneshot
ExecStart=/usr/bin/ssh-keygen -q -t ed25519 -N "" -f /etc/ssh/ssh_host_ed25519_key
[Install]
WantedBy=ssh.service
"""


def box_of(image: Image) -> Path:
    """Path of the box of an image. Its name depends on everything that determines the contents."""
    recipe = json.dumps([METADATA, CONFIG, PACKAGES, _BUILD, _HOST_KEY_UNIT, TEMPLATE.read_text()])
    return cache() / "boxes" / f"{image.folder.name}-{sha256(recipe.encode()).hexdigest()[:8]}.box"


def image_root(box: str) -> Path | None:
    """Return the root of the image from which one of our boxes was created, if it exists on this machine."""
    image = "-".join(box.rpartition("/")[2].split("-")[:3])
    root = cache() / "images" / image / "root"
    return root if image and root.is_dir() else None


def ensure(release: str, progress: Progress = lambda _: None) -> Path:
    """The box of a release's current image; created if it is not in the cache. Raises PrimetimeError."""
    image = images.ensure(release, progress)
    box = box_of(image)

    def build(scratch: Path) -> Path:
        _prune(box.parent)
        progress(f"creating the box {box.name} (only once)")
        return _make(image, scratch, box.name, progress)

    return build_once(box, build)


def restore_files(home: Path, box: Path) -> None:
    """Restore missing files in vagrant's copy of a box. Existing files are in use and are not replaced."""
    copied = home / "boxes" / f"primetime-VAGRANTSLASH-{box.stem}" / "0" / "lxc"
    lacking = [name for name in PARTS if not (copied / name).is_file()]
    if copied.exists() and lacking:
        with tarfile.open(box) as archive:
            for name in lacking:
                archive.extract(name, copied)


def _machine_files() -> dict[str, str]:
    return {"etc/resolv.conf": network.host_resolv_conf()}


def _prune(folder: Path) -> None:
    """Delete the boxes of images that no longer exist."""
    for box in folder.glob("*.box"):
        if image_root(box.stem) is None:
            box.unlink()


def _make(image: Image, scratch: Path, name: str, progress: Progress) -> Path:
    wanted = debs.DebSet.of(PACKAGES, image.root)
    shutil.copyfile(debs.ensure(wanted, progress, check=True), scratch / "debs.tar")
    own = {**_machine_files(), "etc/systemd/system/ssh-host-key.service": _HOST_KEY_UNIT}
    for file, text in own.items():
        host_files.write(scratch / "files" / file, text)
    words = ["sh", "-c", _BUILD, "sh", str(image.root), str(scratch), str(first_key()), ""]
    done = commands.attempt(*dies_with_parent([*ALONE, *words]))
    if done.returncode != 0:
        raise PrimetimeError(
            f"Cannot create {name}: {commands.last_output(done.stderr, 8)}", hint="fix this, then run the command again"
        )
    return pack(scratch, name)


def pack(scratch: Path, name: str) -> Path:
    """Create a box from the packed root in this folder."""
    (scratch / "metadata.json").write_text(json.dumps(METADATA))
    (scratch / "lxc-config").write_text(CONFIG)
    shutil.copy(TEMPLATE, scratch)
    box = scratch / name
    with tarfile.open(box, "w") as archive:
        for name in PARTS:
            archive.add(scratch / name, name)
    return box


def first_key() -> Path:
    """Vagrant's initial public key, which it replaces at a new machine's first boot."""
    listed = commands.run("dpkg", "-L", "vagrant").splitlines() if shutil.which("vagrant") else []
    keys = [Path(line) for line in listed if line.endswith("/keys/vagrant.pub")]
    if not keys:
        raise PrimetimeError("vagrant's initial key is not on this machine", hint="run 'apt-get install -y vagrant'")
    return keys[0]
