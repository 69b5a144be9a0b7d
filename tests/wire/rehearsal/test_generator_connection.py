"""A connection whose other side reads slowly."""

import os
import select
import socket
import threading
import time

from primetime.shows.rehearsal.connection import WRITABLE, Connection


def test_the_rest_of_a_partial_write_follows_in_order() -> None:
    data = os.urandom(16 << 20)
    arrived = bytearray()

    def take(server: socket.socket) -> None:
        peer, _ = server.accept()
        with peer:
            while chunk := peer.recv(1 << 20):
                arrived.extend(chunk)

    with socket.create_server(("127.0.0.1", 0)) as server, select.epoll() as epoll:
        reader = threading.Thread(target=take, args=(server,))
        reader.start()
        connection = Connection(server.getsockname(), epoll)
        fd = connection.open(time.monotonic())
        assert epoll.poll(10) == [(fd, WRITABLE)]
        connection.finish_connecting()
        connection.carry(0, data, time.monotonic())
        assert connection.unsent
        while connection.unsent:
            assert epoll.poll(10) == [(fd, WRITABLE)]
            connection.flush()
        assert epoll.poll(0) == []  # it no longer asks for room
        connection.close()
        reader.join()
    assert arrived == data
