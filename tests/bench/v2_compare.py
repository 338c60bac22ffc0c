#!/usr/bin/env python3
"""Operations of the v2 API for each second of processor time, beside Debian's etcd: one member, 64
connections, 1,000 keys, values of 256 bytes. Needs h2load (nghttp2-client), and a release build in
DECREE_BIN."""

import os
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "integration"))
from cluster import Cluster, EtcdMember, Member

REQUESTS = 64000


def cpu_s(pid):
    with open(f"/proc/{pid}/stat", encoding="ascii") as f:
        return sum(map(int, f.read().split()[13:15])) / os.sysconf("SC_CLK_TCK")


def measure(kind):
    with Cluster(1, ["--enable-v2"], member=kind) as cluster:
        member, form = cluster.start(), os.path.join(cluster.folder, "form")
        with open(form, "w", encoding="ascii") as f:
            f.write("value=" + "v" * 256)
        put = ["-d", form, "-H:method:PUT", "-Hcontent-type:application/x-www-form-urlencoded"]
        urls = [f"{member.url}/v2/keys/bench/{i}" for i in range(1000)]
        for words in put, put, []:
            before = cpu_s(member.pid)
            out = subprocess.check_output(
                ["h2load", "--h1", "-c64", f"-n{REQUESTS}", *words, *urls], text=True)
            assert f"{REQUESTS} 2xx" in out, out
            yield REQUESTS / (cpu_s(member.pid) - before)


if __name__ == "__main__":
    for name, etcd, ours in zip(("PUT, racing for new keys", "PUT", "GET"),
                                list(measure(EtcdMember)), list(measure(Member))):
        print(f"{name}: etcd {etcd:.0f}, Decree {ours:.0f}, {ours / etcd:.1f} times")
