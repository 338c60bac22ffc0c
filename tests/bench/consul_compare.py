#!/usr/bin/env python3
"""Processor time of a put and a get through Consul's API, beside Consul: one server each with its log
on disk, 64 connections, values of 256 bytes. Each put changes its key. Needs `consul` on the PATH,
h2load (nghttp2-client), and a release build in DECREE_BIN. The servers take turns, so that other load
on the machine hits both alike."""

import argparse
import pathlib
import subprocess
import sys

sys.path[:0] = [str(pathlib.Path(__file__).parent.parent / "integration" / d) for d in ("lib", "consul")]
from cluster import Cluster, rss_mb
from consul_lab import ENABLED, ConsulServer
from v2_compare import cpu_s

CONNECTIONS = 64


def measure(member, words, keys):
    """A process for each connection: those of one h2load would all put the same keys and values."""
    before = cpu_s(member.pid)
    clients = [subprocess.Popen(["h2load", "--h1", f"-n{keys}", *words, "-i-"], text=True,
                                stdin=subprocess.PIPE, stdout=subprocess.PIPE) for _ in range(CONNECTIONS)]
    for c, client in enumerate(clients):
        client.stdin.writelines(f"{member.url}/v1/kv/bench/{c}/{i}\n" for i in range(keys))
    for client in clients:
        client.stdin.close()
    for client in clients:
        with client:
            assert f"{keys} 2xx" in (out := client.stdout.read()), out
    return cpu_s(member.pid) - before


def main():
    p = argparse.ArgumentParser(description=__doc__)
    p.add_argument("--rounds", type=int, default=4)
    p.add_argument("--keys", type=int, default=300, help="of each connection [300]")
    args = p.parse_args()
    with Cluster(1, member=ConsulServer) as a, Cluster(1, ENABLED) as b:
        members, value = [a.start(60), b.start()], pathlib.Path(a.folder, "value")
        for name, words in ("put", ["-d", value, "-H:method:PUT"]), ("get", []):
            rounds = []
            for i in range(args.rounds):
                value.write_text(f"{i:256}", encoding="ascii")
                rounds.append([measure(m, words, args.keys) for m in members])
            theirs, ours = (1e6 * sum(times) / (args.rounds * CONNECTIONS * args.keys) for times in zip(*rounds))
            print(f"{name}: Consul {theirs:.1f} µs, Decree {ours:.1f} µs, {ours / theirs:.2f} of Consul's time")
        print(f"memory: Consul {rss_mb(members[0].pid):.0f} MB, Decree {rss_mb(members[1].pid):.0f} MB")


if __name__ == "__main__":
    main()
