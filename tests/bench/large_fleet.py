#!/usr/bin/env python3
"""What the commands cost in a large fleet. Each host has five services from a site.

    hosts   `decree hosts`, `decree status` and the page, for copies of a real agent's record on a single member
    apply   a new template, with plan and canary, on three members with TLS. Real agents are the canaries.
            `decree-bench hosts` simulates the other hosts. Then the same with a round trip of 80 ms.
            It also shows what the hosts cost before, and counts the round trips of the command
    afar    the same change on three real agents. Its round trips are the further time at 80 ms, divided by 80 ms

Needs: packaging/install-dependencies test long bench"""

import argparse
import collections
import contextlib
import ctypes
import os
import pathlib
import resource
import statistics
import subprocess
import tempfile
import time

import sides  # finds the modules below
from browser import ENTER, TAB, Browser
from cluster import environment, program, until
from long_link import LongLink
from secure_lab import flags
from simulated_fleet import CANARIES, LIMIT_S, Swarm, add_copies, site_on

FAR_MS = 80
AFTERMATH_S = 1  # the hosts move to their new cohorts
ANSWER_LEASE_S = 20
IDLE_S = 10
HANDSHAKE_TRIPS = 2  # TCP and TLS
IDLE_METHODS = "Range", "MemberList"  # with a renewal in 22 s, a host sends these without an apply too


def processor_s(pid):
    clock = ctypes.c_int()
    assert ctypes.CDLL(None).clock_getcpuclockid(pid, ctypes.byref(clock)) == 0
    return time.clock_gettime(clock.value)


def members_s(lab):
    return sum(processor_s(m.pid) for m in lab.members)


def members_kb(lab):
    texts = [pathlib.Path(f"/proc/{m.pid}/status").read_text("ascii") for m in lab.members]
    return sum(int(text.partition("RssAnon:")[2].split()[0]) for text in texts) * 1.024


def run(lab, expected, *words):
    """time(1) stands between, since the peak of a process begins with the memory of its parent."""
    began = time.monotonic()
    done = subprocess.run(["time", "-f", "%U %S %M", program("decree"), *words], capture_output=True, text=True, check=False,
                          env=environment(DECREE_ENDPOINTS=f"unix://{lab.store.data_dir}/agent.sock"))
    took = time.monotonic() - began
    assert done.returncode == 0 and expected in done.stdout and "untested" not in done.stdout, done.stdout[-2000:] + done.stderr[-2000:]
    user, system, kb = map(float, done.stderr.split()[-3:])
    if "--debug" in words:
        return {"requests": done.stderr.count("> POST ")}
    return {"s": took, "s of CPU": user + system, "MB": kb * 1.024e-3}


def row(title, runs):
    print(f"{title}: " + "; ".join(f"{statistics.median(r[unit] for r in runs):.3g} {unit}" for unit in runs[0]), flush=True)


def counts_of(lab):
    """Entries and log are those of a single member. Each open lease will cost a further entry."""
    counts, pages = collections.Counter(), [m.metrics() for m in lab.members]
    for page in pages:
        counts["requests"] += sum(n for name, n in page.items() if name.startswith("grpc_server_started_total") and
                                  not any(f'"{method}"' in name for method in IDLE_METHODS))
        counts["KB sent"] += page["etcd_network_client_grpc_sent_bytes_total"] / 1000
    counts["entries"] = pages[0]["etcd_server_proposals_committed_total"] + pages[0]["decree_leases"]
    counts["KB of log"] = pages[0]["etcd_disk_wal_write_bytes_total"] / 1000
    return counts


def page_s(lab, n):
    """From the login until the overview counts all hosts."""
    with Browser(lab.root("ca", "show")) as browser:
        browser.open(lab.store.url)
        browser.sees("Log in", "#login")
        began = time.monotonic()
        browser.type("ann" + TAB + "secret" + ENTER, "#login-user")
        browser.sees(f"ok {n:,}")
        return time.monotonic() - began


def list_once(lab, n, line):
    before = counts_of(lab)
    own = run(lab, f'"h{n - 1}"' if "json" in line else f"{n} hosts, {n} ok", *line.split())
    return {**own, "KB for each host": (counts_of(lab) - before)["KB sent"] / n}


def measure_hosts(given):
    with site_on(1) as lab:
        lab.root("user", "add", "ann:secret")
        lab.root("user", "grant-role", "ann", "root")
        before = CANARIES
        for n in given.hosts or [10_000, 50_000]:
            add_copies(lab, [f"h{i}" for i in range(before, n)])
            before = n
            for line in "hosts", "hosts -o json", "status":
                row(f"{n} hosts, decree {line}", [list_once(lab, n, line) for _ in range(given.rounds)])
            row(f"{n} hosts, the page", [{"s": page_s(lab, n)}])


