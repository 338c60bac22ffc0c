#!/usr/bin/env python3
"""Throughput and processor time of this build, as a ratio against another build.

    tests/bench/paired.py ../before/build/release/bin

Each round starts a fresh cluster of each build, in changing order, so other load on the machine hits
both alike. Prints the median ratio, and in brackets the lowest and the highest. With this build as
the other build, the brackets show the noise of the machine.
"""

import argparse
import os
import statistics

from sides import Bench

from cluster import Cluster, Member, killed_at_end  # pylint: disable=wrong-import-order

LOADS = "put:1,put:100,put:1000,range:1,range:100,range:1000"


def member_of(directory):
    class OtherMember(Member):
        def command(self):
            return [os.path.join(directory, "decreed"), *super().command()[1:]]
    return OtherMember


def measure(member, mode, streams, given):
    """Returns operations in a second, and microseconds of processor time for each."""
    with Cluster(given.members, parent=given.dir, member=member) as cluster, killed_at_end(cluster):
        leader = cluster.start()
        if mode == "range":
            Bench("fill", "--endpoints", leader.url).result()
        result = Bench(mode, "--endpoints", leader.url, "--streams", streams,
                       "--conns", min(int(streams), 10), "--seconds", given.seconds,
                       "--server-pid", ",".join(str(m.pid) for m in cluster.members)).result()
    assert result["errors"] == 0, result
    return result["ops_per_s"], result["server"]["cpu_us_per_op"]


def summary(pairs, which):
    ratios = [ours[which] / other[which] for other, ours in pairs]
    return f"{statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})"


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n", maxsplit=1)[0])
    parser.add_argument("other", help="directory with the other decreed")
    parser.add_argument("--loads", default=LOADS, help=f"MODE:STREAMS of decree-bench [{LOADS}]")
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--seconds", type=float, default=2)
    parser.add_argument("--members", type=int, default=1)
    parser.add_argument("--dir", help="where the members keep their data")
    given = parser.parse_args()
    for load in given.loads.split(","):
        pairs = []
        for i in range(given.rounds):
            step = 1 if i % 2 == 0 else -1
            pairs.append([measure(member, *load.split(":"), given)
                          for member in [member_of(given.other), Member][::step]][::step])
        rate, cpu_us = (statistics.median(ours[i] for _, ours in pairs) for i in (0, 1))
        print(f"{load:10} {rate:7.0f}/s, ratio {summary(pairs, 0)}; "
              f"{cpu_us:5.1f} us CPU, ratio {summary(pairs, 1)}", flush=True)


if __name__ == "__main__":
    main()
