"""Disk images for QEMU guests: Debian with its own kernel, built once from this machine's mirror."""

import hashlib
import os
import shlex
import shutil
import subprocess
import tempfile
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

from primetime.core import distributions
from primetime.core.build_once import build_once
from primetime.core.paths import cache
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.drivers.nspawn.image_recipe import Recipe

ROOT_LABEL = "root"
_ALONE = ("unshare", "--pid", "--fork", "--kill-child", "--mount-proc", "--propagation", "slave")
# A hook of mmdebstrap: ROOT PACKAGE... Guests reach no mirror, so apt's only source is a folder on their disk.
_REPOSITORY = r"""
mkdir -p "$1/srv/packages/partial" && cd "$1/srv/packages" && shift
export APT_CONFIG="$MMDEBSTRAP_APT_CONFIG"
apt-get install -qq --download-only --no-install-recommends -o Dir::Cache::archives="$PWD" "$@"
rm -rf partial lock
test ! -e ../../lib/systemd/systemd-timesyncd || apt-get -qq download systemd-timesyncd  # chrony replaces it
for deb in *.deb; do
    test -f "$deb" || continue
    plain=$(echo "$deb" | tr -d %) && { test "$plain" = "$deb" || mv "$deb" "$plain"; }
    dpkg-deb --field "$plain"
    printf 'Filename: ./%s\nSize: %s\nSHA256: %s\n\n' "$plain" $(stat -c %s "$plain") $(sha256sum "$plain" | cut -c -64)
done > Packages
"""
_SOURCE = "deb [trusted=yes] file:/srv/packages ./\n"


@dataclass(frozen=True)
class Contents:
    """`packages` are installed, and must include a kernel. `installable` ones wait in a repository on the disk.

    `files`: path → text. `script` runs in the image after they are written.
    """

    packages: tuple[str, ...]
    installable: tuple[str, ...] = ()
    files: Mapping[str, str] = field(default_factory=dict)
    script: str = ""
    release: str = distributions.DEFAULT
    disk_gb: int = 8


@dataclass(frozen=True)
class Image:
    """A root file system without a partition table, and the kernel and initrd that QEMU loads for it."""

    folder: Path

    @property
    def kernel(self) -> Path:
        return self.folder / "vmlinuz"

    @property
    def initrd(self) -> Path:
        return self.folder / "initrd"

    def copy_disk(self, path: Path, files: Mapping[str, str]) -> Path:
        """Make a guest's root disk at `path`, with additional files. Their folders must exist in the image."""
        _run("cp", "--sparse=always", self.folder / "disk.raw", path)
        for name, text in files.items():
            with tempfile.NamedTemporaryFile("w") as file:
                file.write(text)
                file.flush()
                _run("debugfs", "-w", "-R", f"write {file.name} {name}", path)
            assert _run("debugfs", "-R", f"cat {name}", path) == text, f"{name} was not written"  # debugfs exits 0
        return path


def changed(image: Image, folder: Path, script: str, tar: Path | None = None) -> Image:
    """A copy of an image in a new folder, with the files of a tar. `script` then runs in it, without emulation."""
    (mounted := folder / "mounted").mkdir(parents=True)
    for each in (image.kernel, image.initrd):
        (folder / each.name).symlink_to(each)
    disk = image.copy_disk(folder / "disk.raw", {})
    steps = (
        'mount -o loop "$1" "$2"; [ -z "$3" ] || tar -C "$2" --numeric-owner --xattrs --xattrs-include="*" -xpf "$3"'
    )
    # processes that the script leaves end with their namespace, before the unmount
    steps += '; unshare --pid --fork chroot "$2" env -i PATH=/usr/sbin:/usr/bin HOME=/root sh -ec "$4"; umount "$2"'
    _run(*_ALONE, "sh", "-ec", steps, "change", disk, mounted, tar or "", script)
    return Image(folder)


def ensure(contents: Contents) -> Image:
    """The image with these contents, from the cache if it was built before."""
    return Image(build_once(_cached(contents), lambda scratch: _build(contents, scratch)))


def ensure_tar(contents: Contents) -> Path:
    """These contents as the base image of a container, which needs no kernel."""

    def build(scratch: Path) -> Path:
        _build_root(contents, scratch / "root")
        _run("tar", "-C", scratch / "root", "--numeric-owner", "-cf", scratch / "root.tar", ".")
        return scratch / "root.tar"

    return build_once(_cached(contents).with_suffix(".tar"), build)


def _cached(contents: Contents) -> Path:
    return cache() / "qemu" / hashlib.sha256(repr((contents, _REPOSITORY)).encode()).hexdigest()[:12]


def _build_root(contents: Contents, root: Path) -> None:
    _install(contents, root)
    for path in (*root.glob("etc/apt/sources.list*/*"), *root.glob("etc/ssh/ssh_host_*")):
        path.unlink()
    (root / "root/.ssh").mkdir(mode=0o700, exist_ok=True)
    files = {"/etc/apt/sources.list": _SOURCE, "/etc/fstab": f"LABEL={ROOT_LABEL} / ext4 defaults 0 1\n"}
    for name, text in {**files, "/etc/machine-id": "", **contents.files}.items():
        path = root / name.lstrip("/")
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
    _run("chroot", root, "sh", "-ec", contents.script)


def _build(contents: Contents, scratch: Path) -> Path:
    root, image = scratch / "root", scratch / "image"
    _build_root(contents, root)
    image.mkdir()
    for pattern, target in (("vmlinuz-*", Image(image).kernel), ("initrd.img-*", Image(image).initrd)):
        [found] = (root / "boot").glob(pattern)
        shutil.copy(found, target)
    _run("mkfs.ext4", "-q", "-L", ROOT_LABEL, "-d", root, image / "disk.raw", f"{contents.disk_gb}G")
    return image


def _install(contents: Contents, root: Path) -> None:
    recipe, script = Recipe.of(contents.release), root.with_name("repository.sh")
    script.write_text(_REPOSITORY)
    command = [*_ALONE, "env", f"TMPDIR={root.parent}", "mmdebstrap", "--mode=root", "--variant=minbase"]
    command += [f"--include={','.join(contents.packages)}", *(f"--dpkgopt={option}" for option in recipe.dpkg)]
    command += [f"--aptopt={option.rstrip(';')}" for option in recipe.apt]
    command += [f'--customize-hook=sh -e {shlex.quote(str(script))} "$1" {shlex.join(contents.installable)}']
    _run(*command, contents.release, root, *recipe.sources)


def _run(*words: str | Path) -> str:
    environment = {**os.environ, "PATH": f"{os.environ['PATH']}:/usr/sbin:/sbin"}
    command = dies_with_parent([str(word) for word in words])
    done = subprocess.run(command, env=environment, capture_output=True, text=True, stdin=subprocess.DEVNULL)
    assert done.returncode == 0, done.stderr[-3000:]
    return done.stdout
