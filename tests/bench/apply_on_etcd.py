#!/usr/bin/env python3
"""The time of the same apply on etcd and on Decree's store, in a single run.

Each store has three members with TLS, and real agents with certificates. Each round changes both sites, in alternating
order. The service has a check and a reload that take no time, so the figures show the store. Prints the medians, the
median ratio of Decree's store to etcd, and in brackets the lowest and the highest ratio.

Needs: ninja -C build/release programs, and etcd on the PATH (tests/bench/unpack-etcd)"""

import argparse
import contextlib
import statistics
import tempfile
import time

import sides  # finds the modules below
from etcd_lab import EtcdLab
from paired import summary
from secure_lab import flags
from site_lab import SiteLab


class Side:
    def __init__(self, lab, n_hosts, login):
        self.lab, self.login, self.values = lab, login, ["one"]
        lab.join(*(f"h{i}" for i in range(n_hosts)))
        self.no_change()

    def time_of(self, *words):
        began = time.monotonic()
        self.lab.run(*words, user=self.login)
        took_s = time.monotonic() - began
        assert set(self.lab.files()) == {f"v1 {self.values[-1]}"}, self.lab.files()
        return {"s": took_s}

    def no_change(self):
        return self.time_of("apply", str(self.lab.site), "--yes", "--strict")

    def new_value(self):
        self.values.append(f"v{time.time_ns()}")
        self.lab.write({"values.yaml": f"web:\n  a: {self.values[-1]}\n"})
        return self.no_change()

    def rollback(self):
        self.new_value()
        self.values.pop()
        return self.time_of("rollback", "--yes")


def compare(both, step, rounds):
    pairs = []
    for i in range(rounds):
        order = 1 if i % 2 == 0 else -1
        pairs.append([step(side) for side in both[::order]][::order])
    etcd_s, decree_s = (statistics.median(run["s"] for run in side) for side in zip(*pairs))
    return f"etcd {etcd_s:.3f} s, Decree {decree_s:.3f} s, ratio {summary(pairs, 's')}"


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--hosts", type=int, default=5, help="[5]")
    parser.add_argument("--rounds", type=int, default=9, help="[9]")
    given = parser.parse_args()
    if min(given.hosts, given.rounds) < 1:
        parser.error("it needs a host and a round")
    if len(sides.installed()) < 2:
        parser.exit(1)
    tempfile.tempdir = "/var/tmp"  # /tmp may be in memory
    with contextlib.ExitStack() as stack:
        etcd, own = stack.enter_context(EtcdLab(3, has_tls=True)), stack.enter_context(SiteLab(3))
        both = [Side(etcd, given.hosts, etcd.store.login), Side(own, given.hosts, flags(own.store.file("")))]
        for title, step in ("a changed value", Side.new_value), ("no change", Side.no_change), ("a rollback", Side.rollback):
            print(f"{given.hosts} hosts, {title}: {compare(both, step, given.rounds)}", flush=True)


if __name__ == "__main__":
    main()
