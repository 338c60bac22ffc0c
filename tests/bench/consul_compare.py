#!/usr/bin/env python3
"""Processor time of requests to Consul's API, summed over all programs on their way: a server with its
log on disk, and perhaps the program on the client's host. 64 connections, values of 256 bytes. Each put
changes its key. Needs `consul` on the PATH, and h2load (nghttp2-client). The ways take turns, so that
other load on the machine hits all alike. Each cell also has its ratio to the first column."""

import argparse
import collections
import contextlib
import json
import pathlib
import shutil
import ssl
import subprocess
import tempfile

import sides  # finds the modules below
from cluster import Cluster, b64, free_ports, rss_mb, until
from consul_lab import ENABLED, LIMIT_S, ConsulServer
from gateway_process import ConsulGateway, listens, request, running
from secure_lab import Lab
from v2_compare import cpu_s

CONNECTIONS, SERVICES, CATALOG_READS = 64, 20, 40
Way = collections.namedtuple("Way", "port pids register token", defaults=[""])  # register(number, tag, status)


def call(way, method, path, body=None):
    status, text, _ = request(way.port, method, "/v1/" + path, body, {"X-Consul-Token": way.token})
    assert status == 200, text
    return text


def consul_ways(stack):
    server, (port, serf) = stack.enter_context(Cluster(1, member=ConsulServer)), free_ports(2)
    member = server.start(LIMIT_S)

    def register(i, tag, status):
        call(direct, "PUT", "catalog/register", {
            "Node": f"n{i}", "Address": "127.0.0.1", "Check": {"Name": "c", "ServiceID": "app", "Status": status},
            "Service": {"ID": "app", "Service": f"s{i % SERVICES}", "Port": 80, "Tags": ["http", tag]}})

    direct = Way(member.client_port, [member.pid], register)
    peer = call(direct, "GET", "agent/members").partition(b'"Port":')[2].partition(b",")[0].decode()
    agent = stack.enter_context(running(
        "consul", "agent", "-node=client", f"-data-dir={server.folder}/client", "-bind=127.0.0.1", "-log-level=err",
        f"-retry-join=127.0.0.1:{peer}", "-hcl", f"disable_update_check = true ports {{ http = {port} "
        f"serf_lan = {serf} dns = -1 }}", stdout=subprocess.DEVNULL))
    until(LIMIT_S, "Consul's agent serves", lambda: listens(port) and request(port, "GET", "/v1/kv/a")[0] == 404, 0.2)
    return {"Consul": direct, "with its agent": Way(port, [member.pid, agent.pid], register)}


def registrar(member):
    """Writes the keys that the decree-consul of each node would write."""
    nodes = set()

    def put(key, value):
        member.call("/v3/kv/put", {"key": b64("_decree/catalog/" + key), "value": b64(json.dumps(value))})

    def register(i, tag, status):
        if i not in nodes:
            nodes.add(i)
            put(f"alive/n{i}", {})
            put(f"nodes/n{i}", {"address": "127.0.0.1"})
        put(f"services/s{i % SERVICES}/n{i}/app", {"service": f"s{i % SERVICES}", "port": 80, "tags": ["http", tag],
                                                   "checks": [{"id": "c", "status": status}]})
    return register


def decree_ways(stack):
    member = stack.enter_context(Cluster(1, ENABLED)).start()
    gateway, register = stack.enter_context(ConsulGateway(member.url)), registrar(member)
    secured, = stack.enter_context(Lab(1, ENABLED)).found()
    secured.client_tls = ssl.create_default_context(cafile=secured.file("ca.crt"))
    secured.client_tls.load_cert_chain(secured.file("own.crt"), secured.file("own.key"))
    joined = stack.enter_context(ConsulGateway(secured.url, "--node=n", "--join",
                                               secured.token("--agent", "--announce", "app")))
    return {"member": Way(member.client_port, [member.pid], register),
            "with decree-consul": Way(gateway.port, [member.pid, gateway.process.pid], register),
            "and --secure": Way(joined.port, [secured.pid, joined.process.pid], registrar(secured),
                                secured.root("consul-token", "add", "root").strip())}


def spend_us(way, n, work):
    before = sum(map(cpu_s, way.pids))
    work()
    return (sum(map(cpu_s, way.pids)) - before) / n * 1e6


def use_keys(way, words, keys):
    """A process for each connection: those of one h2load would all put the same keys and values."""
    clients = [subprocess.Popen(["h2load", "--h1", f"-n{keys}", f"-HX-Consul-Token:{way.token or 'none'}", *words, "-i-"],
                                text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE) for _ in range(CONNECTIONS)]
    for c, client in enumerate(clients):
        client.stdin.writelines(f"http://127.0.0.1:{way.port}/v1/kv/bench/{c}/{i}\n" for i in range(keys))
    for client in clients:
        client.stdin.close()
    for client in clients:
        with client:
            assert f"{keys} 2xx" in (out := client.stdout.read()), out


def list_services(way, change):
    """The time of a read, without that of the change before it."""
    spent = 0
    for n in range(CATALOG_READS):
        change(way, n)
        spent += spend_us(way, CATALOG_READS, lambda: call(way, "GET", "catalog/services"))
    return spent


def main():
    p = argparse.ArgumentParser(description=__doc__)
    p.add_argument("--rounds", type=int, default=4)
    p.add_argument("--keys", type=int, default=300, help="of each connection [300]")
    p.add_argument("--instances", type=int, default=2000, help="for catalog/services [2000]")
    args = p.parse_args()
    if missing := [name for name in ("consul", "h2load") if not shutil.which(name)]:
        p.error(f"not on the PATH: {', '.join(missing)}")
    with contextlib.ExitStack() as stack:
        ways = consul_ways(stack) | decree_ways(stack)
        value = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()), "value")

        def row(title, measure):
            sums = [sum(column) / args.rounds for column in zip(*(
                [measure(name, way, n) for name, way in ways.items()] for n in range(args.rounds)))]
            print(f"| {title} |", *(f"{us:.0f} µs, {us / sums[0]:.2f} |" for us in sums), flush=True)

        def put(name, way, n):
            value.write_text(f"{name}{n}".ljust(256), encoding="ascii")
            return spend_us(way, CONNECTIONS * args.keys, lambda: use_keys(way, ["-d", value, "-H:method:PUT"], args.keys))

        print("| |", *(f"{name} |" for name in ways), "\n" + (len(ways) + 1) * "|---" + "|")
        row("put", put)
        row("get", lambda _, way, n: spend_us(way, CONNECTIONS * args.keys, lambda: use_keys(way, [], args.keys)))
        print("| memory |", *(f"{sum(map(rss_mb, way.pids)):.0f} MB |" for way in ways.values()))
        sides.say(f"registering {args.instances} instances")
        for register in {way.register for way in ways.values()}:
            for i in range(args.instances):
                register(i, "a", "passing")
        for title, change in (
                ("", lambda *_: None),
                (", after a change of a check", lambda way, n: way.register(0, "a", ("warning", "passing")[n % 2])),
                (", after a new tag", lambda way, n: way.register(0, f"t{n}", "passing"))):
            row("catalog/services" + title, lambda _, way, n, c=change: list_services(way, c))


if __name__ == "__main__":
    main()
