"""`signal mark`, `pipe` and `check` on generated sound, with the real ffmpeg."""

import json
import os
import shutil
import signal
import subprocess
import sys
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest

from primetime import cli
from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.core.paths import REPO
from primetime.core.terminal.console import Console
from primetime.shows.signal import dependencies
from primetime.shows.signal.code import code
from tests.support.recorded_data import unpack
from tests.support.sound import RATE, SHOW, TEST_VALUES, ffmpeg, in_room, marked, music, numpy, write_wav
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

PRIMETIME = (sys.executable, "-m", "primetime", "signal")
EXACT_MS = 100  # the acceptance target for positions
VIDEO = ("-f", "lavfi", "-i", "testsrc=d=4:s=64x48:r=25")
Run = Callable[..., tuple[int, dict[str, Any]]]


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    monkeypatch.setattr(notices, "_listeners", [])
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def run(capsys: pytest.CaptureFixture[str]) -> Run:
    """Runs `signal WORDS --json` in this process. Returns the exit code and the result, with `stderr` added."""

    def command(*words: object) -> tuple[int, dict[str, Any]]:
        exit_code = cli._run(["signal", *map(str, words), *["--json"][: words[0] != "pipe"]], Console(as_json=True))
        printed = capsys.readouterr()
        return exit_code, {**json.loads(printed.out.splitlines()[-1]), "stderr": printed.err}

    return command


