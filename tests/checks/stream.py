"""How to make the checks of the stream reader fail."""

from tests.checks.breaking import CONVERGED, changed, mode

FILE = "/etc/primetime/stream/stream.toml"

BREAKS = {
    "data is private": mode(
        "/var/lib/primetime-stream", "755", "750", f"stream: {CONVERGED}Create the folder of its checkpoints"
    ),
    "matches the declaration": changed(
        FILE,
        "$ a # by hand",
        f"stream: {CONVERGED}Write stream.toml",
        f"stream: {CONVERGED}Restart the stream reader on its new settings or unit",
    ),
}
