#!/usr/bin/env python3
"""Times the commands for keys, locks and the catalog as a user types them, beside etcdctl on etcd and Consul's command on Consul.

Each side has a single server with its log on disk, and no TLS. A row has the best of three runs, in wall time, and its ratio to
the fastest peer. A small tree has 10 keys; a large one has --keys, with values of 100 bytes. Consul must be on the PATH."""

import argparse
import contextlib
import json
import pathlib
import subprocess
import tempfile
import time

import sides  # finds the modules below
from cluster import Cluster, EtcdMember, b64, environment, program
from consul_compare import SERVICES, Way, call, registrar
from consul_lab import ENABLED, LIMIT_S, ConsulServer

RUNS, PUTS_PER_TXN = 3, 100


def tree(n, word):
    return {f"d{i // 100}/k{i}": f"{word}{i}".ljust(100, "x") for i in range(n)}


def fill(member, prefix, keys):
    puts = [{"request_put": {"key": b64(prefix + key), "value": b64(value)}} for key, value in keys.items()]
    for i in range(0, len(puts), PUTS_PER_TXN):
        member.call("/v3/kv/txn", {"success": puts[i:i + PUTS_PER_TXN]})


class Sides:
    def __init__(self, stack):
        self.folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.decree = stack.enter_context(Cluster(1, ENABLED)).start()
        self.etcd = stack.enter_context(Cluster(1, member=EtcdMember)).start()
        self.consul = stack.enter_context(Cluster(1, member=ConsulServer)).start(LIMIT_S)
        self.programs = {"decree": [program("decree"), "--endpoints", self.decree.url],
                         "etcd": ["etcdctl", "--endpoints", self.etcd.url], "consul": ["consul"]}

    def run(self, side, line, text=""):
        began = time.monotonic()
        done = subprocess.run([*self.programs[side], *line.split()], input=text, capture_output=True, text=True, cwd=self.folder,
                              env=environment(CONSUL_HTTP_ADDR=f"127.0.0.1:{self.consul.client_port}"), check=False)
        assert done.returncode == 0 or (line.startswith("diff") and done.returncode == 1), f"{side} {line}: {done.stderr[-500:]}"
        return time.monotonic() - began

    def row(self, title, runs=RUNS, **lines):
        """{n} in a command line is the number of the run."""
        best = {side: min(self.run(side, line.format(n=n)) for n in range(runs)) for side, line in lines.items()}
        peers = [seconds for side, seconds in best.items() if side != "decree"]
        cells = [f"{best[side] * 1000:,.0f} ms" if side in best else "" for side in self.programs]
        print(f"| {title} | {' | '.join(cells)} | {f'''{best['decree'] / min(peers):.2f}''' if peers else ''} |", flush=True)


def single_keys(s):
    s.row("put", decree="put /one v{n}", etcd="put /one v{n}", consul="kv put one v{n}")
    s.row("get", decree="get /one", etcd="get /one", consul="kv get one")
    s.row("lock", decree="lock l -- true", etcd="lock l -- true", consul="lock -shell=false l true")
    s.row("lease grant", decree="lease grant 60", etcd="lease grant 60")
    s.row("member list", decree="member list", etcd="member list", consul="members")


def trees(s, n):
    """Consul imports a key at a time, so that row has a single run."""
    keys, top = tree(n, "a"), f"t{n}/"
    (s.folder / "consul.json").write_text(json.dumps([{"key": top + key, "value": b64(value)} for key, value in keys.items()]))
    fill(s.etcd, "/" + top, keys)
    fill(s.decree, "/source/" + top, keys)
    s.run("decree", f"export /source/{top} tree{n}.json")
    s.row(f"import, {n:,} keys", runs=1, decree=f"import /{top} tree{n}.json --in-parts", consul="kv import @consul.json")
    revision = s.decree.call("/v3/kv/range", {"key": b64("/one")})["header"]["revision"]
    s.row(f"get, {n:,} keys", decree=f"get --prefix /{top}", etcd=f"get --prefix /{top}", consul=f"kv get -recurse {top}")
    s.row(f"get as JSON, {n:,} keys", decree=f"get --prefix /{top} -o json", etcd=f"get --prefix /{top} -w json")
    s.row(f"export, {n:,} keys", decree=f"export /{top}", consul=f"kv export {top}")
    fill(s.decree, "/" + top, tree(n, "b"))
    s.row(f"log, {n:,} keys", decree=f"log --prefix /{top}")
    s.row(f"diff, {n:,} keys", decree=f"diff --prefix /{top} --rev {revision}")
    s.row(f"revert, {n:,} keys", runs=1, decree=f"revert --prefix /{top} --rev {revision} --in-parts")
    s.run("decree", f"del --prefix /source/{top}")
    s.row(f"snapshot, {n:,} keys", decree=f"snapshot save d{n}-{{n}}", etcd=f"snapshot save e{n}-{{n}}", consul=f"snapshot save c{n}-{{n}}")
    s.row(f"del, {n:,} keys", runs=1, decree=f"del --prefix /{top}", etcd=f"del --prefix /{top}", consul=f"kv delete -recurse {top}")


def catalog(s, n):
    register, consul = registrar(s.decree), Way(s.consul.client_port, [], None)
    for i in range(n):
        register(i, "a", "passing")
        call(consul, "PUT", "catalog/register", {"Node": f"n{i}", "Address": "127.0.0.1",
                                                 "Service": {"ID": "app", "Service": f"s{i % SERVICES}", "Port": 80}})
    s.row(f"catalog, {n:,} instances", decree="catalog", consul="catalog nodes -detailed")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--keys", type=int, default=10000)
    n_keys = parser.parse_args().keys
    sides.installed()
    with contextlib.ExitStack() as stack:
        s = Sides(stack)
        print("| | decree | etcdctl | consul | ratio |\n|---|---|---|---|---|")
        single_keys(s)
        for n in 10, n_keys:
            trees(s, n)
            catalog(s, min(n, 2000))


if __name__ == "__main__":
    main()
