"""A shop under systemd: web servers with nginx and an application, HAProxy before them, and visitors who count their errors.

HAProxy repeats no request, so each request that meets a restart is lost."""

import contextlib
import json
import subprocess
import time

from booted import ENVIRONMENT
from cluster import until
from shipped_units import WAIT_S, install, wait
from systemd_fleet import FleetCase

# It needs half a second to start, and the release "crash" never serves.
APP = """#!/usr/bin/python3 -S
import http.server, socket, sys, time
time.sleep(0.5)
if sys.argv[1] == "crash":
    sys.exit("cannot load the release")

class Page(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        time.sleep(1 if self.path == "/slow" else 0)
        self.send_response(200)
        self.end_headers()
        self.wfile.write(f"{socket.gethostname()} {sys.argv[1]}".encode())
    do_POST = do_GET
    def log_message(self, *_): pass

http.server.ThreadingHTTPServer.request_queue_size = 128
http.server.ThreadingHTTPServer(("127.0.0.1", 9000), Page).serve_forever()
"""
# 150 requests a second until its input ends, and at least 2,000. Each fourth is a POST, and each tenth takes a second.
VISITORS = """import asyncio, collections, json, select, sys, time
answers = collections.Counter()

async def ask(i):
    reader, writer = await asyncio.open_connection("127.0.0.1", 8001)
    method, body = ("GET", "") if i % 4 else ("POST", "order=1")
    writer.write(f"{method} {'/' if i % 10 else '/slow'} HTTP/1.0\\r\\nContent-Length: {len(body)}\\r\\n\\r\\n{body}".encode())
    answer = (await reader.read()).decode()
    writer.close()
    return answer.partition("\\r\\n\\r\\n")[2] if answer[9:12] == "200" else ""

async def visit(i):
    try:
        page = await asyncio.wait_for(ask(i), 10)
    except (OSError, asyncio.TimeoutError):
        page = ""
    answers[page or "lost"] += 1

async def main():
    began, visits = time.monotonic(), []
    while len(visits) < 2000 or not select.select([sys.stdin], [], [], 0)[0]:
        visits.append(asyncio.create_task(visit(len(visits))))
        await asyncio.sleep(began + len(visits) / 150 - time.monotonic())
    await asyncio.wait(visits)

asyncio.run(main())
json.dump(answers, sys.stdout)
"""
UNIT = '[Service]\nExecStart=/usr/local/bin/app {{value "/app/release"}}\nRestart=always\n[Install]\nWantedBy=multi-user.target\n'
NGINX = """server {
    listen 8080;
    access_log off;
    location = /health { open_file_cache off; if (-f /run/decree/drained) { return 503; } return 200; }
    location / { proxy_pass http://127.0.0.1:{{value "/web/upstream"}}; }
}
"""
SERVICE = """[service]
check = nginx -t -q
reload = systemd:reload-or-restart nginx
verify = http://localhost:8080/
verify_timeout = 3s
%s
[file shop]
src = shop.conf.tmpl
dest = /etc/nginx/conf.d/shop.conf
[unit app.service]
src = app.service.tmpl
"""
DRAINS = {"none": "", "file": "drain = 3s", "catalog": "drain = 3s\nannounce = shop\nannounce_port = 8080\nannounce_check = /health"}
DRAINS["short"] = DRAINS["catalog"].replace("3s", "1100ms")  # just longer than the longest request
HAPROXY = """global
    maxconn 500
    nbthread 1
    stats socket /run/haproxy/admin.sock mode 600 level admin
defaults
    mode http
    retries 0
    timeout connect 1s
    timeout client 30s
    timeout server 10s
listen shop
    bind :8001
    balance roundrobin
"""
CHECKED_SERVERS = "    mode %s\n    option httpchk GET /health\n    default-server check %s\n"
BALANCER = {
    "lb/conf.d/haproxy.conf": "[service]\ncheck = haproxy -c -f /etc/haproxy/haproxy.cfg\nreload = systemd:reload-or-restart haproxy\n"
                              "update = haproxy:/run/haproxy/admin.sock\n[file main]\nsrc = haproxy.cfg.tmpl\ndest = /etc/haproxy/haproxy.cfg\n",
    "lb/templates/haproxy.cfg.tmpl": HAPROXY + '{{- range service "shop"}}\n    server {{.Node}} {{.AddressPort}}\n{{- end}}\n'}


def values(release, upstream=9000):
    return {"values.yaml": f"web: {{upstream: {upstream}}}\napp: {{release: {release}}}\n"}


class ShopCase(FleetCase):
    def open_shop(self, drain, count=3):
        """Only with the catalog does Decree manage HAProxy."""
        self.webs = self.start_fleet(count)
        self.balancer = self.enterContext(self.make_host("lb1"))
        self.plug(self.balancer)
        for host in self.webs:
            host.write("/usr/local/bin/app", APP)
            host.run("chmod +x /usr/local/bin/app")
        self.balancer.write("/srv/visitors.py", VISITORS)
        self.apply({"web/templates/shop.conf.tmpl": NGINX, "web/templates/app.service.tmpl": UNIT, "site.conf": "after_rollback = warning\n",
                    "web/conf.d/shop.conf": SERVICE % DRAINS[drain], **values("first")})
        if "announce" in DRAINS[drain]:
            token = self.decree("token create --agent --group lb").split()[-1]
            install(self.balancer, f"role = agent\nservices-from-store = yes\njoin = {token}\n")
            self.balancer.run("systemctl start decreed-agent")
            wait(self.first, "decree get _decree/hosts/lb1 | grep takes_site")
            self.apply(BALANCER)
        else:
            self.start_haproxy()

    def start_haproxy(self, mode="http", checks="inter 500ms fall 2 rise 2"):
        servers = "".join(f"    server {host.name} {host.address}:8080\n" for host in self.webs)
        self.balancer.write("/etc/haproxy/haproxy.cfg", HAPROXY + CHECKED_SERVERS % (mode, checks) + servers)
        self.balancer.run("systemctl restart haproxy")

    def await_servers(self, hosts=None):
        """By default all hosts."""
        def serving():
            pages = self.balancer.run("curl -sm 5 -H 'Connection: close' -w '\\n' '127.0.0.1:8001/[1-9]'", check=False).stdout
            return {line.split()[0] for line in pages.splitlines() if line.strip()}
        until(WAIT_S, "HAProxy serves from these hosts", lambda: serving() == {host.name for host in hosts or self.webs}, 0.2)

    @contextlib.contextmanager
    def visitors(self, before=None, after=None):
        """Gives a dictionary. Afterwards it counts the answers, such as "web1 first", and "lost".

        `before` and `after` are the hosts that serve then, by default all."""
        self.await_servers(before)
        answers = {"lost": 0}
        with subprocess.Popen([*self.balancer.prefix, "/usr/bin/python3", "/srv/visitors.py"], env=ENVIRONMENT,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
            time.sleep(1)  # slow requests are then under way
            yield answers
            self.await_servers(after)
            answers.update(json.loads(process.communicate(timeout=WAIT_S)[0]))

    def changes(self, release):
        """By their names, functions that each make a change. Call them in this order."""
        return {"a good restart": lambda: self.apply(values(release)),
                "a bad upstream": lambda: self.apply(values(release, upstream=9999), code=6),
                "a release that crashes": lambda: self.apply(values("crash"), code=6),
                "a rollback": lambda: self.decree(f"rollback {self.live_version() - 1}")}

    def live_version(self):
        return max(v["version"] for v in json.loads(self.decree("site log -o json"))["versions"] if v.get("written", True))
