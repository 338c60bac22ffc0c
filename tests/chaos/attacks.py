"""Hostile clients, each with an address of its own. Each fills one budget of a member and takes again
whatever it loses.

An attack is a generator: it does a little, and then yields. One process runs all attacks in turn, at
most PACE_HZ steps of each in a second. So the attacks cost memory and places, and little of the CPU,
which they share with the members. No attack ever waits for the member."""

import contextlib
import json
import select
import socket
import struct
import time

from api_grpc_lab import field, frame
from api_hostile_lab import DATA, END_HEADERS, HEADERS, PREFACE, RST, SETTINGS, WINDOW_UPDATE, grpc_headers, h2, request
from cluster import b64

PACE_HZ = 10
STEP_BYTES = 200_000  # of request bodies, in a step
LINES_MAX = 100       # connections of a client: idle ones are normal use, at 17 KB each
ESTABLISHED = 1       # TCP_INFO's state
LARGE = "large"       # a key with a value of a megabyte
SINK = bytearray(1 << 20)
RANGE, PUT = b"/etcdserverpb.KV/Range", b"/etcdserverpb.KV/Put"
WATCH, GRANT = b"/etcdserverpb.Watch/Watch", b"/etcdserverpb.Lease/LeaseGrant"
SNAPSHOT = b"/etcdserverpb.Maintenance/Snapshot"


class Line:
    """A connection which never blocks. Bytes that the member does not take yet wait in `left`."""

    def __init__(self, port, source, small=False):
        self.socket = socket.socket()
        if small:
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        self.socket.bind((source, 0))
        self.socket.settimeout(1)
        self.socket.connect(("127.0.0.1", port))
        self.socket.setblocking(False)
        self.left = b""

    def send(self, data=b""):
        """Returns whether everything is sent. Raises OSError if the member has closed."""
        if data:
            self.left = memoryview(bytes(self.left) + data if self.left else data)
        if self.left:
            with contextlib.suppress(BlockingIOError):
                self.left = self.left[self.socket.send(self.left[:STEP_BYTES]):]
        return not self.left

    def read(self):
        """Drops everything that has arrived. Raises OSError if the member has closed."""
        with contextlib.suppress(BlockingIOError):
            while True:
                if not self.socket.recv_into(SINK):
                    raise ConnectionResetError("closed by the member")

    def is_open(self):
        return self.socket.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 1)[0] == ESTABLISHED


class Target:
    """Opens connections to a member from one address. Replaces those which the member closes."""

    def __init__(self, member, source):
        self.member, self.source, self.lines, self.lost = member, source, [], 0
        self.news = select.epoll()

    def open(self, data, small=False, port=None):
        self.lines.append(Line(port or self.member.client_port, self.source, small))
        self.news.register(self.lines[-1].socket,
                           select.EPOLLIN | select.EPOLLRDHUP | select.EPOLLET)
        self.lines[-1].send(data)
        return self.lines[-1]

    def open_h2(self, window=None):
        """window: of each stream, for replies."""
        more = b"" if window is None else struct.pack(">HI", 4, window)
        return self.open(PREFACE + h2(SETTINGS, 0, 0, more) +
                         h2(WINDOW_UPDATE, 0, 0, struct.pack(">I", 1 << 30)))

    def check(self, act):
        """Runs act(line) for each connection with news or unsent bytes, and forgets the
        connections that are closed."""
        news = dict(self.news.poll(0))
        for line in [x for x in self.lines if x.left or x.socket.fileno() in news]:
            try:
                act(line)
                closed = not line.is_open()
            except OSError:
                closed = True
            if closed:
                line.socket.close()
                self.lines.remove(line)
                self.lost += 1

    def close(self):
        self.news.close()
        for line in self.lines:
            line.socket.close()


def post(path, body, length=None):
    """An HTTP/1.1 request. A larger length than the body's leaves the request incomplete."""
    return (f"POST {path} HTTP/1.1\r\nHost: x\r\nContent-Length: {length or len(body)}\r\n\r\n"
            f"{body}").encode()


# ---- attacks ----

def idle_connections(t):
    while True:
        for _ in range(20 if len(t.lines) < LINES_MAX else 0):
            t.open(PREFACE + h2(SETTINGS, 0, 0))
        t.check(Line.read)
        yield


def idle_streams(t):
    """Streams with a watch each, on a connection for every thousand."""
    create = frame(field(1, field(1, b"never")))
    while True:
        line = t.open_h2() if len(t.lines) < 2 else None
        for begin in range(0, 1000, 50):
            with contextlib.suppress(OSError, AttributeError):
                line.send(b"".join(request(2 * i + 1, WATCH, create, end=False)
                                   for i in range(begin, begin + 50)))
            yield
        t.check(Line.read)


def watches_with_large_keys(t):
    create = frame(field(1, field(1, b"k" * 50_000)))
    while True:
        line = t.open_h2()
        with contextlib.suppress(OSError):
            line.send(h2(HEADERS, END_HEADERS, 1, grpc_headers(WATCH)))
            for _ in range(1000):
                while not line.send():
                    line.read()
                    yield
                for at in range(0, len(create), 16384):
                    line.send(h2(DATA, 0, 1, create[at:at + 16384]))
                line.read()
                yield
        t.check(Line.read)


def half_bodies(t):
    """JSON bodies without their last byte."""
    body = post("/v3/kv/put", '{"key":"' + "A" * 1_000_000, 1_000_100)
    while True:
        if len(t.lines) < LINES_MAX and all(not line.left for line in t.lines):
            t.open(body)
        t.check(Line.send)
        yield


