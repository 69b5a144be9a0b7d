"""Stops and restores the services of a server. Sent there with `on_server`."""

from __future__ import annotations

from primetime.drivers.ssh import commands

# Services of the system that read files of base.
READERS = {
    "/etc/systemd/journald": "systemd-journald",
    "/etc/systemd/resolved": "systemd-resolved",
    "/etc/chrony": "chrony",
}


def stop(units: list[str]) -> None:
    """Timers stop first, since they would start their services again."""
    for is_service in (False, True):
        patterns = [unit.replace("@.", "@*.") for unit in units if unit.endswith(".service") == is_service]
        if patterns:
            commands.run("systemctl", "stop", *patterns)


def restart_readers(paths: list[str]) -> None:
    for start, unit in READERS.items():
        if any(path.startswith(start) for path in paths):
            commands.try_run("systemctl", "try-restart", unit)


def restore(units: dict[str, dict[str, str]], paths: list[str]) -> None:
    """Give the owner's units their earlier states, and restart those that read the restored `paths`."""
    commands.run("systemctl", "daemon-reload")
    commands.try_run("systemctl", "reset-failed", "primetime-*")
    restart_readers(paths)
    for unit, old in units.items():
        if unit.startswith("primetime-") or not commands.try_run("systemctl", "cat", unit):
            continue
        if (
            old["enabled"] in ("enabled", "disabled")
            and commands.try_run("systemctl", "is-enabled", unit).strip() != old["enabled"]
        ):
            commands.run("systemctl", old["enabled"].removesuffix("d"), unit)
        if old["active"] == "active":
            commands.run("systemctl", "start", unit)
