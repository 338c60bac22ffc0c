"""The fleet of host_outages: three secured members behind proxies, and hosts with a network and an nginx of their own."""

import contextlib
import http.client
import json
import pathlib
import re
import shutil
import subprocess
import time

import net
from cluster import end_process, environment, program, until
from late_link import LateLink, stalled
from nginx_fleet import NGINX
from secure_lab import Agent, SecureMember
from site_lab import LIMIT_S, SiteLab

PORT = 8080
TEMPLATE = """\
pid nginx.pid; error_log error.log; user root; events {}
http {
    access_log off;
    client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
    server {
        listen PORT;
        if (-f FOLDER/{{hostname}}/fails-{{getv "/web/page"}}) { return 500; }
        location / { return 200 "{{getv "/web/page"}} {{getv "/web/word" "-"}}"; }
    }
}
"""


class ProxiedMember(SecureMember):
    """Hosts learn only the address of its proxy."""

    def arguments(self):
        return [*super().arguments(), "--advertise-client-urls", f"https://{self.link.address}:{self.link.port}"]


class Host(Agent):
    def __init__(self, fleet, machine):
        super().__init__(fleet, machine.name)
        self.machine = machine
        self.slow = pathlib.Path(self.dir, "slow")  # while this file exists, a reload waits
        shutil.rmtree(f"{self.dir}/conf.d")
        pathlib.Path(self.dir, "nginx.conf").write_text("pid nginx.pid; events {}\n")
        nginx = subprocess.Popen([*machine.prefix, NGINX, "-p", self.dir, "-e", "error.log", "-c", "nginx.conf", "-g", "daemon off;"])
        fleet.cleanups.callback(end_process, nginx)
        until(LIMIT_S, "nginx runs", pathlib.Path(self.dir, "nginx.pid").exists)

    def start(self, *words):
        with open(f"{self.dir}/log", "ab") as log:
            self.process = subprocess.Popen(
                [*self.machine.prefix, program("decreed"), "--role=agent", "--name", self.name, "--conf-dir", self.dir,
                 "--state-dir", f"{self.dir}/state", "--services-from-store", *words],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=environment())

    def fail_with(self, page):
        pathlib.Path(self.dir, f"fails-{page}").touch()

    def visit(self):
        with contextlib.closing(http.client.HTTPConnection(self.machine.address, PORT, timeout=2)) as connection:
            try:
                connection.request("GET", "/")
                response = connection.getresponse()
                return response.read().decode() if response.status == 200 else f"status {response.status}"
            except (OSError, http.client.HTTPException) as e:
                return type(e).__name__


class OutageFleet(SiteLab):
    """Enter it on a net.Network. The members and the commands run at the bridge."""

    def __init__(self, network):
        super().__init__(3, member=ProxiedMember)
        self.network, self.machines = network, list(network.hosts)
        self.bridge = net.Host(network, "switch", 254)
        network.hosts.append(self.bridge)
        for member in self.members:
            member.host = self.bridge.address
            member.link = LateLink((member.host, member.client_port), member.host)
        self.links = [member.link for member in self.members]

    def __enter__(self):
        super().__enter__()
        for link in self.links:
            self.cleanups.callback(link.close)
        token = re.search(r"--join (\S+)", self.root("token", "create", "--agent", "--group", "web"))[1]
        for machine in self.machines:
            Host(self, machine).start("--join", token)
        self.await_reports([host.name for host in self.agents])
        return self

    def write_first_site(self):
        folder = self.folder + "/{{.host}}"
        nginx = f"{NGINX} -p {folder} -e error.log -c nginx.conf"
        self.write({
            "web/templates/nginx": TEMPLATE.replace("FOLDER", self.folder).replace("PORT", str(PORT)),
            "web/conf.d/nginx.conf": f"[service]\nshell = yes\ncheck = {nginx} -t -q\n"
                                     f"reload = while test -e {folder}/slow; do sleep 0.05; done; {nginx} -s reload\n"
                                     f"verify = curl -fs http://127.0.0.1:{PORT}/\nverify_timeout = 12s\nreload_timeout = 90s\nrollout = 3\n"
                                     f"[file main]\nsrc = nginx\ndest = {folder}/nginx.conf\nkeys = /web\n"})

    def answer(self, host):
        """The result in the host's answer to an apply."""
        return json.loads(self.value(f"_decree/plan/answers/{host.name}") or "{}").get("result")

    def states(self):
        return [h["state"] for h in json.loads(self.store.attempt("hosts", "-o", "json").stdout)["hosts"] if h["host"].startswith("web")]

    def stall(self, host):
        return stalled(self.links, host.machine.address)

    def cut(self, host, seconds):
        self.network.part([host.machine], [self.bridge])
        self.network.apply()
        time.sleep(seconds)
        self.network.heal_all()
        self.network.apply()
