"""Marks and reads audio and video files, through ffmpeg."""

from __future__ import annotations

import json
import os
import subprocess
import tempfile
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np

from primetime.core import notices
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.event import MAX_POS_MS
from primetime.core.filesystem.outputs import mode as output_mode
from primetime.core.filesystem.outputs import try_chmod
from primetime.core.plurals import plural
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.shows.signal import decoder
from primetime.shows.signal.code import MIN_RATE
from primetime.shows.signal.marker import Marker
from primetime.shows.signal.stream import Totals, mark_stream

Stream = dict[str, Any]  # as ffprobe describes it

_FFMPEG = ("ffmpeg", "-nostdin", "-v", "error")
_SOUND_ONLY = {".aac", ".ac3", ".aif", ".aiff", ".flac", ".m4a", ".mka", ".mp2", ".mp3", ".ogg", ".opus", ".wav"}
_ENCODERS = {"opus": "libopus", "vorbis": "libvorbis"}  # ffmpeg's own encoders of these names are experimental
# Silence fills a late start and gaps, so that the number of a sample is its time in the file.
_CONTINUOUS = ("-af", "aresample=async=1:first_pts=0")
# ffmpeg starts the time of a transport stream with the first stream that it uses. This second output uses all of them.
_COMMON_START = ("-map", "0:v?", "-map", "0:a", "-c", "copy", "-f", "null", "-")


@dataclass(frozen=True)
class Marked:
    """The result of `mark_file`. `clipped` counts values that the mark pushed beyond full scale."""

    tracks: int
    duration_ms: int
    clipped: int


