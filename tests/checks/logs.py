"""How to make the checks of the log store and its senders fail."""

from tests.checks.breaking import CONVERGED, Break, changed, outage

PROGRAM = "/opt/primetime/logs-sender/sender"
SWEEP = "/etc/primetime/logs/sweep"
ROOM = "/opt/primetime/logs-room/room"
RESTART = "systemctl restart primetime-logs-sender"
ALSO = (
    f"logs/sender: {CONVERGED}Install the log sender",
    f"logs/sender: {CONVERGED}Restart the log sender on its new program or unit",
)
STORE_ALSO = (
    f"logs/store: {CONVERGED}Write the program that limits the size of the logs",
    f"logs/store: {CONVERGED}Restart the log store on its new settings or unit",
)

STORE = {
    "has logs from every host": Break(
        "mv /var/lib/primetime-logs-store /var/lib/elsewhere && install -d -m 750 -o logs-store -g logs-store "
        "/var/lib/primetime-logs-store",
        "rm -rf /var/lib/primetime-logs-store && mv /var/lib/elsewhere /var/lib/primetime-logs-store "
        "&& systemctl restart primetime-logs-store",
    ),
    "logs are private": Break(
        "chmod 755 /var/lib/primetime-logs-store",
        "chmod 750 /var/lib/primetime-logs-store",
        (f"logs/store: {CONVERGED}Create the folder of the logs",),
    ),
    "matches the declaration": changed(SWEEP, "$ a # by hand", *STORE_ALSO),
}

ARCHIVE = {
    "is scheduled": Break(
        "systemctl disable primetime-logs-archive.timer",
        "systemctl enable primetime-logs-archive.timer",
        (f"logs/archive: {CONVERGED}Keep the logs-archive job scheduled",),
    ),
    "matches the declaration": changed(
        ROOM,
        "$ a # by hand",
        f"logs/archive: {CONVERGED}Install the log store's room check",
        f"logs/archive: {CONVERGED}Restart the log store's room check on its new program or unit",
    ),
}

SENDER = {
    "can read the declared files": Break(
        "install -m 600 /dev/null /var/log/shop-1.log; "
        "timeout 60 sh -c 'until grep -q shop /run/primetime-logs-sender/unreadable.json; do sleep 0.2; done'",
        "rm /var/log/shop-1.log",
    ),
    "has saved its position": outage(  # halted: while it runs, it would remember again
        "systemctl kill --signal=STOP primetime-logs-sender; mv /var/lib/primetime-logs-sender/cursor /root/cursor",
        "mv /root/cursor /var/lib/primetime-logs-sender/cursor; systemctl kill --signal=CONT primetime-logs-sender",
    ),
    "matches the declaration": changed(PROGRAM, "$ a # by hand", *ALSO),
}
