#!/usr/bin/env python3
"""What the same number of puts costs etcd and Decree: processor time, bytes written, and memory.

Both keep each put as history, so in a run of fixed length the faster store would have more to keep.
"""

import argparse
import time

from sides import Bench, installed, running

from cluster import rss_mb  # pylint: disable=wrong-import-order

REST_S = 4


def measure(side, members, given):
    with running(side, members, given.dir) as cluster:
        pids = [m.pid for m in cluster.members]
        result = Bench("fill", "--endpoints", cluster.endpoints(), "--keys", given.puts, "--batch", 1,
                       "--streams", 1000, "--conns", 100, "--server-pid", ",".join(map(str, pids))).result()
        assert result["errors"] == 0, result
        time.sleep(REST_S)
        return result["server"]["cpu_us_per_op"], result["server"]["written_bytes_per_op"], sum(map(rss_mb, pids))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--puts", type=int, default=200_000)
    parser.add_argument("--members", type=int, nargs="+", default=[1, 3])
    parser.add_argument("--sides", default="etcd,decree")
    parser.add_argument("--dir", default="/var/tmp", help="where the members keep their data")
    given = parser.parse_args()
    print("members          CPU us    bytes   RSS MB")
    for members in given.members:
        rows = {side: measure(side, members, given) for side in installed(given.sides)}
        if len(rows) == 2:
            rows["ratio"] = [ours / theirs for ours, theirs in zip(rows["decree"], rows["etcd"])]
        for name, figures in rows.items():
            print(f"{members:7} {name:6}", *(f"{figure:8.2f}" for figure in figures), flush=True)


if __name__ == "__main__":
    main()
