#!/usr/bin/env python3
"""Measures the time from a put to the start of its hook, and the CPU of a change, beside `consul watch`.

Each side has a store with a single member, and a watcher with the same hook, which writes into a pipe. The time runs from sending
the put until this write. The sides take turns. The CPU is that of the watcher and all its children, so it includes the hook.
"""

import argparse
import contextlib
import http.client
import os
import select
import shutil
import statistics
import subprocess
import time

import sides
from agent_host import Host
from cluster import end_process, free_ports, until

TICK_MS = 1000 / os.sysconf("SC_CLK_TCK")


class Side:
    def __init__(self, folder, name):
        self.name, self.times_ms, self.cpu_ms, self.pid, self.put = name, [], [0, 0], None, None
        pipe = os.path.join(folder, f"{name}.pipe")
        os.mkfifo(pipe)
        self.pipe = os.open(pipe, os.O_RDWR | os.O_NONBLOCK)
        self.script = f"echo >{pipe}"

    def await_hook(self, limit_s=30):
        return bool(select.select([self.pipe], [], [], limit_s)[0] and os.read(self.pipe, 4096))

    def used_ms(self):
        """Of the watcher itself, and of its children."""
        with open(f"/proc/{self.pid}/stat", encoding="ascii") as f:
            ticks = [int(n) for n in f.read().rsplit(")", 1)[1].split()[11:15]]
        return sum(ticks[:2]) * TICK_MS, sum(ticks[2:]) * TICK_MS

    def measure(self, n_puts, pause_s):
        while self.await_hook(0.5):
            pass
        before = self.used_ms()
        for _ in range(n_puts):
            began = time.monotonic()
            self.put("app/k0", str(began))
            assert self.await_hook(), f"{self.name} runs no hook"
            self.times_ms.append((time.monotonic() - began) * 1000)
            time.sleep(pause_s)
        self.cpu_ms = [total + now - then for total, now, then in zip(self.cpu_ms, self.used_ms(), before)]

    def row(self):
        times, n = sorted(self.times_ms), len(self.times_ms)
        own, children = (ms / n for ms in self.cpu_ms)
        return f"| {self.name} | {statistics.median(times):.1f} ms | {times[n * 99 // 100]:.1f} ms | {own:.1f} ms | {own + children:.1f} ms |"


def start_decree(host, rollout):
    side = Side(host.folder, f"Decree-{rollout}")
    host.write("conf/conf.d/app.conf", f"[service]\nkeys = /app\nrollout = {rollout}\nreload = /bin/sh -c '{side.script}'\n")
    host.start()
    side.pid, side.put = host.agent.pid, lambda key, value: host.put("/" + key, value)
    return side


def start_consul(stack, folder):
    side, (port, server, serf) = Side(folder, "Consul"), free_ports(3)
    connection = http.client.HTTPConnection("127.0.0.1", port)

    def start(*words):
        process = subprocess.Popen(["consul", *words], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        stack.callback(end_process, process)
        return process

    def put(key, value):
        connection.request("PUT", "/v1/kv/" + key, value)
        return connection.getresponse().read().strip() == b"true"

    def serves():
        connection.close()
        with contextlib.suppress(OSError):
            return put("ready", "")
        return False

    start("agent", "-server", "-bootstrap", "-bind=127.0.0.1", f"-data-dir={folder}/consul", "-hcl", "disable_update_check = true",
          "-hcl", f"ports {{ http = {port}, server = {server}, serf_lan = {serf}, serf_wan = -1, dns = -1 }}")
    until(60, "Consul has a leader", serves, 0.2)
    side.put = put
    side.pid = start("watch", f"-http-addr=127.0.0.1:{port}", "-type=keyprefix", "-prefix=app/", "-shell=false",
                     "/bin/sh", "-c", side.script).pid
    return side


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--puts", type=int, default=500, help="for each side")
    parser.add_argument("--keys", type=int, default=100, help="below the watched prefix")
    parser.add_argument("--pause-ms", type=float, default=50, help="between two puts")
    args, n_turns = parser.parse_args(), 5
    with contextlib.ExitStack() as stack:
        hosts = {rollout: stack.enter_context(Host()) for rollout in ("canary", "all")}
        measured = [start_decree(host, rollout) for rollout, host in hosts.items()]
        if shutil.which("consul"):
            sides.say(subprocess.check_output(["consul", "version"], text=True).splitlines()[0])
            measured.append(start_consul(stack, hosts["all"].folder))
        else:
            sides.say("no figures of Consul: micromamba create -p DIR -c conda-forge consul, and put DIR/bin on the PATH")
        for side in measured:
            for n in range(args.keys):
                side.put(f"app/k{n}", "value")
        for side in measured * n_turns:
            side.measure(args.puts // n_turns, args.pause_ms / 1000)
    print("| watcher | p50 | p99 | its CPU | with its children |\n|---|---|---|---|---|")
    print("\n".join(side.row() for side in measured))


if __name__ == "__main__":
    main()
