#!/usr/bin/env python3
"""What the commands cost in a large fleet. Each host has five services from a site.

    hosts   `decree hosts`, `decree status` and the page, for copies of a real agent's record on a single member
    apply   a new template, with plan and canary, on three members with TLS. Real agents are the canaries.
            The other hosts are simulated in a single thread (site_swarm.py)

Needs: packaging/install-dependencies test long bench"""

import argparse
import contextlib
import ctypes
import gc
import os
import resource
import shutil
import ssl
import statistics
import subprocess
import tempfile
import time

import sides  # finds the modules below
from browser import ENTER, TAB, Browser
from cluster import b64, environment, program, until
from host_keys import join_hosts
from host_swarm import Swarm
from simulated_agents import SERVICES
from site_lab import SiteLab
from site_swarm import TURN_LEASE_S, SiteHost, record_of

LIMIT_S, CANARIES, TXN_HOSTS = 600, 5, 40
# A single thread does the handshakes of all hosts. With thousands at once, each would pass the member's time limit.
CONNECTING_MAX = 200


def processor_s(pid):
    clock = ctypes.c_int()
    assert ctypes.CDLL(None).clock_getcpuclockid(pid, ctypes.byref(clock)) == 0
    return time.clock_gettime(clock.value)


@contextlib.contextmanager
def site_on(n_members):
    with SiteLab(n_members) as lab:
        shutil.rmtree(lab.site)
        lab.write({"values.yaml": "".join(f"{s}/v: x\n" for s in SERVICES)})
        for s in SERVICES:
            lab.write({f"web/conf.d/{s}.conf": lab.service(s, f"/{s}"), f"web/templates/{s}": f'{{{{getv "/{s}/v"}}}}\n'})
        lab.join(*(f"canary{i}" for i in range(CANARIES)))
        lab.apply()
        yield lab


def sample_of(lab, prefix, has):
    def read():
        text = lab.value(prefix + "canary0") or ""
        return has(text) and text.replace("canary0", "@HOST")
    return until(LIMIT_S, f"a real agent writes below {prefix}", read, 0.1)


def sample_record(lab):
    return sample_of(lab, "_decree/hosts/", lambda text: text.count('"key_counts"') == len(SERVICES))


def run(lab, command, expected, *words):
    """Returns its seconds, its seconds of processor time, and its peak of memory in MB. time(1) stands
    between, since the peak of a process begins with the memory of its parent."""
    began = time.monotonic()
    done = subprocess.run(["time", "-f", "%U %S %M", command, *words], capture_output=True, text=True, check=False,
                          env=environment(DECREE_ENDPOINTS=f"unix://{lab.store.data_dir}/agent.sock"))
    took = time.monotonic() - began
    assert done.returncode == 0 and expected in done.stdout, done.stdout[-2000:] + done.stderr
    user, system, kb = map(float, done.stderr.split()[-3:])
    return took, user + system, kb * 1.024e-3


def row(title, runs):
    took, cpu, mb, *more = map(statistics.median, zip(*runs))
    print(f"| {title} | {took:.2f} s | {cpu:.2f} s | {mb:.0f} MB |" + "".join(f" {s:.1f} s |" for s in more), flush=True)


def add_records(lab, names):
    sample = sample_record(lab)
    with lab.store.client(LIMIT_S) as client:
        for first in range(0, len(names), TXN_HOSTS):
            revision = int(client.status()["header"]["revision"]) + 1
            client.call("/v3/kv/txn", {"success": [
                {"request_put": {"key": b64(key), "value": b64(value)}} for name in names[first:first + TXN_HOSTS]
                for key, value in ((f"_decree/hosts/{name}", record_of(sample, name, revision)),
                                   (f"_decree/alive/{name}", "x"), (f"/_host/{name}/.notice", "x"))]})


def page_s(lab, n):
    """From the login until the overview counts all hosts."""
    with Browser(lab.root("ca", "show")) as browser:
        browser.open(lab.store.url)
        browser.sees("Log in", "#login")
        began = time.monotonic()
        browser.type("ann" + TAB + "secret" + ENTER, "#login-user")
        browser.sees(f"ok {n:,}")
        return time.monotonic() - began


