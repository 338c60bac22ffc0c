"""A host whose agent has the name consul-template, and a real Consul for it."""

import json
import os
import shutil
import subprocess
import tempfile
import unittest
import urllib.parse
import urllib.request

from agent_host import Host
from cluster import end_process, free_ports, program, until

OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def fetch(port, path="/"):
    """The text of a page, or None."""
    try:
        with OPENER.open(f"http://127.0.0.1:{port}{path}", timeout=5) as answer:
            return answer.read().decode()
    except OSError:
        return None


def end_of(host):
    """Waits until the agent ends by itself. Returns its exit code."""
    code, host.agent = host.agent.wait(30), None
    return code


class Consul:
    """A single server on loopback, which forgets all at a stop unless `on_disk`. Use it as a context."""

    TOKEN = "token-of-root"

    def __init__(self, on_disk=False, **config):
        if not shutil.which("consul"):
            raise unittest.SkipTest("needs the program consul on PATH")
        self.port, self.tls_port, server, serf = free_ports(4)
        self.address, self.process, self.on_disk = f"127.0.0.1:{self.port}", None, on_disk
        self.folder = tempfile.mkdtemp(prefix="decree-consul-")
        ports = dict(http=self.port, https=self.tls_port if "cert_file" in config else -1,
                     server=server, serf_lan=serf, serf_wan=-1, dns=-1, grpc=-1)
        with open(f"{self.folder}/c.json", "w", encoding="utf-8") as f:
            json.dump(dict(ports=ports, bind_addr="127.0.0.1", node_name="server", log_level="err",
                           disable_update_check=True, connect={"enabled": False}, **config), f)

    def __enter__(self):
        try:
            self.start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self.stop()
        shutil.rmtree(self.folder)

    def start(self):
        mode = ["-server", "-bootstrap", "-data-dir", self.folder] if self.on_disk else ["-dev"]
        self.process = subprocess.Popen(["consul", "agent", *mode, f"-config-file={self.folder}/c.json"],
                                        stdout=subprocess.DEVNULL)
        until(60, "Consul serves", every_s=0.1,
              probe=lambda: "consul" in (fetch(self.port, f"/v1/catalog/services?token={self.TOKEN}") or ""))

    def stop(self):
        end_process(self.process, 9)

    def call(self, path, body=b"", method="PUT"):
        data = body if isinstance(body, bytes) else json.dumps(body).encode()
        request = urllib.request.Request(f"http://{self.address}/v1/{path}", data,
                                         {"X-Consul-Token": self.TOKEN}, method=method)
        with OPENER.open(request, timeout=30) as answer:
            return json.loads(answer.read() or "null")

    def put(self, key, value):
        self.call("kv" + urllib.parse.quote(key), value.encode())

    def register(self, service, node, port, status="passing", tags=()):
        self.call("catalog/register", {
            "Node": node, "Address": "127.0.0.1", "Service": {"Service": service, "Port": port, "Tags": tags},
            "Check": {"Name": service, "ServiceID": service, "Status": status}})


class TemplateHost(Host):
    """Reads `consul`, or else its own store."""

    def __init__(self, consul=None, **more):
        super().__init__(store=consul is None, **more)
        self.source = ["-consul-addr", consul.address] if consul else ["-decree-endpoints", self.endpoints]
        self.program = self.path("consul-template")
        os.symlink(os.path.abspath(program("decreed-agent")), self.program)

    def arguments(self, *more):
        return [self.program, *self.source, "-decree-name=h1", "-decree-state-dir", self.state,
                "-log-level=info", "-config", self.conf, *more]

    def template(self, contents, name="app", more="", **settings):
        settings = dict(contents=contents, destination=self.dest(name), **settings)
        pairs = "".join(f"  {key} = {json.dumps(value)}\n" for key, value in settings.items())
        self.write(f"conf/{os.path.basename(name)}.hcl", f"template {{\n{pairs}{more}}}\n")

    def register(self, service, node, port, status="passing", tags=()):
        self.put(f"_decree/catalog/services/{service}/{node}/{service}", json.dumps({
            "service": service, "address": "127.0.0.1", "port": port, "tags": tags, "leased": True,
            "checks": [{"id": "c", "status": status}]}))


# Notes each reading of its file, and dies of the value "bad".
PROGRAM = """cd "$(dirname "$0")"
load() { read -r v <out/app; echo "$1:$v" >>events; [ "$v" != bad ] || exit 3; }
trap 'load hup' HUP
trap 'echo usr1 >>events' USR1
trap 'exit 7' USR2
trap 'exit 0' TERM
(trap '' HUP; exec sleep 600) &
trap "kill $!" EXIT
load start
while :; do wait; done
"""


def wait_events(host, events):
    until(30, f"the program has seen {events}", lambda: (host.read("events") or "").split() == events.split())
