#!/usr/bin/env python3
"""How long does a dead backend stay on the last of five hosts, while another change is held?

Each second a live key goes and another comes. A reload takes 100 ms. The time runs from the sent
deletion to the end of the last host's reload."""

import statistics
import time

from sides import say  # first: finds the other modules
from cluster import b64, until
from unequal_hosts_lab import LIVE, Balancers

HOSTS, ROUNDS = 5, 20


def measure(fleet):
    for host in fleet.begin(*[LIVE] * HOSTS):
        host.write("reload", host.read("reload").rstrip() + " && cp app new && sleep 0.1 && mv new running\n")
    fleet.refuse({"/app/mode": "bad"})
    for n in range(ROUNDS):
        fleet.put({f"/app/backends/c{n}": "passing"})
        until(60, "it has come", lambda: all("passing" in h.read("running") for h in fleet.hosts))
        time.sleep(0.4)
        began = time.monotonic()
        fleet.store.call("/v3/kv/deleterange", {"key": b64(f"/app/backends/c{n}")})
        until(60, "it has gone", lambda: not any("passing" in h.read("running") for h in fleet.hosts), 0.002)
        yield (time.monotonic() - began) * 1000
        time.sleep(0.3)


def main():
    fleet = Balancers()
    try:
        fleet.setUp()
        times = list(measure(fleet))
    finally:
        fleet.doCleanups()
    say(f"gone from all hosts: median {statistics.median(times):.0f} ms, longest {max(times):.0f} ms")


if __name__ == "__main__":
    main()
