"""Removes identity and secrets from a machine before an image is created from it.

`python -m ... TOPOLOGY GROUP,GROUP` runs on the machine after its roles are verified.
It wipes the files that were written as secrets, whatever form a secret has there. A search of all files then finds
copies of these, and the secrets' values.
"""

from __future__ import annotations

import os
import re
import shutil
import stat
import subprocess
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path

from primetime.converge.removal import record
from primetime.converge.removal.drains import drain_spool
from primetime.rolespec.settings import value
from primetime.topology import load
from primetime.topology.secrets import topology as secrets

# identity and history: a machine that starts from the image creates its own
IDENTITY = (
    *("etc/ssh/ssh_host_*", "root/.ssh", "root/.bash_history", "root/user-data", "var/lib/dbus/machine-id"),
    *("home/admin/.ssh/authorized_keys", "home/debian/.ssh/authorized_keys"),  # cloud-init's default user
    *("var/lib/cloud", "var/lib/systemd/random-seed", "var/lib/dhcp/*", "var/lib/primetime-configure"),
    *("var/log/journal", "var/log/*.log", "var/log/*/*.log", "var/cache/primetime/.new*", "opt/primetime/.new"),
    *("var/spool/primetime", "var/spool/primetime-adopted", "tmp/*", "var/tmp/*"),
    "var/lib/primetime-logs-sender/*",  # its positions in the deleted logs, which it would report as lost
)
EMPTIED = ("etc/machine-id",)  # an empty file is filled at the first boot, a missing one is not
BOOTSTRAP_LOG = "primetime-configure.log"  # bootstrap's log, which bootstrap removes last
CHUNK = 1 << 20
SECRET_MODES = (0o400, 0o440)  # in /etc/primetime, these mark a secret that a role has written in its own way
MIN_SEARCHED_BYTES = 32  # a shorter content may be part of an unrelated file
_PRIVATE_KEY = re.compile(rb"(?<=PRIVATE KEY-----\n)[A-Za-z0-9+/=\n]+(?=-----END)")
# these would write again during shutdown: the journal, named after the machine id, the random seed, and positions
STOP_WRITERS = (
    ("journalctl", "--relinquish-var"),
    ("systemctl", "stop", "systemd-random-seed.service", "primetime-logs-sender*"),
)


def clean(root: Path, values: Sequence[bytes]) -> list[Path]:
    """Remove identity and secrets under `root`; returns the files that contained a secret."""
    for pattern in IDENTITY:
        for path in root.glob(pattern):
            if path.name != BOOTSTRAP_LOG:
                _remove(path)
    for name in EMPTIED:
        (root / name).write_bytes(b"")
    written = list_secret_files(root)
    contents = [path.read_bytes().strip() for path in written]
    forms = {form for content in contents for form in _PRIVATE_KEY.findall(content) or [content]}
    searched = [*values, *(form for form in forms.difference(values) if len(form) >= MIN_SEARCHED_BYTES)]
    secret_files = sorted({*written, *holding(root, searched)})
    for path in secret_files:
        _wipe(path)
    return secret_files


def list_secret_files(root: Path) -> list[Path]:
    """The files that the host's record lists as secrets, their unfinished copies, and those with a secret's mode."""
    file = root / record.PATH.lstrip("/")
    listed = record.parse(file.read_text(), str(root), (), {}).secrets if file.exists() else ()
    paths = [root / f"{path.lstrip('/')}{ending}" for path in listed for ending in ("", ".new")]
    paths += [
        path for path in (root / "etc/primetime").rglob("*") if stat.S_IMODE(path.lstat().st_mode) in SECRET_MODES
    ]
    # A link in a mounted image may lead to this machine's own files.
    real_paths = {path.resolve() for path in paths if path.is_file()}
    real_root = root.resolve()
    return sorted(root / path.relative_to(real_root) for path in real_paths if path.is_relative_to(real_root))


def holding(root: Path, values: Sequence[bytes]) -> Iterator[Path]:
    """Files that contain any of `values`. Other mounted file systems are not searched."""
    device = root.stat().st_dev
    for folder, folders, names in os.walk(root):
        folders[:] = [subfolder for subfolder in folders if _is_on(Path(folder, subfolder), device)]
        for name in names:
            path = Path(folder, name)
            if not path.is_symlink() and path.is_file() and _holds(path, values):
                yield path


def _is_on(path: Path, device: int) -> bool:
    return not path.is_symlink() and path.stat().st_dev == device


def _holds(path: Path, values: Sequence[bytes]) -> bool:
    longest = max(map(len, values), default=1)
    with path.open("rb") as file:
        before = b""
        while part := file.read(CHUNK):
            window = before + part
            if any(secret in window for secret in values):
                return True
            before = part[-longest:]
    return False


def _remove(path: Path) -> None:
    if path.is_dir() and not path.is_symlink():
        shutil.rmtree(path)
    else:
        path.unlink()


def _wipe(path: Path) -> None:
    """Overwrite, then delete: an image also includes the blocks of deleted files."""
    path.chmod(0o600)
    with path.open("r+b") as file:
        file.write(bytes(path.stat().st_size))
        file.flush()
        os.fsync(file.fileno())
    path.unlink()


def fill(root: Path) -> None:
    """Overwrite free space with zeros: an image also includes earlier versions of files."""
    path = root / "var" / "tmp" / "zeros"
    with path.open("wb") as file:
        try:
            while True:
                file.write(bytes(CHUNK))
        except OSError:  # the disk is full
            pass
    os.sync()
    path.unlink()


def main() -> int:
    topology = load(sys.argv[1])
    groups = sys.argv[2].split(",")
    values = [secrets.value(topology, name).text.encode() for name in secrets.readable(topology, groups)]
    if "shipper" in groups:  # a check may have sent events, and then the ledger knows this spool
        spool = str(value("collector", "spool_path", topology.settings_of(groups)))
        subprocess.run(["sh", "-c", drain_spool(spool)])
    for verb in ("stop", "disable"):  # machines from the image start no service before they are converged
        subprocess.run(["bash", "-c", f"systemctl {verb} $(cd /etc/systemd/system && ls primetime-*.* | grep -v @)"])
    for command in STOP_WRITERS:
        subprocess.run(command)
    for path in clean(Path("/"), values):
        print(f"removed {path}: it contained a secret", flush=True)
    if subprocess.run(["systemd-detect-virt", "--container"], stdout=subprocess.DEVNULL).returncode:
        fill(Path("/"))  # in a container, the disk belongs to another machine
    if left := list(holding(Path("/"), values)):
        print(f"secrets remain in {', '.join(map(str, left))}", flush=True)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
