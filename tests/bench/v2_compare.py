#!/usr/bin/env python3
"""Operations of the v2 API for each second of processor time, beside Debian's etcd: one member, 64
connections, 1,000 keys, values of 256 bytes. Needs h2load (nghttp2-client), and a release build in
DECREE_BIN. The servers take turns, so that other load on the machine hits both alike."""

import os
import pathlib
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "integration", "lib"))
from cluster import Cluster, EtcdMember, Member

ROUNDS, CONNECTIONS, KEYS = 8, 64, 125  # KEYS: in each round


def cpu_s(pid):
    return sum(int(thread.read_text().split()[0])
               for thread in pathlib.Path(f"/proc/{pid}/task").glob("*/schedstat")) / 1e9


def measure(member, words, first_key):
    """Each connection asks for each key of the round. Returns the member's processor time."""
    urls = [f"{member.url}/v2/keys/bench/{first_key + i}" for i in range(KEYS)]
    before = cpu_s(member.pid)
    out = subprocess.check_output(
        ["h2load", "--h1", f"-c{CONNECTIONS}", f"-n{CONNECTIONS * KEYS}", *words, *urls], text=True)
    assert f"{CONNECTIONS * KEYS} 2xx" in out, out
    return cpu_s(member.pid) - before


def main():
    with Cluster(1, ["--enable-v2"], member=EtcdMember) as a, Cluster(1, ["--enable-v2"]) as b:
        members, form = [a.start(), b.start()], pathlib.Path(a.folder, "form")
        form.write_text("value=" + "v" * 256)
        put = ["-d", form, "-H:method:PUT", "-Hcontent-type:application/x-www-form-urlencoded"]
        for name, words in ("PUT, racing for new keys", put), ("PUT", put), ("GET", []):
            rounds = [[measure(m, words, i * KEYS) for m in members] for i in range(ROUNDS)]
            etcd, ours = (ROUNDS * CONNECTIONS * KEYS / sum(times) for times in zip(*rounds))
            print(f"{name}: etcd {etcd:.0f}, Decree {ours:.0f}, {ours / etcd:.1f} times")


if __name__ == "__main__":
    main()
