"""Artifacts in the cache are built by one process, and appear only when they are complete."""

from pathlib import Path

import pytest

from primetime.core.build_once import build_once


def write(making: Path) -> Path:
    (making / "made").write_text("all of it")
    return making / "made"


def test_an_artifact_is_built_once(tmp_path: Path) -> None:
    built = []

    def build(making: Path) -> Path:
        built.append(making)
        return write(making)

    assert build_once(tmp_path / "new" / "thing", build).read_text() == "all of it"
    assert build_once(tmp_path / "new" / "thing", build).read_text() == "all of it"
    assert len(built) == 1


def test_a_build_that_fails_leaves_nothing(tmp_path: Path) -> None:
    def fails(making: Path) -> Path:
        write(making)
        raise OSError("no space left")

    with pytest.raises(OSError, match="no space"):
        build_once(tmp_path / "thing", fails)
    assert list(tmp_path.iterdir()) == []


def test_the_next_build_removes_what_a_killed_one_left(tmp_path: Path) -> None:
    (tmp_path / ".new-killed").mkdir()
    build_once(tmp_path / "thing", write)
    assert [path.name for path in tmp_path.iterdir()] == ["thing"]
