#!/usr/bin/env python3
"""What TLS costs: a member with and without TLS, and nginx with the same certificate in the same run.

h2load makes the load. A connection is a full handshake (TLS 1.3, P-256 certificate) and one read.
Reads and puts are JSON over HTTP/1.1 on 16 connections, with values of 256 bytes; nginx answers
with a fixed text of the same size. The client may limit the rate, so compare the servers' CPU time.
Each figure is the median of the rounds.
"""

import argparse
import contextlib
import json
import re
import socket
import statistics
import subprocess
import time
from pathlib import Path

import sides  # finds the programs, and the modules below
from api_tls_lab import HERE, TlsMember
from certificates import Authority
from cluster import Cluster, b64, end_process, free_ports, until

KEY, VALUE = {"key": b64("k")}, {"value": b64("v" * 256)}
# By name: the path, the body, and the number of requests.
LOADS = {"connection": ("range", KEY, 800), "read": ("range", KEY, 30000),
         "put": ("put", {**KEY, **VALUE}, 8000)}
NGINX = """daemon off; master_process off; pid nginx.pid;
events {{ worker_connections 1024; }}
http {{
    access_log off; keepalive_requests 1000000;
    client_body_temp_path t; proxy_temp_path t; fastcgi_temp_path t; uwsgi_temp_path t; scgi_temp_path t;
    ssl_certificate server.crt; ssl_certificate_key server.key;
    ssl_protocols TLSv1.3; ssl_session_tickets off;
    server {{ listen 127.0.0.1:{0}; listen 127.0.0.1:{1} ssl; return 200 '{reply}'; }}
}}
"""


def cpu_s(pid):
    """Of all threads. The number of the clock is made as in clock_getcpuclockid(3)."""
    return time.clock_gettime(~pid << 3 | 2)


@contextlib.contextmanager
def nginx(folder, reply):
    """Gives its pid, and its URLs without and with TLS."""
    ports = free_ports(2)
    (folder / "nginx.conf").write_text(NGINX.format(*ports, reply=reply))
    process = subprocess.Popen(["/usr/sbin/nginx", "-p", folder, "-c", "nginx.conf", "-e", "stderr"])

    def listens():
        with socket.socket() as s:
            return s.connect_ex(("127.0.0.1", ports[1])) == 0

    try:
        until(10, "nginx listens", listens)
        yield process.pid, f"http://127.0.0.1:{ports[0]}", f"https://127.0.0.1:{ports[1]}"
    finally:
        end_process(process)


def measure(folder, load, pid, url):
    """Returns requests a second, and microseconds of the server's CPU for each request."""
    path, body, n = LOADS[load]
    (folder / "body").write_text(json.dumps(body))
    before = cpu_s(pid)
    out = subprocess.check_output(
        ["h2load", "--h1", "-c16", f"-n{n}", "-d", folder / "body",
         "--tls13-ciphers=TLS_AES_128_GCM_SHA256",
         *(["-H", "connection: close"] if load == "connection" else []), f"{url}/v3/kv/{path}"],
        text=True, timeout=60)
    assert f"status codes: {n} 2xx" in out, out
    return float(re.search(r"([\d.]+) req/s", out)[1]), (cpu_s(pid) - before) / n * 1e6


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=3)
    rounds = parser.parse_args().rounds
    with Cluster(1, member=TlsMember) as cluster:
        folder = Path(cluster.folder)
        files = Authority(cluster.folder, "ca").issue("server", HERE)
        cluster.options = ["--cert-file", f"{files}.crt", "--key-file", f"{files}.key"]
        m = cluster.start()
        m.call("/v3/kv/put", {**KEY, **VALUE})
        reply = json.dumps(m.call("/v3/kv/range", KEY), separators=(",", ":"))
        with nginx(folder, reply) as (pid, url, tls_url):
            servers = [(m.pid, m.url), (m.pid, m.tls_url), (pid, url), (pid, tls_url)]
            print("| | Decree | Decree, TLS | nginx | nginx, TLS |\n|---|---|---|---|---|")
            for load in LOADS:
                runs = [[measure(folder, load, *s) for s in servers[:2 if load == "put" else 4]]
                        for _ in range(rounds)]
                cells = ["{:,.0f}/s, {:.1f} µs CPU".format(*map(statistics.median, zip(*column)))
                         for column in zip(*runs)]
                print(f"| {load} | {' | '.join(cells)} |", flush=True)


if __name__ == "__main__" and sides.installed("decree"):
    main()
