"""A follower has fallen behind, and replaces its keyspace by a snapshot of the leader."""

import os
import signal

from meter import Grpc, drain, field

# pylint: disable=wrong-import-order
from cluster import until

OFTEN = "--snapshot-count=100"


def fall_behind(meter, cluster, follower, name):
    writer = Grpc(cluster.wait_leader())
    os.kill(follower.pid, signal.SIGSTOP)
    writer.calls("KV/Put", [field(1, b"other") + field(2, bytes(5000))] * 20_000)
    with meter.step(name):
        os.kill(follower.pid, signal.SIGCONT)
        until(60, "the follower has a snapshot", lambda: "snapshot installed" in follower.log())


def a_follower(cluster):
    leader = cluster.wait_leader()
    return next(m for m in cluster.members if m is not leader)


def case_watchers(meter):
    n = meter.size(100)
    with meter.cluster(3, OFTEN) as cluster:
        follower = a_follower(cluster)
        connections = [Grpc(follower) for _ in range(n)]
        for i, c in enumerate(connections):
            c.start("Watch/Watch", *(field(1, field(1, d + b"/") + field(2, d + b"0"))
                                     for d in (b"%d/%d" % (i, k) for k in range(1000))), end=False)
        drain(connections)
        fall_behind(meter, cluster, follower, f"a snapshot under {n},000 watchers")


def case_keys(meter):
    n = meter.size(1_000_000)
    with meter.cluster(3, OFTEN) as cluster:
        Grpc(cluster.wait_leader()).load([b"%07d" % (i * 7919 % n) for i in range(n)])
        fall_behind(meter, cluster, a_follower(cluster), f"a snapshot replaces {n} keys")


def case_users(meter):
    """As many as 10,000 hosts have."""
    n = meter.size(10_000)
    with meter.cluster(3, OFTEN) as cluster:
        leader, follower = cluster.wait_leader(), a_follower(cluster)
        c, roles = Grpc(leader), [b"host:%d" % i for i in range(n)]
        c.calls("Auth/RoleAdd", [field(1, role) for role in roles])
        c.calls("Auth/RoleGrantPermission", [field(1, role) + field(2, field(2, b"%d" % k * 70))
                                             for role in roles for k in range(5)])
        with meter.step(f"snapshots with {n} roles"):
            before = leader.log().count("snapshot written")
            while leader.log().count("snapshot written") < before + 2:
                c.call("KV/Put", field(1, b"k"))
        meter.members = [leader]
        fall_behind(meter, cluster, follower, f"a leader sends a snapshot with {n} roles")
