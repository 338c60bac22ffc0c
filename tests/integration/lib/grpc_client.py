"""A gRPC client on a plain socket, and on top of it a client that repeats calls as etcd's Go client does."""

import ctypes
import socket
import struct
import time

from api_grpc_lab import frame
from api_hostile_lab import (ACK, DATA, END_HEADERS, END_STREAM, GOAWAY, HEADERS, PREFACE, RST, SETTINGS, WINDOW_UPDATE,
                             grpc_headers, h2, header)
from grpc_tap import INFLATE_EMIT, INFLATE_FINAL, NGHTTP2

OK, CANCELED, UNKNOWN, DEADLINE_EXCEEDED, INTERNAL, UNAVAILABLE = 0, 1, 2, 4, 13, 14
REFUSED_STREAM, CANCEL = 7, 8
NOT_SENT = -1  # no status: the server has said that it did not take the call, and gRPC libraries send it again
INITIAL_WINDOW_SIZE, WINDOW_MAX = 4, 2**31 - 1 - 65535


class Pair(ctypes.Structure):
    """nghttp2_nv"""
    _fields_ = [("name", ctypes.c_void_p), ("value", ctypes.c_void_p), ("name_len", ctypes.c_size_t),
                ("value_len", ctypes.c_size_t), ("flags", ctypes.c_uint8)]


class Connection:
    """Makes one call at a time."""

    def __init__(self, host, port, tls=None, timeout_s=10):
        self.socket = socket.create_connection((host, port), timeout_s)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname=host)
        self.socket.sendall(PREFACE + h2(SETTINGS, 0, 0) + h2(WINDOW_UPDATE, 0, 0, struct.pack(">I", WINDOW_MAX)))
        self.pending, self.stream, self.inflater = b"", -1, ctypes.c_void_p()
        NGHTTP2.nghttp2_hd_inflate_new(ctypes.byref(self.inflater))

    def close(self):
        self.socket.close()
        NGHTTP2.nghttp2_hd_inflate_del(self.inflater)

    def send(self, path, message, timeout=None):
        """timeout: the value of the header grpc-timeout."""
        self.stream += 2
        headers = grpc_headers(path.encode()) + (header(b"grpc-timeout", timeout.encode()) if timeout else b"")
        self.socket.sendall(h2(HEADERS, END_HEADERS, self.stream, headers) + h2(DATA, END_STREAM, self.stream, frame(message)))

    def open_windows(self):
        """Lets the server send replies of any size without waiting for the client."""
        self.socket.sendall(h2(SETTINGS, 0, 0, struct.pack(">HI", INITIAL_WINDOW_SIZE, WINDOW_MAX)))

    def cancel(self):
        self.socket.sendall(h2(RST, 0, self.stream, struct.pack(">I", CANCEL)))

    def receive(self, patience_s=60):
        """Returns the status and the reply of the last call, as grpc-go reads them. Raises TimeoutError."""
        end, body = time.monotonic() + patience_s, b""
        while True:
            kind, flags, stream, payload = self.next_frame(end)
            headers = self.inflate(payload) if kind == HEADERS else {}
            if kind == SETTINGS and not flags & ACK:
                self.socket.sendall(h2(SETTINGS, ACK, 0))
            if kind == GOAWAY and int.from_bytes(payload[:4], "big") < self.stream:
                return NOT_SENT, b""
            if stream != self.stream:
                continue
            if kind == RST:
                return {REFUSED_STREAM: NOT_SENT, CANCEL: CANCELED}.get(int.from_bytes(payload, "big"), INTERNAL), b""
            if kind == DATA:
                body += payload
            if b"grpc-status" in headers:
                return int(headers[b"grpc-status"]), body[5:]

    def next_frame(self, end):
        while len(self.pending) < (size := 9 + int.from_bytes(self.pending[:3], "big")):
            self.socket.settimeout(max(end - time.monotonic(), 1e-4))
            data = self.socket.recv(65536)
            if not data:
                raise ConnectionResetError("the server has closed the connection")
            self.pending += data
        whole, self.pending = self.pending[:size], self.pending[size:]
        return whole[3], whole[4], int.from_bytes(whole[5:9], "big"), whole[9:]

    def inflate(self, block):
        headers, pair, flags = {}, Pair(), ctypes.c_int()
        while not flags.value & INFLATE_FINAL:
            used = NGHTTP2.nghttp2_hd_inflate_hd2(self.inflater, ctypes.byref(pair), ctypes.byref(flags), block,
                                                  ctypes.c_size_t(len(block)), 1)
            assert used >= 0, "the server has sent corrupt headers"
            block = block[used:]
            if flags.value & INFLATE_EMIT:
                headers[ctypes.string_at(pair.name, pair.name_len)] = ctypes.string_at(pair.value, pair.value_len)
        NGHTTP2.nghttp2_hd_inflate_end_headers(self.inflater)
        return headers


class RepeatingClient:
    """Takes its endpoints in turn. After CANCELED or DEADLINE_EXCEEDED it sends any call again, until its own timer has
    told it of the deadline. That is the rule of unaryClientInterceptor in etcd's client, from 3.4 to 3.6 at least."""

    ATTEMPTS_MAX = 100

    def __init__(self, endpoints, tls=None):
        self.endpoints, self.tls, self.connections, self.turn = endpoints, tls, {}, 0

    def close(self):
        while self.connections:
            self.connections.popitem()[1].close()

    def call(self, path, message, timeout_s, lateness_s):
        """lateness_s: the client's timer fires so long after the deadline. Returns the status and the reply."""
        deadline = time.monotonic() + timeout_s
        for _ in range(self.ATTEMPTS_MAX):
            status, reply = self.attempt(path, message, deadline, deadline + lateness_s)
            if status not in (NOT_SENT, CANCELED, DEADLINE_EXCEEDED):
                return status, reply
            if time.monotonic() >= deadline + lateness_s:
                break
        return DEADLINE_EXCEEDED, b""

    def attempt(self, path, message, deadline, noticed):
        self.turn += 1
        endpoint = self.endpoints[self.turn % len(self.endpoints)]
        try:
            if endpoint not in self.connections:
                self.connections[endpoint] = Connection(*endpoint, self.tls, timeout_s=1)
        except OSError:
            return NOT_SENT, b""
        connection = self.connections[endpoint]
        try:
            connection.send(path, message, f"{max(0, int((deadline - time.monotonic()) * 1e6))}u")
            try:
                status, reply = connection.receive(noticed - time.monotonic())
            except TimeoutError:
                connection.cancel()
                return DEADLINE_EXCEEDED, b""
        except OSError:
            status, reply = UNAVAILABLE, b""
        if status in (NOT_SENT, UNAVAILABLE):
            self.connections.pop(endpoint).close()
        return status, reply
