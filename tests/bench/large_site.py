#!/usr/bin/env python3
"""What a small change costs beside a large site, for one member and two real agents. Bytes are those of
the member's metrics, so they hardly depend on the machine.

Needs: packaging/install-dependencies test"""

import argparse
import random
import re

import sides  # finds the modules below
from site_lab import SiteLab

TREE_BYTES, VALUES, VERSIONS = 8_000_000, 10_000, 20
STEP = 3000  # release 0.2.0 changes no more values at once
SENT, LOGGED = "etcd_network_client_grpc_sent_bytes_total", "etcd_disk_wal_write_bytes_total"


def metrics(lab):
    return {name: float(value) for name, value in re.findall(r"^([^#\s]\S*) (\S+)$", lab.metrics(), re.M)}


def cost_of(lab, change):
    lab.write(change)
    before = metrics(lab)
    lab.apply("--strict")
    after = metrics(lab)
    return after[LOGGED] - before[LOGGED], after[SENT] - before[SENT]


def measure(lab, change):
    """Returns the bytes of the log with a single host, and the bytes that a second host adds to those sent."""
    lab.join("a")
    lab.apply()
    logged, sent_to_one = cost_of(lab, change("alone"))
    lab.join("b")
    lab.apply()
    return logged, cost_of(lab, change("together"))[1] - sent_to_one


def stored_bytes(lab):
    return len(lab.root("get", "--prefix", "_decree/site/", "-o", "json")) * 3 / 4


def measure_tree(file_bytes, has_option):
    def change(word):
        return {"web/templates/app": f"{word}\n"}

    with SiteLab() as lab:
        lab.write({"site.conf": "large_files = yes\n" * has_option,
                   "web/conf.d/www.conf": f"[tree t]\nsrc = www\ndest = {lab.folder}/{{{{.host}}}}/www\n",
                   **{f"web/files/www/{i}": random.Random(i).randbytes(file_bytes) for i in range(TREE_BYTES // file_bytes)}})
        logged, sent = measure(lab, change)
        sides.say(f"{VERSIONS} further versions")
        for i in range(VERSIONS):
            lab.write(change(i))
            lab.apply()
        print(f"| one word beside 8 MB in files of {file_bytes // 1000} KB | {logged / 1e3:,.0f} KB | {sent / 1e3:,.0f} KB "
              f"| {stored_bytes(lab) / 1e6:.1f} MB |", flush=True)


def measure_values():
    lines = [f"web/k{i}: value number {i}\n" for i in range(VALUES - 1)]
    others = "".join(lines)

    with SiteLab() as lab:
        for n in range(STEP, VALUES + STEP, STEP):
            lab.write({"values.yaml": "", "web/values.yaml": "web/a: one\n" + "".join(lines[:n])})
            lab.apply()
        _, sent = measure(lab, lambda word: {"web/values.yaml": f"web/a: {word}\n{others}"})
        print(f"| one value among {VALUES:,} | | {sent / 1e3:,.0f} KB | |", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--without-option", action="store_true", help="leave large_files off, as for release 0.2.0")
    given = parser.parse_args()
    print(f"| | log | to a host | {VERSIONS} such versions |\n|---|---|---|---|")
    measure_values()
    for file_bytes in 80_000, 2000:
        measure_tree(file_bytes, not given.without_option)


if __name__ == "__main__":
    main()
