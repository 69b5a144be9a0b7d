"""Shell commands that take the work off a host's services before they are stopped."""

from __future__ import annotations

import math
import shlex

from primetime.core.paths import program_beside
from primetime.core.waiting import MAX_LOAD_FACTOR

# the collector drains while this file exists: docs/formats/events.md
DRAIN_FLAG_FILE = "/run/primetime-collector/draining"
REGION_MOVER = "/opt/primetime/bin/java-tool hbase-regionserver org.apache.hadoop.hbase.util.RegionMover"
STALL_TIMEOUT_S = 60  # on an idle host
STUCK_AFTER_MINUTES = 2  # a working shipper removes a segment within seconds

_DRAIN_SCRIPT = program_beside(__file__, "drain_spool.sh")


def segment_without_shipper(spool: str) -> str:
    """Prints a segment that waits, if the shipper does not run."""
    return f"systemctl -q is-active primetime-shipper || {_segments(spool)} | head -n 1"


def drain_spool(spool: str, kept_s: float = 0) -> str:
    """Stops the collector once its events are stored. If that stalls, it fails, and the collector serves again.

    The shipper keeps a stored segment for `kept_s`.
    """
    from primetime.data.storage.spool.directory import UNDRAINED  # imported late, for a quick start

    limits = {"stalled_s": STALL_TIMEOUT_S, "most_load": MAX_LOAD_FACTOR, "kept_s": math.ceil(kept_s)}
    values = {"draining": DRAIN_FLAG_FILE, "undrained": f"{spool}/{UNDRAINED}", **limits}
    variables = " ".join(f"{name}={shlex.quote(str(value))}" for name, value in values.items())
    return f"\n{variables}\nsegments() {{ {_segments(spool)}; }}\n{_DRAIN_SCRIPT}"


def stuck_segment(spool: str, kept_s: float = 0) -> str:
    """Prints a segment that the shipper should have stored by now, if there is one."""
    age = f"$(systemctl -q is-active primetime-shipper && echo -mmin +{STUCK_AFTER_MINUTES + int(kept_s // 60)})"
    return f"{_segments(spool)} {age} -print -quit || true"


def move_regions(node: str) -> str:
    """Moves a RegionServer's regions away. If that fails, the master assigns them after its stop, only later."""
    is_running = "systemctl -q is-active primetime-hbase-regionserver"
    return f"{is_running} && {REGION_MOVER} -r {node} -o unload -m 8 -t 120 -f /var/lib/hbase/moved-regions || true"


def _segments(spool: str) -> str:
    return f"find {shlex.quote(spool)} 2>/dev/null -maxdepth 1 '(' -name '*.open' -o -name '*.sealed' ')'"
