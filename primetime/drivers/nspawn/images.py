"""Debian images for hosts: built once from a Debian mirror, then the lowest layer of every host.

An image is stored in `$PRIMETIME_CACHE/images/<release>-<hash of its recipe>-<day>/`, with root/ and image.json. It is
built in a temporary folder and then renamed, so it is always complete. It is built again after a week, but only if the
mirror answers.
"""

from __future__ import annotations

import shlex
import shutil
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path

from primetime.core import files
from primetime.core.downloads.download_errors import download_error
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.filesystem import file_lock
from primetime.core.messages.progress import Progress
from primetime.core.paths import cache
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.drivers.nspawn import apt_sources, commands, host_files, state
from primetime.drivers.nspawn.image_recipe import Recipe
from primetime.drivers.nspawn.state import Network

RELEASES = ("bookworm", "trixie")
BUILD_TIMEOUT_S = 900  # for a slow mirror; also limits the wait for another process that builds the same image
# With its own namespaces, no mount and no process outlives the build.
_ALONE = ("unshare", "--pid", "--fork", "--kill-child", "--mount-proc", "--propagation", "slave")
# Hooks of mmdebstrap, before packages are installed in "$1". sshd's package creates no key whose file exists, and
# ca-certificates installs this machine's own authorities together with Debian's.
_NO_HOST_KEYS = 'mkdir -p "$1/etc/ssh" && cd "$1/etc/ssh" && touch ssh_host_rsa_key ssh_host_ecdsa_key'
_ADD_AUTHORITIES = 'mkdir -p "$1/usr/local/share" && mv "$1/../authorities" "$1/usr/local/share/ca-certificates"'
_FRESH_S = 7 * 86_400  # older package lists contain versions that mirrors no longer have


@dataclass(frozen=True)
class Image:
    """A built image."""

    folder: Path
    release: str
    built_s: float
    bytes: int

    @property
    def root(self) -> Path:
        return self.folder / "root"


def built(release: str, recipe: Recipe | None = None) -> list[Image]:
    """Images of a release in the cache, newest first; with `recipe` only those of this recipe."""
    images = []
    for path in _images_folder().glob(f"{release}-{recipe.digest if recipe else '*'}-*/image.json"):
        record = files.read_json(path)
        if record and (path.parent / "root").is_dir():
            images.append(Image(path.parent, release, float(str(record["built_s"])), int(str(record["bytes"]))))
    return sorted(images, key=lambda image: image.built_s, reverse=True)


def ensure(release: str, progress: Progress | None = None) -> Image:
    """The image of a release. Builds it if there is none of the current recipe. Raises PrimetimeError."""
    report = progress or (lambda line: None)
    if release not in RELEASES:
        raise UsageError(f"There is no image {release}", hint=f"choose {' or '.join(RELEASES)}")
    recipe = Recipe.of(release)
    if current := _current(release, recipe):
        return current
    with file_lock.locked(_images_folder() / f"{release}.lock", f"building {release}", BUILD_TIMEOUT_S) as fd:
        if current := _current(release, recipe):  # another process built it meanwhile
            return current
        older = built(release, recipe) or _equivalent(release, recipe)
        try:
            if older and recipe.sources and not apt_sources.is_mirror_reachable(recipe.sources):
                raise PrimetimeError("This machine's Debian mirror does not answer")
            return _build(release, recipe, report, fd)
        except PrimetimeError as error:
            if not older:
                raise
            age_days = (time.time() - older[0].built_s) / 86_400
            report(f"{error}: using the cached {release} image, which is {age_days:.0f} days old")
            return older[0]


def _equivalent(release: str, recipe: Recipe) -> list[Image]:
    """Images with the same contents from another machine's sources (copied with its cache), newest first."""
    images = built(release)
    return [image for image in images if _record(image.folder).get("content") == recipe.content]


def _record(folder: Path) -> dict[str, object]:
    return files.read_json(folder / "image.json") or {}


def _images_folder() -> Path:
    return cache() / "images"


def _current(release: str, recipe: Recipe) -> Image | None:
    images = built(release, recipe) if recipe.sources else _equivalent(release, recipe)
    fresh = [image for image in images if time.time() - image.built_s < _FRESH_S]
    return fresh[0] if fresh else None