def mark_file(show: str, source: Path, target: Path, start_ms: int, depth: float, codec: str | None = None) -> Marked:
    """Mark every audio track, and copy the video. `target` appears only when it is complete."""
    streams, duration_s = _probe(source)
    tracks = _tracks(streams, source)
    if start_ms + duration_s * 1000 > MAX_POS_MS:
        raise UsageError(f"{source} would end after position {MAX_POS_MS}, 24 hours", hint="lower --start-ms")
    for track in tracks:
        if _rate(track) < MIN_RATE:
            raise UsageError(
                f"{source} has sound at {_rate(track)} Hz, and the signal needs {MIN_RATE} Hz or more",
                hint="mark the master of this recording",
            )
    outputs = _outputs(streams, source.suffix.lower(), target.suffix.lower(), codec)
    with tempfile.TemporaryDirectory(prefix=".signal-", dir=target.parent) as scratch:
        unfinished = Path(scratch, target.name)
        markers = [Marker(show, _rate(track), track["channels"], start_ms, depth) for track in tracks]
        totals = _transcode(source, tracks, markers, [*outputs, _url(unfinished)], target)
        if not any(total.samples for total in totals):
            raise UsageError(f"the sound of {source} is empty", hint="check that the file plays")
        try_chmod(unfinished, output_mode(unfinished.stat().st_mode))
        unfinished.replace(target)
    duration_ms = max(total.samples * 1000 // _rate(track) for total, track in zip(totals, tracks, strict=True))
    return Marked(len(tracks), duration_ms, sum(total.clipped for total in totals))


def find_fixes(show: str, source: Path, track: int, progress: Callable[[int], None]) -> tuple[list[decoder.Fix], int]:
    """The fixes in an audio track, counted from 1, and its length in ms. `progress` gets each minute that is done."""
    tracks = _tracks(_probe(source)[0], source)
    if track > len(tracks):
        raise UsageError(f"{source} has {plural(len(tracks), 'audio track')}", hint="lower --track")
    search, fixes, samples = decoder.Decoder(show), [], 0
    with _reader(source, tracks[track - 1], ["-ac", "1", "-ar", str(decoder.RATE)]) as ffmpeg:
        while second := ffmpeg.stdout.read(4 * decoder.RATE):
            fixes += search.push(np.frombuffer(second, "<f4"))
            samples += len(second) // 4
            if samples % (60 * decoder.RATE) == 0:
                progress(samples // (60 * decoder.RATE))
    return fixes, samples * 1000 // decoder.RATE


def _transcode(
    source: Path, tracks: Sequence[Stream], markers: Sequence[Marker], outputs: Sequence[str], target: Path
) -> list[Totals]:
    """Run a reader and a thread for each track, so that the one writer can take the tracks in any order."""
    with ThreadPoolExecutor(len(tracks)) as threads, ExitStack() as stack:
        readers = [stack.enter_context(_reader(source, track, _shape(track))) for track in tracks]
        pipes = [os.pipe() for _ in tracks]
        inputs = ["-i", _url(source)]
        for track, (readable, _) in zip(tracks, pipes, strict=True):
            layout = track.get("channel_layout", "unknown")
            inputs += ["-channel_layout", layout] if layout != "unknown" else []
            inputs += ["-f", "f32le", *_shape(track), "-i", f"pipe:{readable}"]
        hint = "name a file of the same type as the input, or choose a --codec that this type can hold"
        descriptors = [readable for readable, _ in pipes]
        stack.enter_context(_ffmpeg([*inputs, *outputs, *_COMMON_START], f"cannot write {target}", hint, descriptors))
        for readable in descriptors:
            os.close(readable)
        jobs = [
            threads.submit(_mark_track, marker, reader.stdout.fileno(), writable, track["channels"])
            for marker, reader, (_, writable), track in zip(markers, readers, pipes, tracks, strict=True)
        ]
        with suppress(BrokenPipeError):  # the writer has ended, and reports why
            return [job.result() for job in jobs]
    raise PrimetimeError(f"ffmpeg stopped before the end of {source}", hint=hint)


def _mark_track(marker: Marker, source: int, sink: int, channels: int) -> Totals:
    try:
        return mark_stream(marker, source, sink, channels, "f32le")
    finally:
        os.close(sink)


def _outputs(streams: Sequence[Stream], old_type: str, new_type: str, codec: str | None) -> list[str]:
    """ffmpeg's options that keep the order, tags and, in a file of the same type, codecs of the streams."""
    is_same_type = old_type == new_type
    copied = {"video", "subtitle", "attachment"} if is_same_type else set() if new_type in _SOUND_ONLY else {"video"}
    kept = [stream for stream in streams if stream.get("codec_type") in {"audio", *copied}]
    for stream in streams:
        if stream not in kept:
            notices.send(f"stream {stream['index']} ({stream.get('codec_type', 'unknown')}) is not copied")
    options, track = [], 0
    for number, stream in enumerate(kept):
        if stream["codec_type"] != "audio":
            options += ["-map", f"0:{stream['index']}", f"-c:{number}", "copy"]
        else:
            track += 1
            options += ["-map", f"{track}:a"]
            if codec:
                options += [f"-c:{number}", codec]
            elif is_same_type:
                options += [f"-c:{number}", _ENCODERS.get(stream["codec_name"]) or stream["codec_name"]]
                options += [f"-b:{number}", stream["bit_rate"]] if "bit_rate" in stream else []
        flags = "+".join(name for name, is_set in stream.get("disposition", {}).items() if is_set)
        options += [f"-map_metadata:s:{number}", f"0:s:{stream['index']}", f"-disposition:{number}", flags or "0"]
    return options


@contextmanager
def _reader(source: Path, track: Stream, shape: Sequence[str]) -> Iterator[Any]:
    """An ffmpeg that writes a track to its standard output, as 32-bit floats."""
    words = ["-i", _url(source), "-map", f"0:{track['index']}", *_CONTINUOUS, *shape, "-f", "f32le", "pipe:1"]
    with _ffmpeg([*words, *_COMMON_START], f"cannot read {source}", "check that the file plays") as process:
        yield process


@contextmanager
def _ffmpeg(words: Sequence[str], failure: str, hint: str, descriptors: Sequence[int] = ()) -> Iterator[Any]:
    """Run ffmpeg during the block, and wait for its end. Its complaints become a PrimetimeError, or else a notice."""
    with tempfile.TemporaryFile("w+", errors="replace") as log:
        command = dies_with_parent([*_FFMPEG, *words])
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log, pass_fds=descriptors) as process:
            assert process.stdout
            try:
                yield process
                process.stdout.close()
                process.wait()
            except BaseException:
                process.kill()
                process.wait()  # after Ctrl-C, Popen itself waits only briefly
                raise
        log.seek(0)
        complaints = "; ".join(line.strip() for line in log.readlines(500)[:3])
    if process.returncode:
        raise PrimetimeError(f"ffmpeg {failure} ({complaints})", hint=hint)
    if complaints:
        notices.send(f"ffmpeg reports: {complaints}")


def _probe(source: Path) -> tuple[list[Stream], float]:
    """The streams of a file, and its length in seconds, or 0 if that is unknown."""
    with source.open("rb"):  # for the usual messages about a missing or unreadable file
        command = ["ffprobe", "-v", "error", "-show_streams", "-show_format", "-of", "json", _url(source)]
    done = subprocess.run(command, capture_output=True, text=True, errors="replace", stdin=subprocess.DEVNULL)
    if done.returncode:
        reason = done.stderr.strip().rpartition(": ")[2]
        raise UsageError(f"{source} is not an audio or video file ({reason})", hint="name one that ffmpeg can read")
    described = json.loads(done.stdout)
    return described["streams"], float(described["format"].get("duration", 0))


def _tracks(streams: Sequence[Stream], source: Path) -> list[Stream]:
    tracks = [stream for stream in streams if stream.get("codec_type") == "audio"]
    if not tracks or not all(track.get("channels") for track in tracks):
        raise UsageError(f"{source} has no sound that ffmpeg can read", hint="name a file with an audio track")
    return tracks


def _rate(track: Stream) -> int:
    return int(track["sample_rate"])


def _shape(track: Stream) -> list[str]:
    return ["-ar", str(_rate(track)), "-ac", str(track["channels"])]


def _url(path: Path) -> str:
    """A path that ffmpeg takes for neither an option nor an address in the network."""
    return f"file:{path.absolute()}"
