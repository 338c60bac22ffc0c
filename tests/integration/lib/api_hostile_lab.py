"""Fixtures that api_hostile.py shares with other tests."""

import socket
import struct


PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
DATA, HEADERS, RST, SETTINGS, PING, GOAWAY, WINDOW_UPDATE, CONTINUATION = 0, 1, 3, 4, 6, 7, 8, 9
END_STREAM, END_HEADERS, ACK = 1, 4, 1


def h2(kind, flags, stream, payload=b""):
    return struct.pack(">I", len(payload))[1:] + struct.pack(">BBI", kind, flags, stream) + payload


def header(name, value):
    return b"\0" + bytes([len(name)]) + name + bytes([len(value)]) + value


def grpc_headers(path):
    return b"".join(header(n, v) for n, v in (
        (b":method", b"POST"), (b":scheme", b"http"), (b":path", path), (b":authority", b"x"),
        (b"content-type", b"application/grpc"), (b"te", b"trailers")))


def request(stream, path, body, end=True):
    return (h2(HEADERS, END_HEADERS, stream, grpc_headers(path)) +
            h2(DATA, END_STREAM if end else 0, stream, body))


class H2:
    """A minimal HTTP/2 client which can send anything."""

    def __init__(self, port, timeout=5, window=None, source="127.0.0.1", receive_bytes=None):
        self.socket = socket.socket()
        if receive_bytes is not None:
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive_bytes)
        self.socket.settimeout(timeout)
        self.socket.bind((source, 0))
        self.socket.connect(("127.0.0.1", port))
        settings = b"" if window is None else struct.pack(">HI", 4, window)
        self.send(PREFACE + h2(SETTINGS, 0, 0, settings))
        self.pending = b""

    def send(self, data):
        self.socket.sendall(data)

    def exactly(self, n):
        while len(self.pending) < n:
            part = self.socket.recv(65536)
            if not part:
                return None
            self.pending += part
        out, self.pending = self.pending[:n], self.pending[n:]
        return out

    def frame(self):
        """Returns (kind, flags, stream, payload), or None at the end."""
        head = self.exactly(9)
        if head is None:
            return None
        payload = self.exactly(int.from_bytes(head[:3], "big"))
        return head[3], head[4], int.from_bytes(head[5:], "big"), payload

    def until(self, kind, stream=None):
        while (f := self.frame()) is not None:
            if f[0] == kind and stream in (None, f[2]):
                return f
        return None

    def goaway_code(self):
        try:
            f = self.until(GOAWAY)
        except ConnectionError:
            return "reset"
        return None if f is None else int.from_bytes(f[3][4:8], "big")

    def close(self):
        self.socket.close()
