"""An NTP server that answers with its machine's own time. It runs on hosts: `python3 time_server.py ADDRESS`."""

import socket
import struct
import sys
import time

SECONDS_FROM_1900 = 2208988800

if __name__ == "__main__":
    server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    server.bind((sys.argv[1], 123))
    while True:
        request, client = server.recvfrom(512)
        now = struct.pack(">Q", int((time.time() + SECONDS_FROM_1900) * 2**32))
        header = struct.pack(">4B2I4s", 0x24, 1, 4, 246, 0, 0, b"TEST")
        server.sendto(header + now + request[40:48] + now + now, client)
