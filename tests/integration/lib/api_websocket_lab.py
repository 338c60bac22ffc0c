"""Fixtures that api_websocket.py shares with other tests."""

import json
import os
import socket
import struct

from cluster import b64

TEXT, BINARY, CLOSE, PING, PONG, FINAL = 1, 2, 8, 9, 10, 0x80
CREATE = json.dumps({"create_request": {"key": b64("a")}}).encode()


def frame(first, payload):
    """A client's frame: the opcode, with FINAL or without, and its payload behind a mask."""
    n, mask = len(payload), os.urandom(4)
    length = (bytes([0x80 | n]) if n < 126 else struct.pack(">BH", 0x80 | 126, n) if n < 1 << 16
              else struct.pack(">BQ", 0x80 | 127, n))
    key = int.from_bytes((mask * (n // 4 + 1))[:n], "big")
    masked = (int.from_bytes(payload, "big") ^ key).to_bytes(n, "big")
    return bytes([first]) + length + mask + masked


def text(payload):
    return frame(FINAL | TEXT, payload)


class WebSocket:
    def __init__(self, port, path="/v3/watch", timeout=5, tls=None, **headers):
        """tls: an ssl.SSLContext, or None for a plain connection."""
        self.socket = socket.create_connection(("127.0.0.1", port), timeout)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname="127.0.0.1")
        lines = {"Host": f"127.0.0.1:{port}", "Connection": "keep-alive, Upgrade",
                 "Upgrade": "websocket", "Sec-WebSocket-Version": "13",
                 "Sec-WebSocket-Key": "dGhlIHNhbXBsZSBub25jZQ==", **headers}
        self.send(f"GET {path} HTTP/1.1\r\n".encode() +
                  "".join(f"{k}: {v}\r\n" for k, v in lines.items()).encode() + b"\r\n")
        self.stream = self.socket.makefile("rb")
        self.status = int(self.stream.readline().split()[1])
        self.headers = set(iter(self.stream.readline, b"\r\n"))

    def send(self, *data):
        self.socket.sendall(b"".join(data))

    def frame(self):
        """(first byte, payload); None at the end of the connection."""
        head = self.stream.read(2)
        if not head:
            return None
        n = head[1]  # a server masks nothing
        if n > 125:
            n = int.from_bytes(self.stream.read(2 if n == 126 else 8), "big")
        return head[0], self.stream.read(n)

    def message(self):
        first, payload = self.frame()
        assert first == FINAL | TEXT, (first, payload)
        return json.loads(payload)

    def close(self):
        self.stream.close()
        self.socket.close()
