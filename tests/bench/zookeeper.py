#!/usr/bin/env python3
"""Debian's ZooKeeper with Java's defaults, beside one member with decree-zk: processor time for each
request, and resident memory. 8 sessions each keep 8 requests under way, on 1,000 znodes of 100 bytes.
The sides take turns. The first half of the rounds warms Java up; the table has the medians of the rest."""

import argparse
import contextlib
import ctypes
import glob
import os
import statistics
import sys
import time

TOP = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path[1:1] = glob.glob(os.path.join(TOP, "tests", "integration", "*"))
os.environ.setdefault("DECREE_BIN", os.path.join(TOP, "build", "release", "bin"))

import zk_raw as z  # noqa: E402
from cluster import Cluster, rss_mb  # noqa: E402
from zk_servers import Gateway, ZooKeeper  # noqa: E402

SESSIONS, DEPTH, NODES, DATA = 8, 8, 1000, bytes(100)
LOADS = {"getData, µs": lambda path: (z.GET, path, False), "setData, µs": lambda path: (z.SET, path, DATA, -1)}


def processor_s(server):
    clock = ctypes.c_int()
    assert ctypes.CDLL(None).clock_getcpuclockid(server.pid, ctypes.byref(clock)) == 0
    return time.clock_gettime(clock.value)


def measure(servers, op_of, requests):
    """Microseconds of each server for a request."""
    with contextlib.ExitStack() as stack:
        sessions = [stack.enter_context(z.Raw(servers[0])) for _ in range(SESSIONS)]
        packets = [z.pack(z.pack((1, *op_of(f"/n{i}")))) for i in range(NODES)]
        before, done = [processor_s(s) for s in servers], 0
        while done < requests:
            for session in sessions:
                session.socket.sendall(b"".join(packets[done % NODES:][:DEPTH]))
                done += DEPTH
            for session in sessions * DEPTH:
                assert session.packet().read(16)[12:] == bytes(4), "a request has failed"
        return [(processor_s(s) - b) / done * 1e6 for s, b in zip(servers, before)]


def row(name, theirs, gateway, store):
    print(f"| {name} | {theirs:.1f} | {gateway:.1f} | {store:.1f} | {(gateway + store) / theirs:.2f} |", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--requests", type=int, default=30000, help="in each round")
    parser.add_argument("--rounds", type=int, default=6)
    given = parser.parse_args()
    with Cluster(parent="/var/tmp") as cluster:
        member = cluster.start()
        with ZooKeeper(cluster, ["java"]) as original, Gateway(cluster, "zk") as gateway:
            print("| | ZooKeeper | decree-zk | member | both, to ZooKeeper |\n|---|---|---|---|---|")
            row("idle, MB", *(rss_mb(s.pid) for s in (original, gateway, member)))
            for server in (original, gateway):
                with z.Raw(server) as session:
                    session.call(*z.multi(*(z.create(f"/n{i}", DATA) for i in range(NODES))))
            for name, op_of in LOADS.items():
                rounds = [measure([original], op_of, given.requests) + measure([gateway, member], op_of, given.requests)
                          for _ in range(given.rounds)]
                row(name, *map(statistics.median, zip(*rounds[given.rounds // 2:])))
            row("after the load, MB", *(rss_mb(s.pid) for s in (original, gateway, member)))


if __name__ == "__main__":
    main()