def _build(release: str, recipe: Recipe, report: Progress, lock_fd: int) -> Image:
    """Build under the lock. mmdebstrap inherits it, so the next builder waits even if this process dies."""
    for stale in _images_folder().glob(f".{release}-*"):
        shutil.rmtree(stale)
    origin = "this machine's apt sources" if recipe.sources else "Debian's default mirror"
    report(f"building the {release} image from {origin} (only once)")
    name = f"{release}-{recipe.digest}-{time.strftime('%Y%m%d')}"
    temporary = _images_folder() / f".{name}"
    host_files.make_folder(temporary)
    try:
        _debootstrap(release, recipe, temporary, report, lock_fd)
        (temporary / "sources.list").unlink()
        _adapt(temporary / "root", recipe)
    except BaseException:
        shutil.rmtree(temporary, ignore_errors=True)  # the disk may be full because of it
        raise
    size = sum(path.lstat().st_size for path in (temporary / "root").rglob("*") if not path.is_dir())
    record = {"release": release, "content": recipe.content, "built_s": time.time(), "bytes": size}
    files.write_json(temporary / "image.json", record)
    # an incomplete one: parts of the cache may be deleted at any time
    shutil.rmtree(_images_folder() / name, ignore_errors=True)
    temporary.rename(_images_folder() / name)
    _prune(release)
    return built(release)[0]


def _debootstrap(release: str, recipe: Recipe, folder: Path, report: Progress, lock_fd: int) -> None:
    """Run mmdebstrap into folder/root and report its stages."""
    host_files.write(folder / "sources.list", "".join(f"{line}\n" for line in recipe.sources))
    host_files.write(folder / "apt.conf", "".join(f"{line}\n" for line in recipe.apt), 0o600)  # a proxy's password
    host_files.make_folder(folder / "authorities")
    for name, text in recipe.authorities.items():
        host_files.write(folder / "authorities" / name, text)
    command = [*_ALONE, "mmdebstrap", "--mode=root", "--format=directory"]
    command += ["--variant=minbase", f"--include={','.join(recipe.packages)}"]
    command += [f"--extract-hook={hook}" for hook in (_configure_dpkg(recipe), _NO_HOST_KEYS, _ADD_AUTHORITIES)]
    command += [f"--aptopt={folder / 'apt.conf'}"]
    command += ["--skip=cleanup/apt/lists"]  # so that `apt-get install` in a host works without an update
    command += [release, str(folder / "root"), *([str(folder / "sources.list")] if recipe.sources else [])]
    log = []
    with subprocess.Popen(
        dies_with_parent(command),
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        env={**commands.environment(), "TMPDIR": str(folder), "PYTHONPYCACHEPREFIX": ""},  # ours would be in the image
        umask=commands.UMASK,
        pass_fds=[lock_fd],
    ) as process:
        for line in process.stdout or ():
            log.append(line)
            if line.startswith("I: "):
                report(line.removeprefix("I: ").strip())
    if process.returncode != 0:
        problems = "".join(line for line in log if not line.startswith("I: "))
        raise download_error(f"Building the {release} image failed", problems)


def _configure_dpkg(recipe: Recipe) -> str:
    """A hook with the effect of --dpkgopt, with which mmdebstrap would start a slow filter for each package.

    dpkg unpacks the extracted packages again, and so restores the files of `path-include`.
    """
    excluded = [option.partition("=/")[2] for option in recipe.dpkg if option.startswith("path-exclude=/")]
    write = f"printf '%s\\n' {shlex.join(recipe.dpkg)} >etc/dpkg/dpkg.cfg.d/99mmdebstrap"
    return f'cd "$1" && rm -rf {" ".join(excluded)} && {write}'


def _adapt(root: Path, recipe: Recipe) -> None:
    """Turn a Debian installation into a layer for hosts: without identity and without unnecessary units."""
    for path in (*root.glob("etc/ssh/ssh_host_*"), *(root / name for name in ("etc/hostname", "etc/resolv.conf"))):
        path.unlink(missing_ok=True)
    for name, text in recipe.files.items():
        host_files.write(root / name, text)
    masked = [root / "etc/systemd/system" / unit for unit in recipe.masked]
    for path in masked + [root / "etc/systemd/system-generators" / generator for generator in recipe.generators]:
        host_files.make_folder(path.parent)
        path.unlink(missing_ok=True)
        path.symlink_to("/dev/null")
    commands.run("systemctl", f"--root={root}", "enable", *recipe.enabled)


def _prune(release: str) -> None:
    """Delete replaced images with outdated package lists that no node uses."""
    used = {record.image_folder for name in state.recorded() for record in Network(name).records()}
    for image in built(release)[1:]:
        if str(image.folder) not in used and time.time() - image.built_s > _FRESH_S:
            shutil.rmtree(image.folder)
