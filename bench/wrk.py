"""The load generator of the collector's measurements: wrk with bench/wrk/events.lua."""

import json
import subprocess
import time
from dataclasses import dataclass

from primetime.core.errors import PrimetimeError
from primetime.core.paths import REPO
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.shows.rehearsal.ids import new_run

SHOW = "bench-accept"
# libluajit2 by name, because wrk may otherwise install a LuaJIT that nginx's Lua module does not support
PACKAGES = {"wrk": "wrk", "taskset": "util-linux"}
WITH = ["libluajit2-5.1-2"]


@dataclass(frozen=True)
class Answers:
    """The result of a run of wrk: `acked` requests with a 2xx answer in `seconds`. Its ids begin with `run`."""

    run: str
    acked: int
    refused: int
    broken: int
    seconds: float
    p50_ms: float
    p99_ms: float

    @property
    def per_second(self) -> float:
        return self.acked / self.seconds


def load(
    port: int,
    seconds: float,
    *,
    shape: str = "post",
    batch: int = 1,
    connections: int = 64,
    core: int | None = None,
    https: bool = False,
) -> Answers:
    """Send requests from one thread, optionally on one core. PrimetimeError if wrk fails.

    `shape` is `post`, `beacon`, `flume` (events in its envelope), `close` or `beacon-close` (a connection per request).
    """
    run = new_run(time.time_ns() // 1_000_000)
    command = [] if core is None else ["taskset", "-c", str(core)]
    command += ["wrk", "-t1", f"-c{connections}", f"-d{max(1, round(seconds))}s", "--timeout", "10s"]
    command += ["-s", str(REPO / "bench" / "wrk" / "events.lua"), f"{'https' if https else 'http'}://127.0.0.1:{port}"]
    command += ["--", shape, run, str(batch), SHOW]
    done = subprocess.run(
        dies_with_parent(command), capture_output=True, text=True, stdin=subprocess.DEVNULL, timeout=seconds + 60
    )
    if done.returncode:
        raise PrimetimeError(
            f"wrk failed with exit code {done.returncode}, so there is no result: {done.stderr[-500:]}"
        )
    said = json.loads(done.stdout.splitlines()[-1])
    return Answers(
        run,
        said["answers"] - said["refused"],
        said["refused"],
        said["broken"],
        said["seconds"],
        said["p50_ms"],
        said["p99_ms"],
    )
