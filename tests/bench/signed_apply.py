#!/usr/bin/env python3
"""The time of a signed apply, as a ratio against the same apply of an unsigned site.

Two clusters run side by side, and each round changes both, in alternating order. Each host has five
services and a value of its own. Prints the median ratio, and in brackets the lowest and the highest.

Five hosts are real agents, and `decree-bench hosts` simulates all others. Simulated hosts send the
requests of an unsigned site. They verify no signature, write no pin and render no
file. So a large fleet shows the costs of the command and of its larger writes, but only five hosts
pay for their checks.

Needs: ninja -C build/release programs decree-bench"""

import argparse
import contextlib
import pathlib
import resource
import statistics
import tempfile
import time

import sides  # finds the modules below
from cluster import environment
from large_fleet import AFTERMATH_S
from paired import summary
from signed_lab import make_key
from simulated_fleet import CANARIES, LIMIT_S, SERVICES, Swarm, site_on

TEMPLATE = '{{getv "/s0/v"}} {{getv "/s0/own"}}\n'
CHANGES = {
    "a shared value": lambda text: {"values.yaml": "".join(f"{s}/v: {text if s == 's0' else 'x'}\n" for s in SERVICES)},
    "one host's value": lambda text: {"hosts/canary0.yaml": f"s0/own: {text}\n"},
}


class Fleet:
    def __init__(self, stack, n_hosts, n_members, is_signed):
        self.lab = lab = stack.enter_context(site_on(n_members))
        self.is_signed = is_signed
        self.environment = environment(DECREE_ENDPOINTS=f"unix://{lab.store.data_dir}/agent.sock")
        if n_hosts > CANARIES:
            stack.enter_context(Swarm(lab, n_hosts - CANARIES).running([m.client_port for m in lab.members]))
        if is_signed:
            key = pathlib.Path(lab.folder, "ann")
            lab.write({"signers": make_key(key)})
            self.environment["DECREE_SIGNING_KEY"] = key.read_text("ascii")
        names = [agent.name for agent in lab.agents] + [f"h{i}" for i in range(n_hosts - CANARIES)]
        lab.root("site", "cluster", "production")
        self.apply({"site.conf": "clusters = production\nlarge_files = yes\n", "web/templates/s0": TEMPLATE,
                    **{f"hosts/{name}.yaml": f"s0/own: {name}\n" for name in names}})

    def apply(self, files):
        """Returns the seconds that it took."""
        self.lab.write(files)
        began = time.monotonic()
        told = self.lab.apply("--strict", env=self.environment, timeout=LIMIT_S)
        took_s = time.monotonic() - began
        assert "is live on" in told and ("signed by ann" in told) == self.is_signed, told[-2000:]
        time.sleep(AFTERMATH_S)
        return took_s


def compare(fleets, change, rounds):
    pairs = []
    for i in range(rounds):
        step, text = 1 if i % 2 == 0 else -1, f"v{time.time_ns()}"
        pairs.append([{"s": fleet.apply(change(text))} for fleet in fleets[::step]][::step])
        assert all(text in fleet.lab.files("s0")[0] for fleet in fleets)
    unsigned_s, signed_s = (statistics.median(run["s"] for run in side) for side in zip(*pairs))
    return f"unsigned {unsigned_s:.3f} s, signed {signed_s:.3f} s, ratio {summary(pairs, 's')}"


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--hosts", type=int, nargs="+", default=[CANARIES, 1000], help="sizes [5 1000]")
    parser.add_argument("--rounds", type=int, default=9, help="[9]")
    parser.add_argument("--members", type=int, default=3, help="of each cluster [3]")
    given = parser.parse_args()
    if min(given.rounds, given.members) < 1 or min(given.hosts) < CANARIES:
        parser.error(f"it needs a round, a member, and at least {CANARIES} hosts")
    tempfile.tempdir = "/var/tmp"  # /tmp may be in memory
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    for n in given.hosts:
        sides.say(f"measuring {n} hosts")
        with contextlib.ExitStack() as stack:
            fleets = [Fleet(stack, n, given.members, is_signed) for is_signed in (False, True)]
            for title, change in CHANGES.items():
                print(f"{n} hosts, {title}: {compare(fleets, change, given.rounds)}", flush=True)


if __name__ == "__main__":
    main()
