"""Processes of the tests and benchmarks never get the same port."""

import socket

from bench import ports


def test_a_block_that_another_process_has_reserved_is_left_alone(monkeypatch, tmp_path):
    first = 100_000 + ports.free_port() * 2 * ports.BLOCK  # no real port, and no other run has these names
    (outgoing := tmp_path / "range").write_text(str(first + 3 * ports.BLOCK))
    for name, value in {"FIRST": first, "OUTGOING": outgoing, "_reservations": []}.items():
        monkeypatch.setattr(ports, name, value)
    with socket.socket(socket.AF_UNIX) as other:
        other.bind(f"\0primetime-ports-{first}")
        blocks = [list(ports._reserve_block()) for _ in range(2)]
    for reservation in ports._reservations:
        reservation.close()
    assert blocks == [list(range(first + ports.BLOCK, first + 2 * ports.BLOCK)), [0]]
