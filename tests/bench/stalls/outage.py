"""What piles up in a member, mostly without a leader, and ends or goes on at the same moment."""

import contextlib
import os
import signal

from meter import DATA, END_HEADERS, END_STREAM, HEADERS, Grpc, drain, field, frame, h2

# pylint: disable=wrong-import-order
from api_hostile_lab import grpc_headers, header
from cluster import until

PER_CONNECTION = 1000
WAITERS = {"puts": (b"KV/Put", field(1, b"k")), "gets": (b"KV/Range", field(1, b"k")),
           "lists of members": (b"Cluster/MemberList", field(1, 1)),
           "requests for a time to live": (b"Lease/LeaseTimeToLive", field(1, 7))}


def start_calls(connections, method, message, flags=END_STREAM, metadata=b""):
    headers = grpc_headers(b"/etcdserverpb." + method) + metadata
    for c in connections:
        streams = range(c.stream + 2, c.stream + 2 + 2 * PER_CONNECTION, 2)
        c.stream = streams[-1]
        c.bodies.update((s, bytearray()) for s in streams)
        c.send(b"".join(h2(HEADERS, END_HEADERS, s, headers) + h2(DATA, flags, s, frame(message))
                        for s in streams))


def wait_for_ends(connections):
    for c in connections:
        while len(c.ended) < PER_CONNECTION:
            c.take()


@contextlib.contextmanager
def cut_off(cluster):
    """Pauses all members but the first."""
    member, *others = cluster.members
    for m in others:
        os.kill(m.pid, signal.SIGSTOP)
    try:
        until(20, "the member has no leader", lambda: member.metrics()["etcd_server_has_leader"] == 0)
        yield
    finally:
        for m in others:
            os.kill(m.pid, signal.SIGCONT)


def connect(meter, cluster, calls):
    return [Grpc(cluster.members[0]) for _ in range(meter.size(calls) // PER_CONNECTION)]


def case_streams(meter):
    with meter.cluster(3) as cluster:
        connections = connect(meter, cluster, 100_000)
        start_calls(connections, b"Watch/Watch", field(1, field(1, b"k")), 0,
                    header(b"hasleader", b"true"))
        drain(connections)
        with meter.step(f"the end of {len(connections)},000 streams that need a leader"):
            with cut_off(cluster):
                wait_for_ends(connections)


def case_stop(meter):
    with meter.cluster() as cluster:
        connections = connect(meter, cluster, 100_000)
        start_calls(connections, b"Watch/Watch", field(1, field(1, b"k")), 0)
        drain(connections)
        late = Grpc(cluster.members[0])  # its call keeps the member from ending
        late.start("KV/Put", end=False)
        with meter.step(f"a stop with {len(connections)},000 streams"):
            cluster.members[0].process.terminate()
            wait_for_ends(connections)


def case_timeouts(meter):
    with meter.cluster(3) as cluster, cut_off(cluster):
        connections = connect(meter, cluster, 50_000)
        start_calls(connections, *WAITERS["puts"])
        with meter.step(f"the timeouts of {len(connections)},000 puts"):
            wait_for_ends(connections)


def case_new_leader(meter):
    for name, call in WAITERS.items():
        with meter.cluster(3) as cluster, contextlib.ExitStack() as outage:
            outage.enter_context(cut_off(cluster))
            connections = connect(meter, cluster, 50_000)
            start_calls(connections, *call)
            with meter.step(f"a leader for {len(connections)},000 waiting {name}"):
                outage.close()
                wait_for_ends(connections)
            assert sum(len(body) > 0 for c in connections for body in c.bodies.values()) > 1000
