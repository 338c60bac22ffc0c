"""Many watches on a stream, and many streams on a connection, apart from their events."""

import time

from meter import Grpc, drain, field, frame
from watchers import count

# pylint: disable=wrong-import-order
from api_hostile_lab import DATA, END_HEADERS, END_STREAM, HEADERS, RST, grpc_headers, h2
from cluster import until

PROGRESS, NOTIFY = field(3, b""), field(4, 1)
NO_ID = field(2, 2**64 - 1)


def create(c, n, more=lambda i: b""):
    """Adds n watches to the first stream, and reads the answers."""
    for at in range(0, n, 5000):
        c.more(1, *(field(1, field(1, b"d/%d" % i) + more(i)) for i in range(at, min(n, at + 5000))))
    drain([c])
    c.bodies[1].clear()


def watch_stream(member):
    c = Grpc(member)
    c.start("Watch/Watch", end=False)
    return c


def wait_watchers(member, n):
    until(20, f"{n} watchers", lambda: member.metrics()["etcd_debugging_mvcc_watcher_total"] == n, 0.2)


def open_calls(c, path, messages, flags=0):
    """A stream for each message."""
    for at in range(0, len(messages), 1000):
        out = []
        for message in messages[at:at + 1000]:
            c.stream += 2
            c.bodies[c.stream] = bytearray()
            out += [h2(HEADERS, END_HEADERS, c.stream, grpc_headers(path)),
                    h2(DATA, flags, c.stream, frame(message))]
        c.send(b"".join(out))
        while not flags and not c.bodies[c.stream]:
            c.take()


def case_one_stream(meter):
    n = meter.size(100_000)
    with meter.cluster() as cluster:
        member = cluster.members[0]
        c = watch_stream(member)
        with meter.step(f"{n} new watches on a stream"):
            create(c, n, lambda i: field(7, i))
        with meter.step(f"a free id after {n} taken ids"):
            create(c, 1)
        wait_watchers(member, n + 1)
        with meter.step(f"500 requests for the progress of {n} watches"):
            c.more(1, *[PROGRESS] * 500)
            meter.settle()
            assert count([c], NO_ID) > 0
        c.more(1, *(field(2, field(1, i)) for i in range(10, n)))
        count([c], NO_ID)
        with meter.step("500 requests for progress when few of them are left"):
            c.more(1, *[PROGRESS] * 500)
            assert count([c], NO_ID) == 500
        create(c, n)
        with meter.step(f"the reset of a stream with {n} watches"):
            c.send(h2(RST, 0, 1, bytes(4)))
            wait_watchers(member, 0)


def case_future_watches(meter):
    """The step ends only if the loop becomes idle."""
    with meter.cluster() as cluster:
        member = cluster.members[0]
        c = watch_stream(member)
        start = int(member.contents()["header"]["revision"]) + 1
        create(c, 100, lambda i: field(3, start))
        with meter.step("a request for the progress of watches that begin with the next revision"):
            c.more(1, PROGRESS)
            assert count([c], NO_ID) == 0


def case_ticks(meter):
    n = meter.size(100_000)
    with meter.cluster(1, "--watch-progress-notify-interval=3s") as cluster:
        c = watch_stream(cluster.members[0])
        create(c, n, lambda i: NOTIFY)
        with meter.step(f"progress ticks of {n} watches"):
            end = time.monotonic() + 3.5
            while time.monotonic() < end:
                drain([c])
            assert len(c.bodies[1]) > 10 * n
            c.more(1, *(field(2, field(1, i)) for i in range(n)))
            drain([c])


def case_many_streams(meter):
    n = meter.size(100_000)
    with meter.cluster() as cluster:
        member = cluster.members[0]
        c = Grpc(member)
        with meter.step(f"{n} new streams on a connection"):
            open_calls(c, b"/etcdserverpb.Watch/Watch",
                       [field(1, field(1, b"d/%d" % i)) for i in range(n)])
        wait_watchers(member, n)
        with meter.step(f"a new role beside {n} streams"):
            member.call("/v3/auth/role/add", {"name": "r"})
        with meter.step(f"a broken frame on a connection with {n} streams"):
            c.send(h2(DATA, 0, 0, b"on no stream"))
            wait_watchers(member, 0)


def case_rights(meter):
    n = meter.size(100_000)
    with meter.cluster() as cluster:
        member = cluster.members[0]
        c = watch_stream(member)
        create(c, n)
        with meter.step(f"a new role beside {n} watches"):
            member.call("/v3/auth/role/add", {"name": "root"})
        member.call("/v3/auth/user/add", {"name": "root", "password": "p"})
        member.call("/v3/auth/user/grant", {"user": "root", "role": "root"})
        with meter.step(f"the end of the rights of {n} watches"):
            member.call("/v3/auth/enable", {})
            meter.settle()
            assert count([c], b"rpc error") == n


def case_lock(meter):
    n = meter.size(10_000)
    with meter.cluster() as cluster, cluster.members[0].client() as client:
        def wait_keys(k):
            until(30, f"{k} waiters", lambda: k == int(
                client.range("l/", "l0", count_only=True).get("count", 0)), 0.1)

        c = Grpc(cluster.members[0])
        c.calls("Lease/LeaseGrant", [field(1, 600) + field(2, i + 1) for i in range(n)])
        with meter.step(f"{n} new waiters for a lock"):
            for at in range(0, n, 500):
                open_calls(c, b"/v3lockpb.Lock/Lock", [field(1, b"l") + field(2, i + 1)
                                                       for i in range(at, min(n, at + 500))], END_STREAM)
                wait_keys(min(n, at + 500))
        with meter.step(f"the end of a connection with {n} waiters"):
            c.close()
            wait_keys(1)
