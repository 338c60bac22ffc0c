"""Requests that wait in the member, and all get their turn at the same moment."""

import json
import os
import signal
import struct

from meter import DATA, END_HEADERS, END_STREAM, HEADERS, WINDOW_BYTES, Grpc, drain, field, h2

# pylint: disable=wrong-import-order
from api_hostile_lab import SETTINGS, header


def set_windows(c, size):
    """While the windows of its streams are 0, a client gets no replies."""
    c.send(h2(SETTINGS, 0, 0, struct.pack(">HI", 4, size)))


def blocked(meter, member):
    """A connection with so many unread replies that the member queues its further requests."""
    c = Grpc(member)
    c.call("KV/Put", field(1, b"k") + field(2, bytes(1_400_000)))
    set_windows(c, 0)
    for _ in range(3):
        c.start("KV/Range", field(1, b"k"))
    meter.settle()
    return c


def release(c):
    set_windows(c, WINDOW_BYTES)
    while c.stream not in c.ended:
        c.take()


def post(c, path, body):
    c.stream += 2
    c.bodies[c.stream], c.windows[c.stream] = bytearray(), 65535
    c.send(h2(HEADERS, END_HEADERS, c.stream, b"".join(header(*h) for h in (
        (b":method", b"POST"), (b":scheme", b"http"), (b":authority", b"x"), (b":path", path))))
           + h2(DATA, END_STREAM, c.stream, body))


def case_requests(meter):
    """Each txn is refused only after it is decoded."""
    n = meter.size(60)
    with meter.cluster() as cluster:
        c = blocked(meter, cluster.members[0])
        for _ in range(n):
            c.start("KV/Txn", field(1, b"") * 8000 + field(1, field(1, 99)))
        with meter.step(f"{n} queued txns of 8000 compares"):
            release(c)
        c = blocked(meter, cluster.members[0])
        txn = json.dumps({"compare": [{}] * 2900 + [{"result": "?"}]}, separators=",:").encode()
        for _ in range(n):
            post(c, b"/v3/kv/txn", txn)
        with meter.step(f"{n} queued txns of 2900 compares in JSON"):
            set_windows(c, WINDOW_BYTES)
            meter.settle()
            drain([c])
            assert b"result" in c.bodies[c.stream]


def case_messages(meter):
    """The cancel of an unknown watch has no answer, so no full output slows it down."""
    n = meter.size(100_000)
    with meter.cluster() as cluster:
        c = Grpc(cluster.members[0])
        stream = c.start("Watch/Watch", field(1, field(1, b"k")), end=False)
        set_windows(c, 0)
        drain([c])
        cluster.members[0].call("/v3/kv/put", {"key": "aw==", "value": "A" * 1_000_000})
        meter.settle()
        c.more(stream, *[field(2, field(1, 7))] * n, field(1, field(1, b"x") + field(7, 2**40)))
        with meter.step(f"{n} messages behind an unread event"):
            set_windows(c, WINDOW_BYTES)
            while field(2, 2**40) not in c.bodies[stream][-100:]:
                c.take()


def case_replies(meter):
    n = meter.size(12_000)
    with meter.cluster() as cluster:
        connections = [Grpc(cluster.members[0]) for _ in range(4)]
        for c in connections:
            set_windows(c, 0)
            for _ in range(n):
                c.start("Watch/Watch", field(1, field(1, b"k")), end=False)
            drain([c])
        with meter.step(f"open windows for 4 times {n} small replies"):
            for c in connections:
                set_windows(c, WINDOW_BYTES)
            drain(connections)
            assert all(all(c.bodies.values()) for c in connections)


def case_connections(meter):
    with meter.cluster() as cluster:
        member = cluster.members[0]
        with meter.step(f"{meter.size(900)} new connections at once"):
            os.kill(member.pid, signal.SIGSTOP)
            connections = [Grpc(member) for _ in range(meter.size(900))]
            os.kill(member.pid, signal.SIGCONT)
            drain(connections)
        with meter.step(f"{len(connections)} connections with 8 small requests after a pause"):
            os.kill(member.pid, signal.SIGSTOP)
            for c in connections * 8:
                c.start("Maintenance/Status", b"")
            os.kill(member.pid, signal.SIGCONT)
            for c in connections:
                while len(c.ended) < 8:
                    c.take()