@pytest.fixture(scope="module")
def master(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return write_wav(tmp_path_factory.mktemp("sound") / "master.wav", music(4))


def offsets_ms(result: dict[str, Any]) -> list[int]:
    """For each part that `check` has found, the position minus the time in the file."""
    return [part["pos_ms"] - part["from_ms"] for part in result["parts"]]


def streams(file: str) -> list[dict[str, Any]]:
    return list(
        json.loads(subprocess.check_output(["ffprobe", "-v", "error", "-show_streams", "-of", "json", file]))["streams"]
    )


def test_the_code_has_the_documented_test_values() -> None:
    assert (code(SHOW, 0), code(SHOW, 1)) == TEST_VALUES
    assert all(f"0x{value:016X}" in (REPO / "docs/formats/signal.md").read_text() for value in TEST_VALUES)


@pytest.mark.parametrize("start_ms", [0, 86_395_000])
def test_check_finds_the_position_that_mark_was_given(run: Run, master: Path, start_ms: int) -> None:
    exit_code, result = run("mark", SHOW, master, "take 2: odd name.wav", "--start-ms", start_ms)
    assert (exit_code, result["tracks"], result["to_ms"], result["clipped"]) == (0, 1, start_ms + 4000, 0)
    exit_code, result = run("check", SHOW, "take 2: odd name.wav")
    assert (exit_code, result["duration_ms"]) == (0, 4000)
    assert offsets_ms(result) == [pytest.approx(start_ms, abs=EXACT_MS)]


def test_check_finds_the_position_in_sound_that_0_3_0_has_marked(run: Run, tmp_path: Path) -> None:
    _, result = run("check", SHOW, unpack("data_of_0.3.0", tmp_path) / "marked.opus")
    assert offsets_ms(result) == [pytest.approx(60_000, abs=EXACT_MS)]


@pytest.mark.parametrize("kind", ["unmarked", "another show", "silence"])
def test_check_exits_3_without_the_signal_of_its_show(run: Run, kind: str) -> None:
    sound = {"unmarked": music(4), "another show": marked(music(4), show="quiz-20261128"), "silence": 0 * music(4)}
    exit_code, result = run("check", SHOW, write_wav(Path("other.wav"), sound[kind]))
    assert exit_code == 3 and result["error"]["message"].startswith(f"no signal of {SHOW} in the 0:00:04.0")


def test_check_reports_a_break_and_a_jump(run: Run) -> None:
    sound = numpy().concatenate([marked(music(4), 600_000), music(5), marked(music(5), 60_000)])
    _, result = run("check", SHOW, write_wav(Path("edited.wav"), sound))
    assert offsets_ms(result) == [pytest.approx(600_000, abs=EXACT_MS), pytest.approx(51_000, abs=EXACT_MS)]
    assert 5000 <= result["longest_gap_ms"] <= 8000 and 2000 <= result["longest_gap_at_ms"] <= 4500


def test_check_finds_the_show_in_a_recording_from_a_room(run: Run) -> None:
    _, result = run("check", SHOW, write_wav(Path("room.wav"), *in_room(marked(music(6), 5_000_000))))
    assert offsets_ms(result) == [pytest.approx(5_000_000, abs=100)]


def test_a_video_keeps_its_picture_and_tags_and_gets_the_signal_in_every_track(run: Run, master: Path) -> None:
    tracks = ("-map", "1", "-map", "0", "-map", "1", "-c:v", "mpeg4", "-c:a:0", "ac3", "-ac:a:0", "6")
    second = ("-c:a:1", "libopus", "-metadata:s:a:1", "language=deu", "-disposition:a:1", "comment")
    ffmpeg(*VIDEO, "-i", master, *tracks, *second, "in.mkv")
    assert run("mark", SHOW, "in.mkv", "out.mkv", "--start-ms", 90_000)[1]["tracks"] == 2
    keys = ("codec_name", "channel_layout", "sample_rate", "disposition")
    before, after = (
        [(*map(stream.get, keys), stream["tags"].get("language")) for stream in streams(file)]
        for file in ("in.mkv", "out.mkv")
    )
    assert after == before
    assert (
        len({ffmpeg("-i", file, "-map", "0:v", "-c", "copy", "-f", "md5", "-") for file in ("in.mkv", "out.mkv")}) == 1
    )
    for track in (1, 2):
        assert offsets_ms(run("check", SHOW, "out.mkv", "--track", track)[1]) == [pytest.approx(90_000, abs=EXACT_MS)]


@pytest.mark.parametrize(("suffix", "late"), [("ts", "sound"), ("ts", "picture"), ("mp4", "sound")])
def test_sound_and_picture_stay_in_step_when_one_starts_late(run: Run, master: Path, suffix: str, late: str) -> None:
    def lead_s(file: str) -> float:
        """The time from the first picture to the first sound that is not silence."""
        picture, sound = (float(stream["start_time"]) for stream in streams(file))
        samples = numpy().frombuffer(ffmpeg("-i", file, "-map", "0:a", "-f", "f32le", "-"), "<f4")
        return float(sound + (abs(samples) > 0.05).argmax() / RATE - picture)

    delay = {name: ("-itsoffset", "0.6" if name == late else "0") for name in ("picture", "sound")}
    ffmpeg(*delay["picture"], *VIDEO, *delay["sound"], "-i", master, "-fps_mode", "passthrough", f"in.{suffix}")
    assert run("mark", SHOW, f"in.{suffix}", f"out.{suffix}")[0] == 0
    assert abs(lead_s(f"in.{suffix}")) == pytest.approx(0.6, abs=0.05)
    assert lead_s(f"out.{suffix}") == pytest.approx(lead_s(f"in.{suffix}"), abs=0.02)


def test_a_sound_file_from_a_video_names_the_stream_that_it_lacks(run: Run, master: Path) -> None:
    ffmpeg(*VIDEO, "-i", master, "-c:v", "mpeg4", "in.mov")
    exit_code, result = run("mark", SHOW, "in.mov", "out.wav", "--codec", "pcm_s24le")
    assert exit_code == 0 and "stream 0 (video) is not copied" in result["stderr"]
    assert [stream["codec_name"] for stream in streams("out.wav")] == ["pcm_s24le"]


def test_mark_warns_when_it_pushes_sound_beyond_full_scale(run: Run) -> None:
    _, result = run("mark", SHOW, write_wav(Path("loud.wav"), (4 * music(2)).clip(-1, 1)), "out.wav")
    assert result["clipped"] > 0 and "mark before the limiter" in result["stderr"]


@pytest.mark.parametrize(
    ("line", "exit_code", "message"),
    [
        ("mark Quiz in.wav out.wav", 2, "is not a show's name"),
        ("mark quiz in.wav in.wav --overwrite", 2, "is the input"),
        ("mark quiz in.wav old.wav", 2, "old.wav exists"),
        ("mark quiz in.wav missing/out.wav", 2, "cannot write"),
        ("mark quiz missing.wav out.wav", 1, "No such file"),
        ("mark quiz old.wav out.wav", 2, "is not an audio or video file"),
        ("mark quiz picture.ppm out.wav", 2, "has no sound"),
        ("mark quiz phone.wav out.wav", 2, "has sound at 8000 Hz"),
        ("mark quiz empty.wav out.wav", 2, "is empty"),
        ("mark quiz in.wav out.wav --start-ms 86399000", 2, "would end after position"),
        ("mark quiz in.wav out.wav --depth nan", 2, "is not a depth"),
        ("mark quiz in.wav out.unknown", 1, "ffmpeg cannot write out.unknown"),
        ("mark quiz in.wav old.wav --overwrite --codec unknown", 1, "Unknown encoder"),
        ("check quiz in.wav --track 2", 2, "has 1 audio track"),
        ("pipe quiz", 2, "--start-ms --starts-at is required"),
        ("pipe quiz --starts-at 2026-11-21T20:15", 2, "is not a time with a zone"),
        ("pipe quiz --starts-at 2020-11-21T20:15Z", 2, "more than 24 hours ago"),
        ("pipe quiz --start-ms 0 --rate 8000", 2, "is out of range"),
    ],
)
def test_a_mistake_is_named_and_changes_no_file(
    run: Run, master: Path, line: str, exit_code: int, message: str
) -> None:
    shutil.copy(master, "in.wav")
    Path("old.wav").write_text("not sound")
    Path("picture.ppm").write_bytes(b"P6 1 1 255 abc")
    write_wav(Path("phone.wav"), numpy().zeros(8000), 8000)
    write_wav(Path("empty.wav"), numpy().zeros(0))
    before = {path: path.read_bytes() for path in Path().iterdir()}
    actual, result = run(*line.split())
    assert (actual, message in result["error"]["message"], bool(result["error"]["hint"])) == (exit_code, True, True), (
        result
    )
    assert {path: path.read_bytes() for path in Path().iterdir()} == before


def test_an_interrupted_mark_leaves_no_file_and_no_process(master: Path) -> None:
    ffmpeg("-stream_loop", "150", "-i", master, "-c", "copy", "long.wav")
    with subprocess.Popen([*PRIMETIME, "mark", SHOW, "long.wav", "out.flac"], start_new_session=True) as process:
        wait_for(lambda: list(Path().glob(".signal-*/out.flac")), "ffmpeg writes")
        process.send_signal(signal.SIGINT)
    assert (process.returncode, os.listdir()) == (130, ["long.wav"])  # noqa: PTH208
    with pytest.raises(ProcessLookupError):
        os.killpg(process.pid, 0)


@pytest.mark.parametrize(
    ("format_", "dtype", "scale"), [("f32le", "<f4", 1), ("s16le", "<i2", 2**15), ("s32le", "<i4", 2**31)]
)
def test_the_pipe_returns_each_block_before_it_gets_the_next(format_: str, dtype: str, scale: int) -> None:
    np = numpy()
    sound = (music(1) * scale).astype(dtype)
    raw, width, returned = np.repeat(sound, 2).tobytes(), 2 * sound.itemsize, b""
    command = [*PRIMETIME, "pipe", SHOW, "--start-ms", "1234", "--format", format_]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as pipe:
        assert pipe.stdin and pipe.stdout
        for at in range(0, len(raw), 3001):  # most blocks end in the middle of a sample
            sent = at + pipe.stdin.write(raw[at : at + 3001])
            pipe.stdin.flush()
            returned += pipe.stdout.read(sent - sent % width - len(returned))
    expected = np.repeat(marked(sound, 1234), 2)
    assert pipe.returncode == 0
    assert np.abs(np.frombuffer(returned, dtype) - expected).max() <= (0.501 if scale > 1 else 1e-7)
    assert np.abs(expected - np.repeat(sound, 2)).max() > 0.01 * scale


def test_integer_samples_saturate_and_a_cut_sample_is_reported() -> None:
    np = numpy()
    loud = ((4 * music(1)).clip(-1, 1) * 32767).astype("<i2")
    command = [*PRIMETIME, "pipe", SHOW, "--start-ms", "0", "--format", "s16le", "--channels", "1"]
    done = subprocess.run(command, input=loud.tobytes() + b"x", capture_output=True)
    assert np.abs(np.frombuffer(done.stdout, "<i2") - marked(loud).clip(-32768, 32767)).max() <= 0.501
    assert done.returncode == 2 and b"middle of a sample" in done.stderr


def test_a_pipe_that_starts_during_the_show_takes_its_position_from_the_clock(run: Run) -> None:
    starts_at = datetime.now(UTC) - timedelta(hours=1)
    command = [*PRIMETIME, "pipe", SHOW, "--starts-at", starts_at.isoformat(), "--channels", "1"]
    sound = numpy().frombuffer(subprocess.check_output(command, input=music(4).astype("<f4").tobytes()), "<f4")
    latest_ms = (datetime.now(UTC) - starts_at).total_seconds() * 1000
    [offset_ms] = offsets_ms(run("check", SHOW, write_wav(Path("feed.wav"), sound))[1])
    assert 3_600_000 - EXACT_MS <= offset_ms <= latest_ms + EXACT_MS


def test_sound_before_the_show_and_silence_stay_as_they_are() -> None:
    sound = music(2)
    changed = marked(sound, -1000) != sound
    assert not changed[:RATE].any() and changed[RATE:].mean() > 0.99
    assert not marked(0 * sound).any()


def test_a_broken_sample_does_not_spread() -> None:
    sound = music(1)
    sound[1000] = float("nan")
    assert numpy().isnan(marked(sound)).sum() == 1


def test_numpy_is_installed_into_an_empty_cache_once(master: Path, tmp_path: Path) -> None:
    (tmp_path / "sitecustomize.py").write_text(  # hides a numpy that the environment may have
        "import importlib.util as util, sys\n"
        "find = util.find_spec\n"
        "util.find_spec = lambda name, *more: None if name == 'numpy' else find(name, *more)\n"
    )
    environment = {**os.environ, "PRIMETIME_CACHE": str(tmp_path / "cache"), "PYTHONPATH": f"{tmp_path}:{REPO}"}
    first, second = (
        subprocess.run([*PRIMETIME, *words], env=environment, capture_output=True, text=True)
        for words in (["mark", SHOW, str(master), "out.wav"], ["check", SHOW, "out.wav"])
    )
    assert (first.returncode, second.returncode) == (0, 0), first.stderr + second.stderr
    assert "installing numpy" in first.stderr and "installing" not in second.stderr
    assert len(list(tmp_path.glob("cache/signal/numpy-*/numpy/__init__.py"))) == 1
    assert f"found {SHOW}" in second.stdout


def test_help_and_the_live_page_do_not_load_numpy() -> None:
    program = "import sys, primetime.cli.signal, primetime.cli.stage; print('numpy' in sys.modules)"
    assert subprocess.check_output([sys.executable, "-c", program], text=True) == "False\n"


def test_root_gets_a_missing_ffmpeg_from_apt_and_others_get_the_command(monkeypatch: pytest.MonkeyPatch) -> None:
    installed: list[list[str]] = []
    monkeypatch.setattr(shutil, "which", lambda name: name == "apt-get")
    monkeypatch.setattr(dependencies.prerequisites, "install", lambda packages, _: installed.append(packages))
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    with pytest.raises(PrimetimeError, match="sudo apt-get install ffmpeg"):
        dependencies.ensure_ffmpeg()
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    dependencies.ensure_ffmpeg()
    assert installed == [["ffmpeg"]]
