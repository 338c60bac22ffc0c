#!/usr/bin/env python3
"""What discovery costs. Needs a release build in DECREE_BIN, HAProxy, and root; the checks also need `consul`.

    checks   processor time of an HTTPS check that verifies its certificate with the host's CAs, beside Consul
    leave    time from a failed check until HAProxy and DNS have dropped the instance, among many instances"""

import argparse
import contextlib
import json
import pathlib
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
import time

sys.path[:0] = [str(pathlib.Path(__file__).parent.parent / "integration" / d) for d in ("lib", "consul", "discovery")]
from agent_host import Host
from certificates import Authority
from cluster import Cluster, b64, free_ports, program, until
from consul_gateway_lab import answer_http, serving
from consul_lab import ENABLED, Api, ConsulServer
from gateway_process import Backend, ConsulGateway, Gateway, query, running
from v2_compare import cpu_s


def checks(stack, args):
    folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
    ca = Authority(folder, "ca")
    certs = shutil.copytree("/etc/ssl/certs", folder / "certs", ignore_dangling_symlinks=True)
    with open(certs / "ca-certificates.crt", "a", encoding="ascii") as bundle:
        bundle.write(pathlib.Path(f"{ca.path}.crt").read_text("ascii"))
    trusting = ["unshare", "-m", "sh", "-c", 'mount --bind "$0" /etc/ssl/certs && exec "$@"', str(certs)]
    real = stack.enter_context(Cluster(1, member=ConsulServer))
    arguments = real.members[0].arguments()
    real.members[0].arguments = lambda: [*trusting, *arguments]
    consul = real.start(60)
    g = ConsulGateway(stack.enter_context(Cluster(1, ENABLED)).start().url)
    command = g.command()
    g.command = lambda: [*trusting, *command]
    stack.enter_context(g)
    pids, seen = (consul.pid, g.process.pid), ([], [])

    def spend(seconds):
        before = [(cpu_s(pid), len(n)) for pid, n in zip(pids, seen)]
        time.sleep(seconds)
        return [(cpu_s(pid) - cpu, len(n) - count) for pid, n, (cpu, count) in zip(pids, seen, before)]

    idle = spend(args.seconds)
    for put, n in zip((Api(consul).put, g.put), seen):
        port = stack.enter_context(serving(lambda s, n=n: n.append(answer_http(s)), ca.issue("s", "IP:127.0.0.1")))
        put("agent/service/register", {"Name": "s", "Checks": 30 * [{"HTTP": f"https://127.0.0.1:{port}/", "Interval": "1s"}]})
    time.sleep(3)
    theirs, ours = (1e3 * (cpu - base) / n for (cpu, n), (base, _) in zip(spend(args.seconds), idle))
    print(f"an HTTPS check: Consul {theirs:.2f} ms, Decree {ours:.2f} ms, {ours / theirs:.2f} of Consul's time")


def leave(stack, args):
    class Health(Backend.Handler):
        def do_GET(self):
            if self.server.status != 200 and not failed:
                failed.append(time.monotonic())
            super().do_GET()

    def in_haproxy():
        try:
            with socket.create_connection(("127.0.0.1", admin)) as s, s.makefile() as f:
                s.sendall(b"show servers state app\n")
                return "127.0.0.1" in f.read()
        except ConnectionResetError:  # by the old process of a reload
            return in_haproxy()

    def in_dns():
        return bool(query(dns.dns_port, "one.app.service.d").answer)

    h, admin, failed, rounds = stack.enter_context(Host()), free_ports(1)[0], [], []
    for first in range(0, args.instances, 100):
        h.store.call("/v3/kv/txn", {"success": [{"request_put": {
            "key": b64(f"_decree/catalog/services/app/n{i}/app-80"), "value": b64(json.dumps({
                "service": "app", "address": f"127.1.{i // 250}.{i % 250 + 1}", "port": 80, "leased": True,
                "checks": [{"id": "c", "status": "passing", "output": "HTTP GET /health: 200"}]}))}}
            for i in range(first, first + 100)]})
    pid_file = h.path("haproxy.pid")
    h.service(template=f"global\n maxconn 100\n stats socket 127.0.0.1:{admin}\ndefaults\n timeout connect 1s\n timeout server 1s\n"
              'backend app\n{{range service "app"}} server {{.Node}} {{.Address}}:{{.Port}}\n{{end}}',
              check=f"haproxy -c -q -f {h.dest()}",
              reload=h.script("reload", f"haproxy -D -f {h.dest()} -p {pid_file} -st $(cat {pid_file})\n"))
    h.start()
    stack.callback(lambda: subprocess.run(["kill", h.read("haproxy.pid").strip()], check=True))
    dns = stack.enter_context(Gateway(h.endpoints, "--catalog-domains=d"))
    backend = stack.enter_context(Backend())
    backend.RequestHandlerClass = Health
    until(60, "HAProxy runs", lambda: h.read("haproxy.pid"))
    for _ in range(args.rounds):
        backend.status = 200
        with running(program("decree"), "announce", "app", "--endpoints", h.endpoints, "--address=127.0.0.1", "--tags=one",
                     "--port", backend.port, "--check=/health", "--interval=100ms", stderr=subprocess.DEVNULL):
            until(60, "the instance serves", lambda: in_haproxy() and in_dns(), 0.1)
            time.sleep(2)
            failed.clear()
            before = cpu_s(h.agent.pid), cpu_s(dns.process.pid)
            backend.status = 500
            times = [until(60, "it leaves", lambda has=has: not has() and time.monotonic(), 0.01) - failed[0]
                     for has in (in_dns, in_haproxy)]
            rounds.append([*times, cpu_s(h.agent.pid) - before[0], cpu_s(dns.process.pid) - before[1]])
    for name, figures in zip(("out of DNS", "out of HAProxy", "CPU of the agent", "CPU of decree-dns"), zip(*rounds)):
        print(f"{name}: mean {1e3 * statistics.mean(figures):.0f} ms, worst {1e3 * max(figures):.0f} ms")


def main():
    p = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("part", choices=["checks", "leave"])
    p.add_argument("--seconds", type=int, default=20, help="of checks [20]")
    p.add_argument("--instances", type=int, default=2000, help="for leave [2000]")
    p.add_argument("--rounds", type=int, default=10, help="for leave [10]")
    args = p.parse_args()
    with contextlib.ExitStack() as stack:
        {"checks": checks, "leave": leave}[args.part](stack, args)


if __name__ == "__main__":
    main()
