"""Stands between a single host and a member with TLS, and lists the host's gRPC requests."""

import contextlib
import ctypes
import functools
import pathlib
import re
import select
import socket
import ssl
import struct
import threading

from cluster import TOP

PREFACE_BYTES, FRAME_HEAD_BYTES, MESSAGE_HEAD_BYTES = 24, 9, 5
DATA, HEADERS = 0, 1
INFLATE_FINAL, INFLATE_EMIT = 1, 2
NGHTTP2 = ctypes.CDLL("libnghttp2.so.14")


@functools.cache
def fields_of(message):
    """{NUMBER: (TYPE, NAME)}"""
    proto = pathlib.Path(TOP, "base", "proto", "rpc.proto").read_text(encoding="utf-8")
    body = re.search(rf"^message {message} {{(}}|.*?^}})", proto, re.M | re.S)
    return body and {int(n): (kind, name) for kind, name, n in re.findall(r"(\w+) (\w+) = (\d+)", body[1])}


def take_varint(data):
    end = next(i for i, byte in enumerate(data) if byte < 128) + 1
    return sum((byte & 127) << 7 * i for i, byte in enumerate(data[:end])), data[end:]


def decode(message, data):
    """Returns [(NAME, VALUE)] in the order of the fields' numbers. A value is a number, bytes or such a list."""
    found = []
    while data:
        tag, data = take_varint(data)
        value, data = take_varint(data)
        kind, name = fields_of(message)[tag >> 3]
        if tag & 7:
            value, data = data[:value], data[value:]
        if fields_of(kind) is not None:
            found.append((tag, name, decode(kind, value)))
        elif value:
            found.append((tag, name, value))
    return [(name, value) for _, name, value in sorted(found, key=lambda field: field[0])]


class Header(ctypes.Structure):
    _fields_ = [("name", ctypes.c_char_p), ("value", ctypes.c_char_p), ("sizes", ctypes.c_size_t * 2), ("flags", ctypes.c_uint8)]


class Reader:
    """Reads the client's half of an HTTP/2 connection."""

    def __init__(self, requests):
        self.requests, self.input, self.streams = requests, b"", {}
        self.skipped, self.inflater = PREFACE_BYTES, ctypes.c_void_p()
        assert NGHTTP2.nghttp2_hd_inflate_new(ctypes.byref(self.inflater)) == 0

    def method_of(self, block):
        header, flags, headers = Header(), ctypes.c_int(), {}
        while not flags.value & INFLATE_FINAL:
            used = NGHTTP2.nghttp2_hd_inflate_hd2(
                self.inflater, ctypes.byref(header), ctypes.byref(flags), block, ctypes.c_size_t(len(block)), 1)
            assert used >= 0
            block = block[used:]
            if flags.value & INFLATE_EMIT:
                headers[header.name] = header.value
        NGHTTP2.nghttp2_hd_inflate_end_headers(self.inflater)
        return headers[b":path"].decode().split("/")[-1]

    def take_messages(self, stream, payload):
        method, data = self.streams[stream]
        data += payload
        while len(data) >= (end := MESSAGE_HEAD_BYTES + int.from_bytes(data[1:MESSAGE_HEAD_BYTES], "big")):
            message = f"{method}Request" if fields_of(f"{method}Request") is not None else f"Auth{method}Request"
            self.requests.append((method, decode(message, data[MESSAGE_HEAD_BYTES:end])))
            data = data[end:]
        self.streams[stream] = method, data

    def take(self, more):
        data, self.skipped = self.input + more[self.skipped:], max(0, self.skipped - len(more))
        while len(data) >= (end := FRAME_HEAD_BYTES + int.from_bytes(data[:3], "big")):
            kind, _, stream = struct.unpack_from(">BBI", data, 3)
            if kind == HEADERS:
                self.streams[stream] = self.method_of(data[FRAME_HEAD_BYTES:end]), b""
            elif kind == DATA:
                self.take_messages(stream, data[FRAME_HEAD_BYTES:end])
            data = data[end:]
        self.input = data


class Tap:
    """Shows the member's certificate to the host, and the host's certificate to the member.
    `requests` has (METHOD, FIELDS), with the fields as from decode."""

    def __init__(self, member, host_tls):
        self.member, self.host_tls, self.requests = member, host_tls, []
        self.member_tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.member_tls.load_cert_chain(member.file("own.crt"), member.file("own.key"))
        for tls in self.member_tls, host_tls:
            tls.set_alpn_protocols(["h2"])
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        threading.Thread(target=self.accept, daemon=True).start()

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.relay, args=(self.listener.accept()[0],), daemon=True).start()

    def relay(self, accepted):
        with (contextlib.suppress(OSError), self.member_tls.wrap_socket(accepted, server_side=True) as host,
              self.host_tls.wrap_socket(socket.create_connection(("127.0.0.1", self.member.client_port))) as member):
            reader = Reader(self.requests)
            while True:
                for source in select.select([host, member], [], [])[0]:
                    source.setblocking(False)  # a session ticket wakes select, but has no data
                    try:
                        data = source.recv(65536)
                    except ssl.SSLWantReadError:
                        continue
                    finally:
                        source.setblocking(True)
                    if not data:
                        return
                    if source is host:
                        reader.take(data)
                    (member if source is host else host).sendall(data)
