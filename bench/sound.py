"""Compares the show signal with its acceptance targets, in simulated rooms.

It marks five kinds of sound, sends them through two rooms, and starts the browser client's decoder at random moments.
It needs Node, and downloads 70 MB of sound from Debian on first use. Exits 3 if a target is missed.
"""

import argparse
import gzip
import json
import math
import random
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any

from bench import toolchains
from primetime.core.errors import PrimetimeError
from primetime.core.parsing.quantities import count
from primetime.core.paths import REPO
from primetime.core.terminal.console import table
from primetime.shows.signal import dependencies
from primetime.shows.signal.code import DEPTH

SHOW = "quiz-20261121"
RANGE_MS, START_MS = 3 * 3_600_000, 4_000_000
LIMITS_S = (5, 8, 12)
DECODER = REPO / "clients" / "javascript" / "primetime-signal-decoder.js"


@dataclass(frozen=True)
class Target:
    """A row of the result."""

    name: str
    wanted: str
    measured: str
    is_met: bool


@dataclass(frozen=True)
class Locks:
    """The trials of one kind of sound in one room. A trial without a fix has an infinite time, and no error."""

    room: str
    kind: str
    times_s: list[float]
    errors_ms: list[float]

    def percent(self, within_s: float) -> float:
        return 100 * sum(time_s <= within_s for time_s in self.times_s) / len(self.times_s)


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="bench/sound", description=__doc__)
    parser.add_argument("--starts", default="100", help="trials for each kind of sound and room (default 100)")
    parser.add_argument("--unmarked-minutes", default="180", help="searched for wrong fixes (default 180)")
    parser.add_argument("--seconds", type=int, default=90, choices=(40, 90), help="of each kind of sound (default 90)")
    options = parser.parse_args(words)
    starts, unmarked_s = count(options.starts), 60 * count(options.unmarked_minutes)
    toolchains.require_node()
    dependencies.ensure_ffmpeg(_progress)
    dependencies.ensure_numpy(_progress)
    dependencies.ensure_package("pesq", REPO / "requirements" / "pesq.lock", _progress)
    from bench.sound_material import material
    from bench.sound_room import RATE, ROOMS
    from primetime.shows.signal.marker import Marker

    kinds, talk = material(options.seconds)
    marked = {kind: Marker(SHOW, RATE, 1, START_MS).process(sound[:, None])[:, 0] for kind, sound in kinds.items()}
    locks = [_locks(room, kind, marked[kind], talk, starts) for room in ROOMS for kind in kinds]
    rows = [
        (
            *(row.room, row.kind, str(len(row.times_s))),
            *(f"{row.percent(limit_s):.0f}" for limit_s in LIMITS_S),
            *(f"{value:.0f}" for value in _error_summary(row.errors_ms)),
        )
        for row in locks
    ]
    limits = (f"% in {limit_s} s" for limit_s in LIMITS_S)
    print(table(rows, ("room", "sound", "starts", *limits, "error ms: median", "95 %", "largest")), end="\n\n")
    targets = [
        *lock_targets(locks),
        *_decoder_targets(kinds, talk, unmarked_s),
        *_quality_targets(kinds, marked),
        *_embedder_targets(kinds["music"]),
    ]
    results = [
        (target.name, target.wanted, target.measured, "met" if target.is_met else "MISSED") for target in targets
    ]
    print(table(results, ("target", "wanted", "measured", "result")))
    return 0 if all(target.is_met for target in targets) else 3


def lock_targets(locks: Sequence[Locks]) -> Iterator[Target]:
    """The targets for the time to the first fix and for its position. Each is judged by its worst kind of sound."""
    is_hard = [(row.room, row.kind) == ("B", "dull speech") for row in locks]
    hard = [row for row, flag in zip(locks, is_hard, strict=True) if flag]
    others = [row for row, flag in zip(locks, is_hard, strict=True) if not flag]
    for rows, limit_s, percent in ((others, 5, 90), (others, 8, 98), (hard, 8, 85), (hard, 12, 95)):
        worst = min(rows, key=lambda row: row.percent(limit_s))
        name = f"locked in {limit_s} s{', dull speech in B' if rows is hard else ''}"
        measured = f"{worst.percent(limit_s):.0f} % ({worst.kind}, {worst.room})"
        yield Target(name, f"{percent} %", measured, worst.percent(limit_s) >= percent)
    for name, column, limit_ms in (("error of 95 % of the fixes", 1, 100), ("largest error", 2, 250)):
        error_ms = max(_error_summary(row.errors_ms)[column] for row in locks)
        yield Target(name, f"{limit_ms} ms", f"{error_ms:.0f} ms", error_ms <= limit_ms)


def _error_summary(errors_ms: Sequence[float]) -> tuple[float, float, float]:
    """The median with its sign, and the 95th percentile and the largest without. Infinite without any fix."""
    if not errors_ms:
        return math.inf, math.inf, math.inf
    sizes = sorted(map(abs, errors_ms))
    return statistics.median(errors_ms), sizes[math.ceil(0.95 * len(sizes)) - 1], sizes[-1]


