"""A real HAProxy whose servers, map and list an agent takes from live keys."""

import contextlib
import os
import re
import socket
import subprocess

from agent_host import Host
from cluster import end_process, free_ports, until

CONFIG = """global
    stats socket "$SOCKET" level admin
    nbthread 1
    maxconn 300
defaults
    mode http
    timeout connect 5s
    timeout client 10m
    timeout server 10m
frontend web
    bind "127.0.0.1:$PORT"
    http-request deny if { path -f OUT/list }
    http-request set-header X-To %[path,map_beg(OUT/map)]
    default_backend app
backend app
    balance roundrobin
"""
FILES = "cfg", "map", "list"


class Haproxy:
    def __init__(self, host, name):
        self.socket, self.port = host.path(f"{name}.sock"), free_ports(1)[0]
        self.host, self.pidfile = host, host.path(f"{name}.pid")

    @contextlib.contextmanager
    def running(self, *flags):
        with open(self.host.path("haproxy.log"), "ab") as log:
            process = subprocess.Popen(["haproxy", *flags, "-f", self.host.dest("cfg"), "-p", self.pidfile], stdout=log, stderr=log,
                                       env={**os.environ, "SOCKET": self.socket, "PORT": str(self.port)})
        try:
            until(30, "HAProxy answers", self.worker, 0.005)
            yield process
        finally:
            end_process(process)

    def ask(self, command):
        with socket.socket(socket.AF_UNIX) as s:
            s.connect(self.socket)
            s.sendall(command.encode() + b"\n")
            return b"".join(iter(lambda: s.recv(1 << 16), b"")).decode()

    def worker(self):
        with contextlib.suppress(OSError):
            return next((line for line in self.ask("show info").splitlines() if line.startswith("Pid:")), None)

    def adds_servers(self):
        return int(re.search(r"Version: (\d+)", self.ask("show info"))[1]) >= 3

    def servers(self):
        """By name: address, port, weight, whether it is checked, its maxconn, and whether it is in maintenance."""
        limits = {f"{c[0]}/{c[1]}": c[6] for c in (line.split(",") for line in self.ask("show stat").splitlines()) if len(c) > 6}
        rows = [line.split() for line in self.ask("show servers state").splitlines()[2:] if line]
        return {f"{c[1]}/{c[3]}": (c[4], c[18], c[7], int(c[13]) & 4, limits[f"{c[1]}/{c[3]}"], int(c[6]) & 1) for c in rows}

    def entries(self, kind, name):
        return [line.partition(" ")[2] for line in self.ask(f"show {kind} {self.host.dest(name)}").split("\n")]


def change(host, name, text):
    """Returns the revision once HAProxy has it. It reads the log, since a busy agent delays its reports."""
    def count():
        return len(re.findall("(updated without a reload|reloaded) service", host.log()))

    before, revision = count(), host.put(f"/lb/{name}", text)
    until(60, "HAProxy has the change", lambda: count() > before)
    return revision


@contextlib.contextmanager
def updated_haproxy(servers="", has_update=True):
    """Yields the host and its HAProxy. The keys /lb/cfg, /lb/map and /lb/list end the three files."""
    with Host() as host:
        proxy = Haproxy(host, "live")
        config = CONFIG.replace("OUT", host.out)
        check = f"SOCKET=/a PORT=1 haproxy -c -f {host.dest('cfg')}"  # Debian's unit repeats it for a reload
        host.write("conf/conf.d/app.conf",
                   f"[service]\nshell = yes\ncheck = {check}\nlive = /lb\n"
                   f"reload = {check} && kill -USR2 $(cat {proxy.pidfile})\npidfile = {proxy.pidfile}\n"
                   + f"update = haproxy:{proxy.socket}\n" * has_update
                   + "".join(f"[file {name}]\nsrc = {name}\ndest = {host.dest(name)}\nkeys = /lb\n" for name in FILES))
        for name in FILES:
            head = config if name == "cfg" else ""
            host.write(f"conf/templates/{name}", f'{head}{{{{getv "/lb/{name}" ""}}}}')
            host.write(host.dest(name), config + "# original\n" if name == "cfg" else "")
        with proxy.running("-W") as proxy.master:
            revision = host.put("/lb/cfg", servers)
            host.start()
            host.wait_applied(revision, 60)
            yield host, proxy