def measure_hosts(given):
    print("| | time | CPU | memory |\n|---|---|---|---|")
    with site_on(1) as lab:
        lab.root("user", "add", "ann:secret")
        lab.root("user", "grant-role", "ann", "root")
        before = CANARIES
        for n in given.hosts or [10_000, 50_000]:
            add_records(lab, [f"h{i}" for i in range(before, n)])
            before = n
            for command in program("decree"), *given.beside:
                for line, expected in (("hosts", f"{n} hosts, {n} ok"), ("hosts -o json", f'"h{n - 1}"'),
                                       ("status", "ENDPOINT")):
                    row(f"{n} hosts, {command} {line}",
                        [run(lab, command, expected, *line.split()) for _ in range(given.rounds)])
            took = statistics.median(page_s(lab, n) for _ in range(given.rounds))
            print(f"| {n} hosts, the page | {took:.2f} s | | |", flush=True)


def host_tls(*files):
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
    tls.set_ecdh_curve("prime256v1")  # openssl.cnf may prefer P-384, which costs several times as much
    tls.load_cert_chain(*files)
    return tls


def join_simulated(lab, n):
    """Returns the TLS context of each host, by its name."""
    own, printed = lab.site.with_name("own.pem"), lab.root("token", "create", "--agent", "--group", "web").split()
    contexts = {}
    for name, pem in join_hosts(lab.members, printed[printed.index("--join") + 1], [f"h{i}" for i in range(n)]).items():
        own.write_text(pem)
        contexts[name] = host_tls(own)
    return contexts


@contextlib.contextmanager
def swarm_of(lab, contexts, ports):
    swarm = Swarm(sample_record(lab), None)
    lab.write({"web/templates/s0": "a sample\n"})
    lab.apply("--dry-run")
    swarm.answer = sample_of(lab, "_decree/plan/answers/", bool)
    swarm.hosts = [SiteHost(swarm, name, tls, ports[i % len(ports)]) for i, (name, tls) in enumerate(contexts.items())]
    swarm.start()
    try:
        for n, host in enumerate(swarm.hosts):
            until(LIMIT_S, "the hosts report", lambda n=n: n - len(swarm.connected) < CONNECTING_MAX)
            host.connect(0)
        until(LIMIT_S, "all hosts report", lambda: len(swarm.connected) == len(swarm.hosts))
        yield swarm
    finally:
        swarm.must_end = True
        swarm.join()


def apply_once(lab, n, text):
    def others():
        return sum(processor_s(m.pid) for m in lab.members), processor_s(os.getpid())

    lab.write({"web/templates/s0": text})
    before = others()
    own = run(lab, program("decree"), f"live on {n} of {n} hosts", "apply", lab.site, "--yes", "--strict")
    return *own, *(now - then for now, then in zip(others(), before))


def measure_apply(given):
    gc.disable()  # a collection would stop all hosts
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    print("| | time | CPU | memory | CPU of the members | of the simulated hosts |\n" + 6 * "|---" + "|")
    for n in given.hosts or [1000, 10_000]:
        sides.say(f"{n} hosts join")
        with site_on(3) as lab, swarm_of(lab, join_simulated(lab, n - CANARIES), [m.client_port for m in lab.members]) as swarm:
            runs, lost = [], swarm.failures.total()
            for i in range(given.rounds):
                time.sleep(TURN_LEASE_S + 2)  # the leases of the last answers end
                runs.append(apply_once(lab, n, f"version {i}\n"))
            row(f"{n} hosts, an apply", runs)
            sides.say(f"connections lost meanwhile: {swarm.failures.total() - lost}")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("part", choices=["hosts", "apply"])
    parser.add_argument("--hosts", type=int, nargs="+", help="sizes, the smallest first [10000 50000; for apply 1000 10000]")
    parser.add_argument("--rounds", type=int, default=3, help="[3]")
    parser.add_argument("--beside", nargs="+", default=[], metavar="PROGRAM", help="for hosts: other builds of decree")
    given = parser.parse_args()
    if given.rounds < 1 or min(given.hosts or [CANARIES + 1]) <= CANARIES:
        parser.error(f"it needs a round, and more hosts than its {CANARIES} real agents")
    tempfile.tempdir = "/var/tmp"  # /tmp may be in memory
    {"hosts": measure_hosts, "apply": measure_apply}[given.part](given)


if __name__ == "__main__":
    main()
