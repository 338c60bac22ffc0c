"""Requests the first page of the nginx with this configuration, and fails unless it answers.

A real site writes `verify = http://localhost/`. In the demo, each host has another address, and the tour changes the port."""

import pathlib
import re
import socket
import sys

listen = re.search(r"listen (\S+):(\d+);", pathlib.Path(sys.argv[1]).read_text(encoding="utf-8"))
if listen is None:
    sys.exit("the configuration has no listen line")
with socket.create_connection((listen[1], int(listen[2])), timeout=5) as connection:
    connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
    sys.exit(b" 200 " not in connection.recv(100))
