"""Creates files and folders that hosts see, with modes that do not depend on the caller's umask."""

from __future__ import annotations

from pathlib import Path


def make_folder(folder: Path) -> None:
    """Create a folder and its missing parents with the mode 755."""
    for path in (*reversed(folder.parents), folder):
        if not path.is_dir():
            path.mkdir(exist_ok=True)
            path.chmod(0o755)


def write(path: Path, text: str, mode: int = 0o644) -> None:
    """Write a file, and create its folder. An existing file keeps its mode."""
    make_folder(path.parent)
    is_new = not path.exists()
    path.touch(mode=0o600)
    path.write_text(text, encoding="utf-8")
    if is_new:
        path.chmod(mode)