def _locks(room: str, kind: str, marked: Any, talk: Any, starts: int) -> Locks:
    from bench.sound_room import CLOCK, PHONE_RATE, ROOMS, heard

    _progress(f"room {room}: {kind}")
    chance = random.Random(f"{room} {kind}")
    recording, samples = heard(marked, ROOMS[room], talk, chance.getrandbits(32)), LIMITS_S[-1] * PHONE_RATE
    firsts = [chance.randrange(len(recording) - samples) for _ in range(starts)]
    results = _decode(recording, [{"show": SHOW, "from": at, "samples": samples, "untilFix": True} for at in firsts])
    locks = Locks(room, kind, [], [])
    for first, result in zip(firsts, results, strict=True):
        locks.times_s.append(result["fixes"][0]["reported"] / PHONE_RATE if result["fixes"] else math.inf)
        for fix in result["fixes"][:1]:
            locks.errors_ms.append(fix["posMs"] - START_MS - (first + fix["sample"]) * 1000 * CLOCK / PHONE_RATE)
    return locks


def _decoder_targets(kinds: dict[str, Any], talk: Any, unmarked_s: int) -> Iterator[Target]:
    """Search unmarked sound under as many names as it takes to reach `unmarked_s`."""
    from bench.sound_room import PHONE_RATE, ROOMS, heard

    results, searched_s = [], 0.0
    for kind, sound in kinds.items():
        _progress(f"unmarked {kind}")
        recording = heard(sound, ROOMS["A"], talk)
        names = [f"show-{number}" for number in range(math.ceil(unmarked_s / len(kinds) * PHONE_RATE / len(recording)))]
        results += _decode(recording, [{"show": name, "from": 0, "samples": len(recording)} for name in names])
        searched_s += len(names) * len(recording) / PHONE_RATE
    wrong = sum(len(result["fixes"]) for result in results)
    yield Target("fixes in unmarked sound", "0", f"{wrong} in {searched_s / 60:.0f} minutes", not wrong)
    percent = 100 * sum(result["cpuS"] for result in results) / searched_s
    yield Target("decoder's share of a core", "3 %", f"{percent:.1f} %", percent <= 3)
    size = len(gzip.compress(DECODER.read_bytes()))
    yield Target("decoder, compressed", "5,000 bytes", f"{size:,} bytes", size <= 5000)


def _quality_targets(kinds: dict[str, Any], marked: dict[str, Any]) -> Iterator[Target]:
    """Wide-band PESQ, which is defined for speech only, in parts of 10 s."""
    from pesq import pesq

    from bench.sound_room import ffmpeg

    rate = 16_000
    for kind in ("dull speech", "clear speech"):
        _progress(f"PESQ of {kind}")
        before, after = (ffmpeg("-ar", str(rate), "-f", "f32le", "-", sound=sounds[kind]) for sounds in (kinds, marked))
        parts = [slice(at, at + 10 * rate) for at in range(0, len(before) - rate, 10 * rate)]
        scores = [pesq(rate, before[part], after[part], "wb") for part in parts]
        measured = f"{statistics.mean(scores):.2f} (lowest of {len(scores)}: {min(scores):.2f})"
        yield Target(f"PESQ of {kind} at depth {DEPTH}", "4.3", measured, statistics.mean(scores) >= 4.3)


def _embedder_targets(music: Any) -> Iterator[Target]:
    """Send 10 s of stereo through `signal pipe` in blocks of 10 ms, and compare the result with one large block."""
    import numpy as np

    from bench.sound_room import RATE
    from primetime.shows.signal.marker import Marker

    sound = np.repeat(music[: 10 * RATE, None], 2, axis=1).astype("<f4")
    command = [sys.executable, "-m", "primetime", "signal", "pipe", SHOW, "--start-ms", "0"]
    returned, delays_ms = [], []
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as pipe:
        assert pipe.stdin and pipe.stdout
        for block in np.split(sound, 1000):
            sent_s = time.perf_counter()
            pipe.stdin.write(block.tobytes())
            pipe.stdin.flush()
            returned.append(pipe.stdout.read(block.nbytes))
            delays_ms.append(1000 * (time.perf_counter() - sent_s))
            time.sleep(max(0, 0.01 - delays_ms[-1] / 1000))
    at_once = Marker(SHOW, RATE, 2).process(sound).astype("<f4").ravel()
    difference = float(np.abs(np.frombuffer(b"".join(returned), "<f4") - at_once).max())
    yield Target("difference between block sizes", "below 1 bit of 24", f"{difference:.0e}", difference < 2**-23)
    delays_ms = sorted(delays_ms[1:])  # the first block waits for the program's start
    median, high, largest = statistics.median(delays_ms), delays_ms[-len(delays_ms) // 100], delays_ms[-1]
    measured = f"{high:.1f} ms (median {median:.1f}, largest {largest:.1f})"
    yield Target("return of 99 % of 10 ms blocks", "20 ms", measured, high <= 20)


def _decode(recording: Any, trials: list[dict[str, Any]]) -> Any:
    from bench.sound_room import PHONE_RATE

    with tempfile.NamedTemporaryFile() as file:
        recording.astype("<f4").tofile(file.name)
        job = json.dumps({"file": file.name, "rate": PHONE_RATE, "toMs": RANGE_MS, "trials": trials})
        script = REPO / "bench" / "sound_trials.mjs"
        return json.loads(
            subprocess.run(["node", script], input=job.encode(), stdout=subprocess.PIPE, check=True).stdout
        )


def _progress(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:]))
    except PrimetimeError as error:
        print(f"bench/sound: {error}", file=sys.stderr)
        sys.exit(error.exit_code)
