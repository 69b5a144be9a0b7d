"""Measured values per core, connection and event, for primetime.topology.shows.capacity."""

from __future__ import annotations

from primetime.topology.shows.capacity import Figure

MACHINE = "2 cores, 24 GB, otherwise idle"
BUSY = "2 cores, 24 GB, busy with other work"
ACCEPT, HOLD, ROWKEY = "bench/accept", "bench/hold", "bench/rowkey"
RATE = "updates a CPU second"

HELD_CONNECTIONS = 36_000  # by one collector in bench/hold

# The table that opens docs/performance.md, which explains each value. All are for HTTPS.
FIGURES = {
    "accept_batch_1": Figure(23_400, RATE, "2026-12-30", MACHINE, "bench/votes"),
    "accept_batch_5": Figure(103_000, RATE, "2026-12-30", "interpolated", ACCEPT),
    "accept_batch_10": Figure(180_000, RATE, "2026-12-30", MACHINE, ACCEPT),
    "accept_batch_20": Figure(180_000, RATE, "2026-12-30", MACHINE, ACCEPT),
    "connection_bytes": Figure(45_000, "bytes while all phones vote", "2027-01-01", MACHINE, HOLD),
    "tls_handshakes": Figure(1_525, "handshakes a CPU second", "2026-12-30", MACHINE, "bench/handshakes"),
    "connections_each": Figure(HELD_CONNECTIONS, "connections of a collector", "2027-01-01", MACHINE, HOLD),
    # wide rows with a salt of 64, one RegionServer
    "store_updates": Figure(145_141, "updates/s of a RegionServer", "2026-11-21", BUSY, ROWKEY),
    "stored_bytes": Figure(227, "bytes of 150-byte events", "2026-11-21", BUSY, ROWKEY),
    # the maximum: 150 bytes, a newline, and a record's header for each event
    "spool_bytes": Figure(190, "bytes of 150-byte events", "2026-11-24", "-", "data/storage/spool/FORMAT.md"),
}
TOKEN_COST = 1.45  # CPU of a browser's vote with its own token, to that of a bare vote: bench/tokens
CHEAPEST_KEY = "ECDSA P-256"
# CPU of a full handshake by the certificate's key, to that with the cheapest; bench/crowd compares them
KEY_COSTS = {"RSA 2,048": 1.9, "ECDSA P-384": 2.8, "RSA 3,072": 3.7, "RSA 4,096": 7.6}


def handshake_rate(key: str) -> int:
    """Full handshakes a CPU second with this type of key."""
    return round(FIGURES["tls_handshakes"].value / KEY_COSTS.get(key, 1))
