#!/usr/bin/env python3
"""Measures the agent as consul-template: the time from sending a put to the renamed file, and the
agent's processor time for each change. Each template reads the keys of its own prefix.

Needs the program consul on PATH, which keeps its log on disk. The column "put" is the store's own
answer to the same puts. --original measures HashiCorp's program in the same run, and --confd a confd.
A single key changes, and soon counts as busy. With --rare each change has its own key, and an agent
on Decree reports the first 40 at once.
"""

import argparse
import glob
import os
import pathlib
import statistics
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import sides
from agent_latency import Renames
from cluster import b64, end_process, rss_mb, until
from ct_host import Consul, TemplateHost


def cpu_ms(pid):
    return sum(int(pathlib.Path(p).read_text().split()[0]) for p in glob.glob(f"/proc/{pid}/task/*/schedstat")) / 1e6


def prepare(host, consul, templates, keys):
    for i in range(templates):
        names = [f"app/{i}/{k}" for k in range(keys)]
        host.template('{{range ls "app/%d/"}}{{.Key}} {{.Value}}\n{{end}}' % i, f"file{i}")
        if consul:
            consul.call("txn", [{"KV": {"Verb": "set", "Key": n, "Value": b64("10.0.0.1:80")}} for n in names])
        else:
            host.client.call("/v3/kv/txn", {"success": [
                {"request_put": {"key": b64(f"/{n}"), "value": b64("10.0.0.1:80")}} for n in names]})


def confd_arguments(confd, host, templates):
    """Gives confd the same files to render. On Consul it watches all of `prefix`, whatever `keys` says."""
    for i in range(templates):
        host.write(f"conf/templates/{i}", '{{range gets "/*"}}{{base .Key}} {{.Value}}\n{{end}}')
        host.write(f"conf/conf.d/{i}.toml",
                   f'[template]\nsrc = "{i}"\ndest = "{host.out}/file{i}"\nprefix = "/app/{i}"\nkeys = ["/"]\n')
    return [confd, "-backend=consul", "-node", host.source[1], "-confdir", host.conf, "-watch", "-log-level=error"]


def change(store, renames, key, value):
    """Milliseconds until the answer, and until the file."""
    renames.drain()
    with ThreadPoolExecutor(1) as pool:
        renamed = pool.submit(renames.wait, 60)
        began = time.monotonic()
        store.put(key, value)
        return (time.monotonic() - began) * 1000, (renamed.result() - began) * 1000


def measure(consul, arguments, templates, changes, is_rare):
    with TemplateHost(consul) as host:
        prepare(host, consul, templates, 1 if templates == 1 else 10)
        words = arguments(host, templates)
        began, agent = time.monotonic(), subprocess.Popen(words)
        try:
            until(300, "all files exist", lambda: len(glob.glob(f"{host.out}/*")) == templates, 0.05)
            first_s = time.monotonic() - began
            time.sleep(6)  # the agent saves its keys after 5 s
            renames, before, times = Renames(host.out, f"file{templates - 1}"), cpu_ms(agent.pid), []
            for i in range(changes):
                key = f"/app/{templates - 1}/{i if is_rare else 0}"
                times.append(change(consul or host, renames, key, str(time.time())))
                time.sleep(0.5 if is_rare else 0.15)  # the original pauses for up to 100 ms between two answers
            put, file = map(statistics.median, zip(*times))
            os.close(renames.fd)
            return (f"{put:6.2f} {file:7.2f} {file / put:8.2f} {(cpu_ms(agent.pid) - before) / changes:7.2f} "
                    f"{first_s:7.2f} {before / 1000:6.2f} {rss_mb(agent.pid):6.0f}")
        finally:
            end_process(agent, 2)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--templates", type=int, nargs="+", default=[1, 1000])
    parser.add_argument("--changes", type=int, default=50)
    parser.add_argument("--original", metavar="PROGRAM")
    parser.add_argument("--confd", metavar="PROGRAM")
    parser.add_argument("--rare", action="store_true")
    args = parser.parse_args()
    sides.say("templates                    put ms file ms file/put  CPU ms start s  CPU s RSS MB")
    with Consul(on_disk=True, limits={"http_max_conns_per_client": 2 * max(args.templates) + 200}) as consul:
        rows = [(f"agent on {name}", store, lambda host, _: host.arguments("-log-level=err"))
                for name, store in (("Consul", consul), ("Decree", None))]
        if args.original:
            rows.append(("original on Consul", consul,
                         lambda host, _: [args.original, *host.source, "-config", host.conf]))
        if args.confd:
            rows.append(("confd on Consul", consul, lambda host, n: confd_arguments(args.confd, host, n)))
        for templates in args.templates:
            for name, store, arguments in rows:
                sides.say(f"{templates:9} {name:18} {measure(store, arguments, templates, args.changes, args.rare)}")


if __name__ == "__main__":
    main()
