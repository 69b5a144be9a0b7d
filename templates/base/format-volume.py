#!/usr/bin/python3
# Managed by primetime (roles/base); edits are lost
"""format-volume VOLUME LABEL: creates the file system of a volume that AWS knows as new. It mounts nothing.

Content cannot show that a volume is new, because unwritten blocks of an encrypted volume read as random bytes. It can
show that a volume is not new: an existing ext4 is left as it is, and a volume with any other trace of data is refused.
"""

import fcntl
import os
import subprocess
import sys
import time
from pathlib import Path

BY_ID = "/dev/disk/by-id/nvme-Amazon_Elastic_Block_Store_"
STARTED = Path("/var/lib/primetime-formatting")  # has a file for each volume from before mkfs until after it
WAIT_S = 60.0
SECTOR = 512
SEARCHED = 136 << 20  # bytes at the beginning; ext4 has the first copy of its superblock at 128 MiB
SUPERBLOCK, MAGIC_AT, MAGIC = 1024, 56, b"\x53\xef"
BYTE_VALUES = bytes(range(256))


def device_of(volume: str) -> Path:
    """Find the device by the volume's id, because device names can change."""
    path, until = Path(BY_ID + volume.replace("-", "")), time.monotonic() + WAIT_S
    while not path.exists():
        if time.monotonic() > until:
            sys.exit(f"{path} is not there after {WAIT_S:.0f} s: check that {volume} is attached to this Nitro host")
        time.sleep(0.5)
    return path.resolve()


def is_written(sector: bytes) -> bool:
    """Whether a sector is neither zeros nor random. A random one lacks 35 of the 256 byte values, give or take 5."""
    return len(BYTE_VALUES.translate(None, sector)) > 128 and any(sector.strip(b"\0"))


def has_ext4(device: Path) -> bool:
    """Whether it has a complete ext4: mkfs writes the superblock last. Random bytes can contain the magic number."""
    with device.open("rb") as file:
        file.seek(SUPERBLOCK)
        sector = file.read(SECTOR)
    return sector.startswith(MAGIC, MAGIC_AT) and is_written(sector)


def has_traces(device: Path) -> bool:
    """Whether something was written near the beginning, where every format has its headers."""
    with device.open("rb") as file:
        return any(is_written(sector) for _ in range(SEARCHED // SECTOR) if (sector := file.read(SECTOR)))


def run(*command: object) -> None:
    done = subprocess.run([str(each) for each in command], capture_output=True, text=True)
    if done.returncode:
        sys.exit(f"{command[0]} failed: {done.stderr.strip() or done.stdout.strip()}")


def format_volume(volume: str, label: str) -> None:
    device, started = device_of(volume), STARTED / volume
    STARTED.mkdir(parents=True, exist_ok=True)
    lock = os.open(STARTED, os.O_RDONLY)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX)  # an operator may converge a host that still configures itself
        if not has_ext4(device):
            if not started.exists() and has_traces(device):
                sys.exit(
                    f"{volume} is tagged as new, but {device} holds data: nothing was written to it: find out what it "
                    "is, and run e2fsck if it is a damaged file system"
                )
            started.touch()
            os.fsync(lock)
            run("wipefs", "--all", device)  # blkid would still report random bytes that look like a signature
            run("mkfs.ext4", "-q", "-F", "-m", "0", "-e", "remount-ro", "-E", "nodiscard", "-L", label, device)
            print(f"{volume}: file system created on {device}", flush=True)
        started.unlink(missing_ok=True)
        os.fsync(lock)
    finally:
        os.close(lock)


if __name__ == "__main__":
    format_volume(*sys.argv[1:])
