#!/usr/bin/env python3
"""DNS queries for each second of processor time, beside CoreDNS with its cache and knotd with a fixed
zone: 1,000 services of 3 addresses; 60 % A, 20 % AAAA, 10 % SRV, 10 % missing names. The servers take
turns, with warm caches. Needs dnsperf, knot, coredns on PATH, and a release build in DECREE_BIN."""

import contextlib
import json
import pathlib
import random
import re
import socket
import statistics
import subprocess
import sys
import time

sys.path += map(str, pathlib.Path(__file__).resolve().parents[1].glob("integration/*"))
from cluster import Cluster, free_ports, rss_mb, until
from gateway_process import put_all
from gateway_process import DOMAIN, LIMIT_S, ConsulGateway, Gateway, dns, key_of, listens, running
from v2_compare import cpu_s

ROUNDS, QUERIES, SERVICES = 7, 30000, 1000
RECORDS = {f"i{i}.s{s}": {"host": f"10.{i}.{s // 250}.{s % 250}", "port": 80}
           for s in range(SERVICES) for i in range(3)}


def coredns(path, port, member):
    (path / "Corefile").write_text(
        f"{DOMAIN}:{port} {{\nbind 127.0.0.1\ncache 300\netcd {{\nendpoint {member.url}\n}}\n}}\n")
    return running("coredns", "-conf", path / "Corefile", stdout=subprocess.DEVNULL)


def knotd(path, port, _):
    (path / "zone").write_text("$TTL 300\n@ SOA ns hostmaster 1 7200 1800 86400 30\n@ NS i0.s0\n" + "".join(
        f"{name} A {r['host']}\n{name[3:]} A {r['host']}\n{name[3:]} SRV 10 33 80 {name}\n"
        for name, r in RECORDS.items()))
    (path / "knot.conf").write_text(
        f"server:\n  listen: 127.0.0.1@{port}\n  rundir: {path}\n  udp-workers: 1\n  tcp-workers: 1\n"
        f"database:\n  storage: {path}\nzone:\n  - domain: {DOMAIN}\n    file: {path}/zone\n")
    return running("knotd", "-c", path / "knot.conf", stdout=subprocess.DEVNULL)


def rate(path, port, pid):
    before = cpu_s(pid)
    said = subprocess.check_output(
        ["dnsperf", "-s127.0.0.1", f"-p{port}", "-n1", "-d", path / "queries"], text=True)
    assert re.search(r"NOERROR \d+ \((89|90)\.", said), said
    return int(re.search(r"completed: +(\d+)", said)[1]) / (cpu_s(pid) - before)


def delays_ms(member, gateway):
    """From the start of a put to the new answer."""
    question = dns.message.make_query(f"new.{DOMAIN}", "A").to_wire()
    with member.client() as client, socket.socket(type=socket.SOCK_DGRAM) as s:
        s.connect(("127.0.0.1", gateway.dns_port))
        for address in (f"10.9.9.{i}" for i in range(100)):
            time.sleep(0.02)
            start = time.monotonic()
            client.put(key_of("new"), json.dumps({"host": address}))
            while s.send(question) and not s.recv(512).endswith(socket.inet_aton(address)):
                pass
            yield (time.monotonic() - start) * 1000


def main():
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        member, rng = cluster.start(), random.Random(1)
        gateway = stack.enter_context(Gateway(member.url, "--domains", DOMAIN))
        with ConsulGateway(member.url) as other:
            print(f"idle: decree-dns {rss_mb(gateway.process.pid):.1f} MB, "
                  f"decree-consul {rss_mb(other.process.pid):.1f} MB")
        put_all(member, RECORDS)
        path, servers = gateway.path, {"decree-dns": (gateway.dns_port, gateway.process.pid)}
        forms = ["s{}.{} A"] * 6 + ["s{}.{} AAAA"] * 2 + ["s{}.{} SRV", "none{}.{} A"]
        (path / "queries").write_text("".join(
            forms[i % 10].format(rng.randrange(SERVICES), DOMAIN) + "\n" for i in range(QUERIES)))
        for start, port in zip((knotd, coredns), free_ports(2)):
            servers[start.__name__] = port, stack.enter_context(start(path, port, member)).pid
            until(LIMIT_S, f"{start.__name__} listens", lambda: listens(port))
        rounds = [[rate(path, *server) for server in servers.values()] for _ in range(1 + ROUNDS)][1:]
        for i, (name, (_, pid)) in enumerate(servers.items()):
            print(f"{name}: {statistics.median(r[i] for r in rounds):.0f} queries, {rss_mb(pid):.1f} MB; "
                  f"decree-dns has {statistics.median(r[0] / r[i] for r in rounds):.2f} times as many")
        print(f"from a put to the answer: {statistics.median(delays_ms(member, gateway)):.1f} ms")


if __name__ == "__main__":
    main()
