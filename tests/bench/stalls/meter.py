"""What the cases share: members whose loop is timed, and quick clients."""

import contextlib
import os
import select
import socket
import struct
import time

from sides import Cluster, killed_at_end, program

# pylint: disable=wrong-import-order
from api_grpc_lab import field, frame
from api_hostile_lab import DATA, END_HEADERS, END_STREAM, H2, HEADERS, WINDOW_UPDATE, grpc_headers, h2, header

FRAME_BYTES, WINDOW_BYTES = 16384, 2**31 - 1
QUIET_S, SETTLE_MAX_S = 0.2, 20


class Grpc(H2):
    """A connection with open windows. It keeps the bodies of the replies, by stream."""

    def __init__(self, member, source="127.0.0.1", token=None):
        super().__init__(member.client_port, 60, WINDOW_BYTES, source)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.send(h2(WINDOW_UPDATE, 0, 0, struct.pack(">I", WINDOW_BYTES - 65535)))
        self.stream, self.bodies, self.ended = -1, {}, set()
        self.windows = {0: 65535}
        self.login = header(b"token", token.encode()) if token else b""

    def start(self, method, *messages, end=True):
        """Starts a call, such as "KV/Range", or with a complete path. Returns its stream."""
        path = method if method.startswith("/") else "/etcdserverpb." + method
        self.stream += 2
        self.bodies[self.stream], self.windows[self.stream] = bytearray(), 65535
        self.send(h2(HEADERS, END_HEADERS, self.stream, grpc_headers(path.encode()) + self.login))
        self.more(self.stream, *messages, end=end)
        return self.stream

    def more(self, stream, *messages, end=False):
        left = memoryview(b"".join(map(frame, messages)))
        while left:
            n = min(len(left), FRAME_BYTES, self.windows[0], self.windows[stream])
            if n == 0:
                self.take()
                continue
            self.send(h2(DATA, END_STREAM if end and n == len(left) else 0, stream, bytes(left[:n])))
            left = left[n:]
            self.windows[0] -= n
            self.windows[stream] -= n

    def take(self):
        """Reads a frame."""
        kind, flags, stream, payload = self.frame()
        if kind == DATA:
            self.bodies[stream] += payload
        elif kind == WINDOW_UPDATE:
            self.windows[stream] += int.from_bytes(payload, "big")
        if kind == HEADERS and flags & END_STREAM:
            self.ended.add(stream)

    def reply(self, stream):
        """Waits for the end of a call, which must succeed. Returns its messages in one piece."""
        while stream not in self.ended:
            self.take()
        assert self.bodies[stream], "a call failed"
        return self.bodies.pop(stream)

    def call(self, method, message):
        return self.reply(self.start(method, message))

    def calls(self, method, messages):
        """Many calls, some at a time."""
        for at in range(0, len(messages), 200):
            for stream in [self.start(method, m) for m in messages[at:at + 200]]:
                self.reply(stream)

    def load(self, keys, value=b"", lease=0):
        rest = field(2, value) + field(3, lease)
        n = max(1, min(128, 1_000_000 // (len(keys[0]) + len(rest))))
        self.calls("KV/Txn", [b"".join(field(2, field(2, field(1, key) + rest))
                                       for key in keys[at:at + n]) for at in range(0, len(keys), n)])


def drain(connections):
    """Reads until all connections are quiet."""
    poll, by_fd = select.poll(), {c.socket.fileno(): c for c in connections}
    for fd, c in by_fd.items():
        poll.register(fd, select.POLLIN)
        while c.pending:
            c.take()
    while ready := poll.poll(QUIET_S * 1000):
        for fd, _ in ready:
            by_fd[fd].take()
            while by_fd[fd].pending:
                by_fd[fd].take()


class Meter:
    """Runs members, and collects the longest iteration of their loops for each named step."""

    def __init__(self, scale):
        self.scale, self.found_ms, self.members = scale, {}, []

    def size(self, n):
        return int(n * self.scale)

    def start(self, members, *options):
        self.members = members
        for m in members:
            with open(m.data_dir + ".stall", "wb") as f:
                f.write(bytes(8))
            m.start(*options, LD_PRELOAD=program("stall_shim.so"), STALL_FILE=f.name)

    @contextlib.contextmanager
    def cluster(self, n=1, *options):  # pylint: disable=keyword-arg-before-vararg
        """Yields the cluster when it has a leader."""
        with Cluster(n, options) as cluster, killed_at_end(cluster):
            self.start(cluster.members)
            cluster.wait_leader()
            yield cluster

    def cpu_ns(self):
        total = 0
        for m in self.members:
            with open(f"/proc/{m.pid}/schedstat", encoding="ascii") as f:
                total += int(f.read().split()[0])
        return total

    def settle(self):
        """Waits until the loops use less than a twentieth of a processor."""
        end = time.monotonic() + SETTLE_MAX_S
        while True:
            assert time.monotonic() < end, "a loop never becomes idle"
            before = self.cpu_ns()
            time.sleep(QUIET_S)
            if self.cpu_ns() - before < QUIET_S * 1e9 / 20:
                return

    @contextlib.contextmanager
    def step(self, name):
        """Times the loops of all members during the block, and until they are idle again."""
        self.settle()
        with contextlib.ExitStack() as stack:
            files = [stack.enter_context(open(m.data_dir + ".stall", "r+b", 0)).fileno()
                     for m in self.members]
            for fd in files:
                os.pwrite(fd, bytes(8), 0)
            yield
            self.settle()
            ms = max(struct.unpack("Q", os.pread(fd, 8, 0))[0] for fd in files) / 1e6
        assert ms > 0, "the shim has measured nothing"
        self.found_ms.setdefault(name, []).append(ms)