def half_messages(t):
    """The same over HTTP/2: thousands of streams, each up to its first window."""
    part = struct.pack(">BI", 0, 1_000_000) + b"x" * 16000
    while True:
        line = t.open_h2()
        with contextlib.suppress(OSError):
            for i in range(500):
                line.send(request(2 * i + 1, PUT, part, end=False) +
                          3 * h2(DATA, 0, 2 * i + 1, b"x" * 16000))
                while not line.send():
                    yield
                line.read()
                yield
        t.check(Line.read)


def closed_windows(t):
    """Asks for large replies, and opens no HTTP/2 window for them."""
    ask = b"".join(request(2 * i + 1, RANGE, frame(field(1, LARGE.encode()))) for i in range(20))
    while True:
        if len(t.lines) < LINES_MAX:
            t.open_h2(0).send(ask)
        t.check(Line.send)
        yield


def slow_readers(t):
    """The same over HTTP/1.1, behind a small receive buffer."""
    while True:
        if len(t.lines) < LINES_MAX:
            t.open(post("/v3/kv/range", json.dumps({"key": b64(LARGE)})), small=True)
        t.check(Line.send)
        yield


def pipelined(t):
    """Thousands of requests on each connection before the first reply is read."""
    get = post("/v3/kv/range", json.dumps({"key": b64(LARGE)}))
    while True:
        if len(t.lines) < LINES_MAX:
            t.open(get * (STEP_BYTES // len(get)), small=True)
        t.check(Line.send)
        yield


def unread_events(t):
    """Watches of the whole history, over JSON, which nobody reads."""
    create = json.dumps({"create_request": {"key": b64("\0"), "range_end": b64("\0"),
                                            "start_revision": 2, "prev_kv": True}})
    while True:
        if len(t.lines) < LINES_MAX:
            t.open(post("/v3/watch", create), small=True)
        t.check(Line.send)
        yield


def half_websockets(t):
    """Frames without their last byte."""
    upgrade = (b"GET /v3/watch HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
               b"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n")
    part = b"\x81\xfe" + struct.pack(">HI", 60_000, 0) + b" " * 59_999
    while True:
        if len(t.lines) < LINES_MAX:
            t.open(upgrade + part)
        t.check(Line.send)
        yield


def leases(t):
    grant, line, i = frame(field(1, 1000000)), None, 0
    while True:
        if line not in t.lines:
            line, i = t.open_h2(), 0
        with contextlib.suppress(OSError):
            line.send(b"".join(request(2 * (i + j) + 1, GRANT, grant) for j in range(20)))
        i += 20
        t.check(Line.read)
        yield


def snapshot_readers(t):
    while True:
        if len(t.lines) < 20:
            t.open_h2(1000).send(request(1, SNAPSHOT, frame(b"")))
        t.check(Line.send)
        yield


def huge_json(t):
    """As many values as fit into a body."""
    body = post("/v3/kv/txn", '{"success":[' + "{}," * 300_000 + "{}]}")
    while True:
        if all(not line.left for line in t.lines) and len(t.lines) < LINES_MAX:
            t.open(body)
        t.check(Line.send)
        yield


def cancelled_calls(t):
    line, i = None, 0
    while True:
        if line not in t.lines:
            line, i = t.open_h2(), 0
        with contextlib.suppress(OSError):
            line.send(b"".join(
                request(2 * (i + j) + 1, RANGE, frame(field(1, LARGE.encode()))) +
                h2(RST, 0, 2 * (i + j) + 1, struct.pack(">I", 8)) for j in range(20)))
        i += 20
        t.check(Line.read)
        yield


def half_headers(t):
    while True:
        for _ in range(20 if len(t.lines) < LINES_MAX else 0):
            t.open(b"GET /health HTTP/1.1\r\nX: " + b"y" * 15_000)
        t.check(Line.send)
        yield


def strangers_at_the_peer_port(t):
    """Connections which say nothing, half a hello, or what no member says."""
    hellos = [b"", b"GET /decree HTTP/1.1\r\nHost: x\r\nX: " + b"y" * 4000,
              b"GET / HTTP/1.1\r\nHost: x\r\n\r\n", b"\0" * 100]
    i = 0
    while True:
        for _ in range(5 if len(t.lines) < LINES_MAX else 0):
            i += 1
            with contextlib.suppress(OSError):
                t.open(hellos[i % len(hellos)], port=t.member.peer_port)
        t.check(Line.read)
        yield


ATTACKS = [idle_connections, idle_streams, watches_with_large_keys, half_bodies, half_messages,
           closed_windows, slow_readers, pipelined, unread_events, half_websockets, leases,
           snapshot_readers, huge_json, cancelled_calls, half_headers, strangers_at_the_peer_port]


def run(member, names, stopping, spread):
    """Runs these attacks until stopping() is true, each from an address of its own. Returns the number
    of rounds, and how many connections each attack has lost. With spread, the steps of a round
    come at even distances instead of in a burst."""
    by_name = {attack.__name__: attack for attack in ATTACKS}
    targets = [Target(member, f"127.0.1.{i + 1}") for i in range(len(names))]
    running = [by_name[name](t) for name, t in zip(names, targets)]
    rounds = 0
    while not stopping():
        begun = time.monotonic()
        for i, attack in enumerate(running):
            if spread:
                time.sleep(max(0, begun + i / len(running) / PACE_HZ - time.monotonic()))
            try:
                next(attack)
            except (OSError, StopIteration):  # the member accepts nothing now
                running[i] = by_name[names[i]](targets[i])
        rounds += 1
        time.sleep(max(0.001, begun + 1 / PACE_HZ - time.monotonic()))
    for t in targets:
        t.close()
    return rounds, [(n, t.lost) for n, t in zip(names, targets)]
