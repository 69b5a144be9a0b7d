"""Measured values per core, connection and event, for primetime.topology.capacity."""

from dataclasses import replace

from primetime.topology.capacity import Figure

MACHINE = "2 cores, 24 GB, otherwise idle"
BUSY = "2 cores, 24 GB, busy with other work"
ACCEPT, CROWD, ROWKEY = "bench/accept", "bench/crowd", "bench/rowkey"

FIGURES = {
    # with 1024 connections
    "accept_batch_1": Figure(68_496, "updates a CPU second", "2026-11-29", MACHINE, ACCEPT),
    "accept_batch_5": Figure(285_788, "updates a CPU second", "2026-11-29", MACHINE, ACCEPT),
    "accept_batch_10": Figure(531_513, "updates a CPU second", "2026-11-29", MACHINE, ACCEPT),
    "accept_batch_20": Figure(947_348, "updates a CPU second", "2026-11-29", MACHINE, ACCEPT),
    "connection_bytes": Figure(21_532, "bytes of nginx and kernel, with TLS", "2026-12-18", BUSY, CROWD),
    # full handshakes, an ECDSA key, TLS 1.3, one request each
    "tls_handshakes": Figure(1_762, "handshakes a CPU second", "2026-11-25", MACHINE, CROWD),
    # two workers share 32,768 unevenly; a container may have 20,000 file descriptors
    "connections_each": Figure(20_000, "connections of a collector", "2026-11-25", MACHINE, CROWD),
    # wide rows with a salt of 64, one RegionServer
    "store_updates": Figure(145_141, "updates/s of a RegionServer", "2026-11-21", BUSY, ROWKEY),
    "stored_bytes": Figure(227, "bytes of 150-byte events", "2026-11-21", BUSY, ROWKEY),
    # the maximum: 150 bytes, a newline, and a record's header for each event
    "spool_bytes": Figure(190, "bytes of 150-byte events", "2026-11-24", "-", "docs/formats/spool.md"),
}

# Later measurements, which only cause warnings. FIGURES stay, so that no calendar changes by itself.
SLOWER = {
    "accept_batch_1": Figure(23_400, "updates a CPU second, over HTTPS", "2026-12-30", MACHINE, "bench/votes"),
    "accept_batch_10": replace(FIGURES["accept_batch_10"], value=374_455),
    "accept_batch_20": replace(FIGURES["accept_batch_20"], value=347_641),
}
TOKEN_COST = 1.45  # CPU of a browser's vote with its own token, to that of a bare vote: bench/tokens


def measured_figures(has_tokens: bool) -> dict[str, Figure]:
    """The figures for warnings. A token costs the same for each request, however many updates that has."""
    figures = FIGURES | SLOWER
    token_s = (TOKEN_COST - 1) / figures["accept_batch_1"].value
    for name, figure in figures.items():
        if has_tokens and name.startswith("accept_batch_"):
            batch = int(name.removeprefix("accept_batch_"))
            figures[name] = replace(figure, value=round(batch / (batch / figure.value + token_s), -2))
    return figures
