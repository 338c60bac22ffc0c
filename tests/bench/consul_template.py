#!/usr/bin/env python3
"""Measures the agent as consul-template: the time from sending a put to the renamed file, and the
agent's processor time for each change. Each template reads the keys of its own prefix.

Needs the program consul on PATH, which keeps its log on disk. The column "put" is the store's own
answer to the same puts. --original measures HashiCorp's program in the same run.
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


def change(store, renames, key, value):
    """Milliseconds until the answer, and until the file."""
    renames.drain()
    with ThreadPoolExecutor(1) as pool:
        renamed = pool.submit(renames.wait, 60)
        began = time.monotonic()
        store.put(key, value)
        return (time.monotonic() - began) * 1000, (renamed.result() - began) * 1000


def measure(consul, original, templates, changes):
    with TemplateHost(consul) as host:
        prepare(host, consul, templates, 1 if templates == 1 else 10)
        words = [original, *host.source, "-config", host.conf] if original else host.arguments("-log-level=err")
        began, agent = time.monotonic(), subprocess.Popen(words)
        try:
            until(300, "all files exist", lambda: len(glob.glob(f"{host.out}/*")) == templates)
            first_s = time.monotonic() - began
            time.sleep(3)
            renames, before, times = Renames(host.out, f"file{templates - 1}"), cpu_ms(agent.pid), []
            for i in range(changes):
                times.append(change(consul or host, renames, f"/app/{templates - 1}/0", str(i)))
                time.sleep(0.15)  # the original pauses for up to 100 ms between two answers
            put, file = map(statistics.median, zip(*times))
            os.close(renames.fd)
            return (f"{put:6.2f} {file:7.2f} {file / put:8.2f} {(cpu_ms(agent.pid) - before) / changes:7.2f} "
                    f"{first_s:7.2f} {rss_mb(agent.pid):6.0f}")
        finally:
            end_process(agent, 2)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--templates", type=int, nargs="+", default=[1, 1000])
    parser.add_argument("--changes", type=int, default=50)
    parser.add_argument("--original", metavar="PROGRAM")
    args = parser.parse_args()
    sides.say("templates                    put ms file ms file/put  CPU ms start s RSS MB")
    with Consul(on_disk=True, limits={"http_max_conns_per_client": 2 * max(args.templates) + 200}) as consul:
        rows = [("agent on Consul", consul, None), ("agent on Decree", None, None)]
        rows += [("original on Consul", consul, args.original)] if args.original else []
        for templates in args.templates:
            for name, store, original in rows:
                sides.say(f"{templates:9} {name:18} {measure(store, original, templates, args.changes)}")


if __name__ == "__main__":
    main()
