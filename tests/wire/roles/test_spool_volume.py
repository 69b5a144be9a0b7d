"""A spool's volume: one with a file system is mounted, one of zeros is formatted, and anything else is refused."""

import os
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from tests.support.volumes import SIZE, damage_superblock, format_volume, load_program, new_volume, write_at

pytestmark = pytest.mark.release


@pytest.fixture
def device(tmp_path: Path) -> Iterator[Path]:
    """A new volume that a converge has formatted."""
    with new_volume(tmp_path / "volume") as device:
        format_volume(device, tmp_path)
        yield device


@pytest.fixture
def folder(tmp_path: Path) -> Iterator[Path]:
    path = tmp_path / "spool"
    path.mkdir()
    yield path
    subprocess.run(["umount", path], capture_output=True)


@pytest.fixture
def mounts(device: Path, folder: Path, monkeypatch: pytest.MonkeyPatch) -> Callable[..., int]:
    """The program, of which only the way to its device differs; its exit code."""
    program = load_program("collector/spool_volume.py", device)

    def mounts(*options: str) -> int:
        monkeypatch.setattr("sys.argv", ["spool-volume", *options, "vol-0123", str(folder)])
        return int(program.main())

    return mounts


def test_a_formatted_volume_is_mounted(mounts: Callable[..., int], folder: Path) -> None:
    assert mounts() == 0
    assert folder.is_mount()
    assert mounts() == 0  # at the next boot, or converge


def test_data_is_available_when_a_volume_is_mounted_again(mounts: Callable[..., int], folder: Path) -> None:
    mounts()
    (folder / "segment").write_text("acknowledged")
    subprocess.run(["umount", folder], check=True)
    mounts()
    assert (folder / "segment").read_text() == "acknowledged"


def test_after_an_error_nothing_more_is_written_to_it(mounts: Callable[..., int], device: Path, folder: Path) -> None:
    mounts()
    subprocess.run(["umount", folder], check=True)
    subprocess.run(["tune2fs", "-e", "continue", device], check=True, capture_output=True)  # one of an earlier version
    mounts()
    options = subprocess.run(["findmnt", "-n", "-o", "OPTIONS", folder], check=True, capture_output=True, text=True)
    assert "errors=remount-ro" in options.stdout


def test_a_file_system_that_only_a_person_can_repair_is_not_mounted(
    mounts: Callable[..., int], device: Path, folder: Path
) -> None:
    mounts()
    subprocess.run(["umount", folder], check=True)
    subprocess.run(["debugfs", "-w", "-R", "clri <2>", device], check=True, capture_output=True)  # its root folder
    with pytest.raises(SystemExit, match="its file system is damaged: nothing was written to it but repairs"):
        mounts()
    assert not folder.is_mount()


def bytes_in_no_file_system(device: Path) -> None:
    with device.open("r+b") as file:
        file.seek(1 << 20)
        file.write(b"acknowledged")


def another_signature(device: Path) -> None:
    subprocess.run(["mkswap", device], check=True, capture_output=True)


def partitions(device: Path) -> None:
    with device.open("r+b") as file:
        file.seek(446)
        file.write(bytes([0x80, 0, 2, 0, 0x83, 0, 0x10, 0, 0, 8, 0, 0, 0, 0x40, 0, 0]) + bytes(48) + b"\x55\xaa")


def bytes_at_the_end(device: Path) -> None:
    write_at(device, SIZE - 512, b"acknowledged")


def damaged_spool(device: Path) -> None:
    subprocess.run(["mkfs.ext4", "-q", device], check=True)
    damage_superblock(device)


@pytest.mark.parametrize(
    "holding", [bytes_in_no_file_system, another_signature, partitions, bytes_at_the_end, damaged_spool]
)
def test_a_volume_with_any_data_is_never_formatted(
    holding: Callable[[Path], None], mounts: Callable[..., int], device: Path, folder: Path
) -> None:
    write_at(device, 0, bytes(SIZE))
    holding(device)
    before = device.read_bytes()
    with pytest.raises(SystemExit, match="nothing was written to it"):
        mounts()
    assert device.read_bytes() == before and not folder.is_mount()


def test_a_mount_that_would_hide_files_is_refused(mounts: Callable[..., int], folder: Path) -> None:
    (folder / "segment").write_text("acknowledged")
    with pytest.raises(SystemExit, match="would hide"):
        mounts()
    assert not folder.is_mount()


def test_checking_an_unused_volume_does_not_format_it(mounts: Callable[..., int], device: Path) -> None:
    write_at(device, 0, bytes(SIZE))
    assert mounts("--there") == 4
    assert not device.read_bytes().strip(b"\0")


def test_an_untagged_volume_of_zeros_is_formatted(mounts: Callable[..., int], device: Path, folder: Path) -> None:
    write_at(device, 0, bytes(SIZE))
    assert mounts() == 0 and folder.is_mount()


@pytest.mark.parametrize("options", [(), ("--there",)])
def test_random_bytes_alone_do_not_show_that_a_volume_is_new(
    options: tuple[str, ...], mounts: Callable[..., int], device: Path
) -> None:
    write_at(device, 0, before := os.urandom(SIZE))
    with pytest.raises(SystemExit, match="no trace of data: nothing was written to it"):
        mounts(*options)
    assert device.read_bytes() == before
