#!/usr/bin/env python3
"""An HAProxy with 1,000 servers gets a new backend from a live key: by `update`, and by a reload.
Prints the median time until the backend has its first request, and the CPU of agent, commands and HAProxy."""

import http.client
import os
import pathlib
import socket
import statistics
import threading
import time

import sides  # finds the module below
from updated_haproxy import change, updated_haproxy

ROUNDS = 15
OTHERS = "backend others\n" + "".join(f" server s{i} 127.0.0.1:{20000 + i}\n" for i in range(1000))


def cpu_ms(pid: int) -> float:
    """With all descendants, living or not."""
    ticks = sum(map(int, pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:15]))
    children = pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
    return ticks * 1000 / os.sysconf("SC_CLK_TCK") + sum(cpu_ms(int(child)) for child in children)


def await_request(port: int, backend: socket.socket) -> None:
    backend.settimeout(0.004)
    while True:
        visitor = http.client.HTTPConnection("127.0.0.1", port)
        try:
            visitor.request("GET", "/")
            backend.accept()[0].close()
            return
        except OSError:
            continue
        finally:
            visitor.close()


def measure(has_update: bool) -> tuple[float, float]:
    times, cpu = [], 0.0
    with updated_haproxy(OTHERS, has_update) as (host, proxy):
        for i in range(ROUNDS):
            with socket.create_server(("127.0.0.1", 0)) as backend:
                text = f" server n{i} 127.0.0.1:{backend.getsockname()[1]}\n{OTHERS}"
                writer = threading.Thread(target=change, args=(host, "cfg", text))
                cpu -= cpu_ms(host.agent.pid) + cpu_ms(proxy.master.pid)
                began = time.monotonic()
                writer.start()
                await_request(proxy.port, backend)
                times.append((time.monotonic() - began) * 1000)
                writer.join()
            time.sleep(0.5)
            cpu += cpu_ms(host.agent.pid) + cpu_ms(proxy.master.pid)
            change(host, "cfg", OTHERS)
            time.sleep(0.5)
    return statistics.median(times), cpu / ROUNDS


if __name__ == "__main__":
    os.environ["PATH"] += ":/usr/sbin"
    sides.say(f"{ROUNDS} rounds each")
    for name, update, reload in zip(("time", "CPU"), measure(True), measure(False)):
        print(f"{name}: update {update:.0f} ms, reload {reload:.0f} ms, ratio {update / reload:.2f}")
