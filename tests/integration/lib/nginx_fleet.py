"""Joined hosts that run real nginx, which a signal reloads; their site; and their visitors."""

import ctypes
import http.client
import itertools
import json
import os
import pathlib
import re
import socket
import subprocess
import threading
import time

from cluster import end_process, free_ports, until
from site_lab import LIMIT_S, SiteLab

NGINX = "/usr/sbin/nginx"
NFT = "/usr/sbin/nft"
CLONE_NEWNET = 0x40000000
TEMPLATE = """\
pid FOLDER/{{hostname}}/nginx.pid; error_log FOLDER/{{hostname}}/error.log; events {}
http {
    access_log off;
    client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
    server {
        listen 127.0.0.{{hostname}}:{{getv "/web/port"}};
        root FOLDER/{{hostname}};
        include FOLDER/{{hostname}}/*.included;
        add_header Page {{getv "/web/page"}};
        {{if exists "/web/status"}}return {{getv "/web/status"}};{{end}}
        MORE
    }
}
"""


def leave_network():
    """Moves this thread and its later children into a network of their own, where a firewall can harm
    nothing else. Returns whether that is possible here."""
    if not os.path.exists(NFT) or ctypes.CDLL(None).unshare(CLONE_NEWNET) != 0:
        return False
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    return True


class Visitors(threading.Thread):
    def __init__(self, port):
        super().__init__(daemon=True)
        self.port, self.ended, self.lock = port, threading.Event(), threading.Lock()
        self.seen = {}
        self.backends = {}  # for each host: when it has first shown each backend

    def is_replaced(self, host, backend):
        """Old workers of nginx answer for a moment after a reload."""
        known = self.backends.setdefault(host, {})
        known.setdefault(backend, time.monotonic())
        return any(other > backend and time.monotonic() - since > 1 for other, since in list(known.items()))

    def visit(self, host):
        """The name of the page, or what has gone wrong."""
        connection = http.client.HTTPConnection(f"127.0.0.{host}", self.port, timeout=LIMIT_S)
        try:
            connection.request("GET", "/index.html")
            response = connection.getresponse()
            if (backend := response.getheader("Backend")) and self.is_replaced(host, int(backend)):
                return f"the replaced backend {backend}"
            return response.getheader("Page") if response.status == 200 else f"status {response.status}"
        except (OSError, http.client.HTTPException) as e:
            return type(e).__name__
        finally:
            connection.close()

    def pages(self):
        return {host: self.visit(host) for host in self.seen}

    def admit(self, host):
        with self.lock:
            self.seen[host] = set()

    def run(self):
        while not self.ended.wait(0.03):
            with self.lock:
                for host, page in self.pages().items():
                    self.seen[host].add(page)

    def harmed(self, *good_pages):
        """The hosts that have given anything else since the last call."""
        with self.lock:
            seen, self.seen = self.seen, {host: set() for host in self.seen}
        return {host: pages - set(good_pages) for host, pages in seen.items() if pages - set(good_pages)}