def apply_new_template(lab, n, link, *words):
    lab.write({"web/templates/s0": f"{time.time()}\n"})
    return run(lab, f"live on {n} of {n} hosts", "apply", lab.site, "--yes", "--strict", *words,
               "--endpoints", link.url, *flags(lab.store.file("")))


def apply_once(lab, swarm, process, link):
    def usage():
        return {"s of the members' CPU": members_s(lab),
                "s of the simulation's CPU": processor_s(process.pid), "requests beyond 5 s": swarm.count("late"),
                "rejected requests": swarm.count("rejected")}

    n = swarm.n + CANARIES
    counted, used = counts_of(lab), usage()
    figures = apply_new_template(lab, n, link)
    time.sleep(AFTERMATH_S)
    figures.update((unit, now - used[unit]) for unit, now in usage().items())
    figures.update((f"{unit} for each host", total / n) for unit, total in (counts_of(lab) - counted).items())
    return figures


def count_round_trips(lab, n):
    """The command's own, including the renewals of its lease."""
    with contextlib.closing(LongLink(lab.store.client_port, 0)) as link:
        requests = apply_new_template(lab, n, link, "--debug")["requests"]
        connections = len(link.sockets) // 2
    return {"requests": requests, "connections": connections, "round trips": requests + HANDSHAKE_TRIPS * connections}


@contextlib.contextmanager
def phase(lab, n, title):
    began, cpu_s, kb = time.monotonic(), members_s(lab), members_kb(lab)
    yield
    row(f"{n} hosts {title}", [{"s": time.monotonic() - began,
                               "ms of the members' CPU for each host": (members_s(lab) - cpu_s) * 1000 / n,
                               "KB of their memory for each host": (members_kb(lab) - kb) / n}])


def measure_fleet(stack, n, rounds):
    lab = stack.enter_context(site_on(3))
    link = stack.enter_context(contextlib.closing(LongLink(lab.store.client_port, FAR_MS / 1000)))
    with phase(lab, n, "join"):
        swarm = Swarm(lab, n - CANARIES)
    with phase(lab, n, "connect"):
        process = stack.enter_context(swarm.running([m.client_port for m in lab.members]))
        time.sleep(AFTERMATH_S)
    with phase(lab, n, "are idle"):
        time.sleep(IDLE_S)
    row(f"{n} hosts, the command", [count_round_trips(lab, n)])
    for ms, way in (0, lab.store), (FAR_MS, link):
        swarm.set_round_trip(ms)
        runs = []
        for _ in range(rounds):
            time.sleep(ANSWER_LEASE_S)
            runs.append(apply_once(lab, swarm, process, way))
        row(f"{n} hosts, an apply at {ms} ms", runs)


def measure_apply(given):
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    for n in given.hosts or [1000, 10_000]:
        sides.say(f"measuring {n} hosts")
        with contextlib.ExitStack() as stack:
            measure_fleet(stack, n, given.rounds)


def measure_afar(given):
    n, took = 3, {}
    with site_on(1, n) as lab, contextlib.closing(LongLink(lab.store.client_port, 0)) as link:
        for agent in lab.agents:
            agent.stop()
            agent.start("--services-from-store", "--endpoints", link.url)
        until(LIMIT_S, "the agents are back", lambda: lab.store.attempt("hosts").returncode == 0, 0.1)
        for ms in 0, FAR_MS:
            link.round_trip_s = ms / 1000
            took[ms] = statistics.median(apply_new_template(lab, n, link)["s"] for _ in range(given.rounds))
    row(f"{n} hosts, an apply", [{**{f"s at {ms} ms": s for ms, s in took.items()},
                                  "round trips": (took[FAR_MS] - took[0]) * 1000 / FAR_MS}])


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("part", choices=["hosts", "apply", "afar"])
    parser.add_argument("--hosts", type=int, nargs="+", help="sizes, the smallest first [10000 50000; for apply 1000 10000]")
    parser.add_argument("--rounds", type=int, default=3, help="[3]")
    parser.add_argument("--programs", metavar="DIR", help="measure this other build, from 0.3.0 on, by the same method")
    given = parser.parse_args()
    if given.rounds < 1 or min(given.hosts or [CANARIES + 1]) <= CANARIES:
        parser.error(f"it needs a round, and more hosts than its {CANARIES} real agents")
    tempfile.tempdir = "/var/tmp"  # /tmp may be in memory
    os.environ["DECREE_BIN"] = given.programs or os.environ["DECREE_BIN"]
    {"hosts": measure_hosts, "apply": measure_apply, "afar": measure_afar}[given.part](given)


if __name__ == "__main__":
    main()
