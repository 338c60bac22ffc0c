"""Five joined hosts run real nginx, which a signal reloads. A seed chooses good and bad versions.
Visitors request pages all the time. What they get is the truth, and the exit code of `decree apply`
and the states in `decree hosts` must agree with it. DECREE_SEED chooses another seed."""

import http.client
import json
import os
import pathlib
import random
import socket
import subprocess
import threading
import unittest

from cluster import end_process, free_ports, until
from site_lab import LIMIT_S, REFUSED, SiteLab

NGINX = "/usr/sbin/nginx"
HOSTS = ("11", "12", "13", "14", "15")  # each name is the last part of the host's address
TEMPLATE = """\
pid FOLDER/{{hostname}}/nginx.pid; error_log FOLDER/{{hostname}}/error.log; events {}
http {
    access_log off;
    client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
    server {
        listen 127.0.0.{{hostname}}:{{getv "/web/port"}};
        STAMP MORE
        return {{getv "/web/status"}} "{{getv "/web/page"}}";
    }
}
"""


class Visitors(threading.Thread):
    def __init__(self, port):
        super().__init__(daemon=True)
        self.port, self.ended, self.lock = port, threading.Event(), threading.Lock()
        self.seen = {host: set() for host in HOSTS}

    def visit(self, host):
        """The page, or what has gone wrong."""
        connection = http.client.HTTPConnection(f"127.0.0.{host}", self.port, timeout=LIMIT_S)
        try:
            connection.request("GET", "/")
            response = connection.getresponse()
            return response.read().decode() if response.status == 200 else f"status {response.status}"
        except (OSError, http.client.HTTPException) as e:
            return type(e).__name__
        finally:
            connection.close()

    def pages(self):
        return {host: self.visit(host) for host in HOSTS}

    def run(self):
        while not self.ended.wait(0.03):
            with self.lock:
                for host, page in self.pages().items():
                    self.seen[host].add(page)

    def harmed(self, *good_pages):
        """The hosts that have given anything else since the last call."""
        with self.lock:
            seen, self.seen = self.seen, {host: set() for host in HOSTS}
        return {host: pages - set(good_pages) for host, pages in seen.items() if pages - set(good_pages)}


@unittest.skipUnless(os.path.exists(NGINX), "nginx is not installed")
class Drill(unittest.TestCase):
    seed, rounds = 1, 1

    def setUp(self):
        self.lab = self.enterContext(SiteLab())
        self.lab.join(*HOSTS)
        self.port, self.wrong_port, self.taken_port = free_ports(3)
        self.nginx = {}
        for host in HOSTS:
            self.enterContext(socket.create_server((f"127.0.0.{host}", self.taken_port)))
            pathlib.Path(self.lab.folder, host, "nginx.conf").write_text("pid nginx.pid; events {}\n")
            self.start_nginx(host)
        self.visitors = Visitors(self.port)
        self.addCleanup(self.visitors.ended.set)

    def start_nginx(self, host):
        folder = f"{self.lab.folder}/{host}"
        self.nginx[host] = subprocess.Popen(
            [NGINX, "-p", folder, "-e", "error.log", "-c", f"{folder}/nginx.conf", "-g", "daemon off;"])
        self.addCleanup(end_process, self.nginx[host])
        until(LIMIT_S, "nginx runs", lambda: os.path.exists(f"{folder}/nginx.pid"))

    def write(self, page, kind, has_stamp):
        folder = self.lab.folder + "/{{.host}}"
        nginx = f"{NGINX} -p {folder} -e error.log -c {folder}/nginx.conf"
        more = {"syntax": "lisen 80;", "taken port": f"listen 127.0.0.{{{{hostname}}}}:{self.taken_port};",
                "new template": f"add_header Page {page};"}.get(kind, "")
        self.lab.write({
            "values.yaml": json.dumps({"web": {
                "page": page, "status": 500 if kind == "errors" else 200,
                "port": self.wrong_port if kind == "wrong port" else self.port}}),
            "web/templates/app": TEMPLATE.replace("FOLDER", self.lab.folder).replace("MORE", more).replace(
                "STAMP", "add_header Stamp {{stamp}};" if has_stamp else ""),
            "web/conf.d/app.conf":
                f"[service]\nshell = yes\ncheck = {nginx} -t -q\nreload = {nginx} -s reload\nverify_timeout = 3s\n"
                f"verify = curl -fsSI http://127.0.0.{{{{.host}}}}:{self.port}/"
                + (" | grep -q {{stamp}}\nverify_interval = 1s\n" if has_stamp else "\n")
                + f"[file main]\nsrc = app\ndest = {folder}/nginx.conf\nkeys = /web\n"})

    def apply(self):
        return self.lab.store.attempt("apply", str(self.lab.site), "--yes", "--wait-timeout=40s")

    def hosts_called_ok(self):
        hosts = json.loads(self.lab.store.attempt("hosts", "-o", "json").stdout)["hosts"]
        return [h["host"] for h in hosts if h["host"] in HOSTS and h["state"] == "ok"]

    def expect_success(self, before, page):
        done = self.apply()
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertEqual(self.visitors.pages(), dict.fromkeys(HOSTS, page))
        self.assertEqual(self.visitors.harmed(before, page), {})
        until(LIMIT_S, "all hosts are ok", lambda: self.hosts_called_ok() == list(HOSTS), 0.2)

    def expect_refusal(self, before, victims_max):
        done = self.apply()
        self.assertEqual(done.returncode, REFUSED, f"visitors get {self.visitors.pages()}\n{done.stdout}")
        for host in self.hosts_called_ok():
            self.assertEqual(self.visitors.visit(host), before, f"{host} is called ok")
        until(LIMIT_S, "all hosts serve the previous page", lambda: all(
            set(self.visitors.pages().values()) == {before} for _ in range(20)), 0.2)
        harmed = self.visitors.harmed(before)
        self.assertLessEqual(len(harmed), victims_max, harmed)

    def drill(self, mistakes, has_stamp):
        seed = int(os.environ.get("DECREE_SEED", self.seed))
        chance, page = random.Random(seed), "first"
        self.write(page, "new value", has_stamp)
        self.lab.apply()
        self.visitors.start()
        for n, kind in enumerate(chance.sample(list(mistakes) * self.rounds, len(mistakes) * self.rounds)):
            print(f"seed {seed}: {kind}", flush=True)
            self.write(f"bad{n}", kind, has_stamp)
            self.expect_refusal(page, mistakes[kind])
            before, page = page, f"good{n}"
            self.write(page, chance.choice(["new value", "new template"]), has_stamp)
            self.expect_success(before, page)

    def test_a_plain_verify_keeps_each_mistake_on_one_host(self):
        self.drill({"wrong port": 1, "errors": 1, "syntax": 0}, has_stamp=False)

    def test_the_stamp_also_finds_an_ignored_reload_and_a_later_death(self):
        self.drill({"wrong port": 1, "taken port": 0}, has_stamp=True)
        end_process(self.nginx["13"])
        until(LIMIT_S, "the dead host is not ok", lambda: self.hosts_called_ok() == ["11", "12", "14", "15"], 0.2)
        self.start_nginx("13")
        until(LIMIT_S, "it is ok again", lambda: self.hosts_called_ok() == list(HOSTS), 0.2)