class NginxFleet(SiteLab):
    """The name of a host is the last part of its address."""

    has_stamp = has_backends = False

    def __enter__(self):
        self.has_firewall = leave_network()
        super().__enter__()
        os.chmod(self.folder, 0o711)  # for the workers of nginx
        self.port, self.wrong_port, self.taken_port = free_ports(3)
        self.nginx, self.numbers = {}, itertools.count(11)
        self.backends_rest = threading.Lock()
        self.visitors = Visitors(self.port)
        self.cleanups.callback(self.visitors.ended.set)
        return self

    def add_host(self, labels="zone=a"):
        host = str(next(self.numbers))
        self.cleanups.enter_context(socket.create_server((f"127.0.0.{host}", self.taken_port)))
        os.mkdir(f"{self.folder}/{host}")
        pathlib.Path(self.folder, host, "nginx.conf").write_text("pid nginx.pid; events {}\n")
        self.needed_file(host).touch()
        self.start_nginx(host)
        self.join(host, allows=("--services-from-store", "--labels", labels, "--address", f"127.0.0.{host}"))
        return host

    def replace_backends(self):
        """From now on a new backend takes the place of the last one every few seconds."""
        def replace():
            number = 0
            while not self.visitors.ended.wait(2.5):
                number += 1
                with self.backends_rest:
                    self.store.attempt("put", "/backend", str(number))

        self.has_backends = True
        self.root("put", "/backend", "0")
        thread = threading.Thread(target=replace)
        thread.start()
        self.cleanups.callback(thread.join)
        self.cleanups.callback(self.visitors.ended.set)

    def snapshot(self):
        """Without the traces of the backends."""
        return {name: (*attributes, re.sub(rb"(Backend|Stamp) \w+", b"", text))
                for name, (*attributes, text) in super().snapshot().items() if not (self.has_backends and "/." in name)}

    def needed_file(self, host):
        """Some versions fail on a host without it."""
        return pathlib.Path(self.folder, host, "needed.log")

    def start_nginx(self, host):
        folder = f"{self.folder}/{host}"
        self.nginx[host] = subprocess.Popen(
            [NGINX, "-p", folder, "-e", "error.log", "-c", f"{folder}/nginx.conf", "-g", "daemon off;"])
        self.cleanups.callback(end_process, self.nginx[host])
        until(LIMIT_S, "nginx runs", lambda: os.path.exists(f"{folder}/nginx.pid"))

    def write_version(self, page, kind):
        """The site that serves this page, with one kind of change or mistake."""
        def pick(usual, **by_kind):
            return by_kind.get(kind, usual)

        folder, url = self.folder + "/{{.host}}", f"http://127.0.0.{{{{.host}}}}:{self.port}/index.html"
        nginx = f"{NGINX} -p {folder} -e error.log -c {folder}/nginx.conf"
        commands = f"[service]\nshell = yes\ncheck = {nginx} -t -q\nreload = {nginx} -s {pick('reload', command='relaod')}\n"

        needs_file = f"if (!-f {self.needed_file('{{hostname}}')}) {{ return 500; }}"

        def section(name, dest, keys="/web"):
            return f"[file {name}]\nsrc = {name}\ndest = {folder}/{dest}\nkeys = {keys}\n"

        self.write({
            "values.yaml": json.dumps({"web": {
                "page": page, "port": pick(self.port, port=self.wrong_port), **pick({}, value={"status": 500})}}),
            "hosts/14.yaml": pick("web/own: 1", own_value="web/status: 500"),
            "web/templates/app": TEMPLATE.replace("FOLDER", self.folder).replace("MORE", pick(
                "", syntax="lisen 80;", taken_port=f"listen 127.0.0.{{{{hostname}}}}:{self.taken_port};",
                odd_host=needs_file, late=needs_file,
                new_template=f"# {page}") + "\nadd_header Stamp {{stamp}};" * self.has_stamp
                + '\nadd_header Backend {{getv "/backend"}};' * self.has_backends),
            "web/templates/index": "hello\n",
            "web/templates/status": "return 500;\n",
            "web/conf.d/app.conf":
                commands + pick("", late="rollout = 1\nsettle = 1500ms\n") + f"verify_timeout = 3s\nverify = curl -fsSI {url}"
                + " | grep -q {{stamp}}\nverify_interval = 1s" * self.has_stamp
                + "\nannounce = app\nannounce_interval = 500ms\n"
                f"announce_port = {pick(self.port, announce=self.wrong_port)}\n"
                + "live = /backend\n" * self.has_backends + section("app", "nginx.conf", "/web" + ", /backend" * self.has_backends)
                + section("index", pick("index.html", dest="indx.html"))
                + (f"owner = {pick('nobody', owner='root')}\nmode = {pick('0600', mode='0200')}\n" if os.getuid() == 0 else "")
                + pick("", new_file=section("index", page).replace("[file index]", "[file added]")),
            "web/conf.d/new.conf": commands + section("status", "new.included")})
        if kind != "new_service":
            self.write({"web/conf.d/new.conf": None})
        if self.has_firewall:
            ports = ", ".join(str(member.client_port) for member in self.members)
            rule = pick("", firewall=f"tcp dport {{ {ports} }} tcp flags syn drop")
            self.write({
                "web/conf.d/wall.conf": f"[service]\nreload = {NFT} -f {folder}/wall\n" + section("wall", "wall"),
                "web/templates/wall": "flush ruleset\ntable inet wall {\nchain input {\n"
                                      f"type filter hook input priority 0\n{rule}\n}}\n}}\n"})

    def hosts_called_ok(self):
        hosts = json.loads(self.store.attempt("hosts", "-o", "json").stdout or '{"hosts": []}')["hosts"]
        return [h["host"] for h in hosts if h["host"] in self.nginx and h["state"] == "ok"]

    def await_health(self, page):
        until(LIMIT_S, f"all hosts serve {page}", lambda: all(
            set(self.visitors.pages().values()) == {page} for _ in range(20)), 0.2)
        with self.backends_rest:  # agents report at a limited pace, and would always seem to be behind
            until(LIMIT_S, "all hosts are ok", lambda: self.hosts_called_ok() == sorted(self.nginx), 0.2)


HOSTS_MIN, HOSTS_MAX = 5, 8
# Each with the number of hosts on which visitors may meet it. Only root's workers are another user.
MISTAKES = {"port": 1, "value": 1, "syntax": 0, "dest": 1, "command": 0, "announce": 1, "own_value": 1,
            "new_service": 1, "odd_host": 1, "late": 1, "firewall": 0,
            **({"mode": 1, "owner": 1} if os.getuid() == 0 else {})}
# With these, other hosts may serve the version well until the bad one fails.
PARTLY_GOOD = ("own_value", "announce", "new_service", "odd_host", "late", "firewall")
