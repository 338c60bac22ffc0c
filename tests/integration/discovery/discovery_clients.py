"""dig, HAProxy, nginx and Consul's command on three members with TLS and authentication, before
and after the death of the leader."""

import json
import re
import shutil
import subprocess
import unittest

from cluster import decree, end_process, environment, free_ports, program, until
from gateway_process import DOMAIN, LIMIT_S, Backend, ConsulGateway, Gateway, key_of, listens, request, running
from packages_lab import commands
from secure_lab import Lab, flags

NAME = "app.service.decree.internal"


class Clients(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(Lab(3, ["--enable-consul"]))
        self.leader, self.root, self.third = self.lab.found()

    def kill_leader(self, gateway):
        until(LIMIT_S, "the gateway knows the other members", lambda: "the store has members" in gateway.log())
        self.assertRegex(self.root.root("status", "-o", "table"), r" m1 .* self ")
        self.leader.kill9()
        until(LIMIT_S, "a new leader", lambda: self.root.attempt("put", "/a", "1").returncode == 0, 0.2)

    def start_proxies(self, gateway, backend_port):
        """With the lines of the documents. Returns their ports."""
        def lines(first):
            return commands("guides/discovery.md", first).replace("8053", str(gateway.dns_port))

        ports, path = free_ports(3), gateway.path
        haproxy = lines("resolvers decree").replace(":8001", f"127.0.0.1:{ports[0]}")
        (path / "haproxy.cfg").write_text(
            "global\n maxconn 100\ndefaults\n mode http\n timeout connect 9s\n timeout client 9s\n"
            f" timeout server 9s\n{haproxy}listen sky\n bind 127.0.0.1:{ports[1]}\n"
            f" server-template s 5 _http._tcp.shop.{DOMAIN} resolvers decree init-addr none\n")
        temp = "".join(f"{kind}_temp_path {path};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        (path / "nginx.conf").write_text(
            f"daemon off; master_process off; pid {path}/pid; events {{}} http {{ access_log off; {temp}"
            f"server {{ listen 127.0.0.1:{ports[2]};\n{lines('resolver 127').replace('8081', str(backend_port))} }} }}")
        self.enterContext(running("haproxy", "-q", "-f", path / "haproxy.cfg"))
        self.enterContext(running("nginx", "-e", path / "nginx.log", "-c", path / "nginx.conf"))
        until(LIMIT_S, "the proxies listen", lambda: all(map(listens, ports)))
        return ports

    def test_dig_haproxy_and_nginx(self):
        def add(address):
            self.enterContext(Backend(address, port))
            self.root.root("put", key_of(f"b{address[-1]}._http._tcp.shop"),
                           json.dumps({"host": address, "port": port}))
            return self.enterContext(running(program("decree"), "announce", "app", "--port", port,
                                             "--address", address, "--check=tcp", *login))

        def await_backends(*wanted):
            for proxy in proxies:
                until(LIMIT_S, f"proxy {proxies.index(proxy)} has {wanted}", lambda: set(wanted) == {
                    request(proxy, "GET", "/")[1].decode() for _ in range(12)}, 0.3)
            for name, transport in (NAME, "+notcp"), (f"shop.{DOMAIN}", "+tcp"):
                said = subprocess.check_output(
                    ["dig", "-r", "@127.0.0.1", "-p", str(gateway.dns_port), "+short", transport, name], text=True)
                self.assertEqual(sorted(said.split()), list(wanted))

        port, folder = free_ports(1)[0], self.lab.folder
        self.root.root("program", "add", "app", f"{folder}/app", "--write", "_decree/catalog/services/app/")
        login = ["--endpoints", self.lab.endpoints(), *flags(f"{folder}/app/credentials")]
        refused = decree("announce", "db", "--port=1", "--address=127.0.0.1", *login)
        self.assertEqual((refused.returncode, "decree catalog allow db" in refused.stderr), (4, True))
        self.root.root("program", "add", "dns", f"{folder}/dns", "--read", "_decree/catalog/,/skydns/")
        gateway = self.enterContext(Gateway(self.leader.url, "--join", self.root.token("--for", "dns"),
                                            "--catalog-domains=decree.internal", "--domains", DOMAIN))
        first = add("127.0.0.11")
        add("127.0.0.12")
        proxies = self.start_proxies(gateway, port)
        await_backends("127.0.0.11", "127.0.0.12")
        self.kill_leader(gateway)
        self.assertEqual(end_process(first), 0)
        self.root.root("del", key_of("b1._http._tcp.shop"))
        add("127.0.0.13")
        await_backends("127.0.0.12", "127.0.0.13")
        self.third.kill9()
        until(LIMIT_S, "the gateway misses the majority", lambda: gateway.health() != "ok\n", 0.2)
        await_backends("127.0.0.12", "127.0.0.13")

    def consul_gateway(self):
        """Returns the gateway, and a token for the services app and db. The host may announce app and x."""
        self.root.root("program", "add", "app", f"{self.lab.folder}/app", "--write",
                       "_decree/catalog/services/app/,_decree/catalog/services/db/,/app/")
        token = re.search(r"[-0-9a-f]{36}", self.root.root("consul-token", "add", "app"))[0]
        return self.enterContext(ConsulGateway(
            self.leader.url, "--node=n1", "--join", self.root.token("--agent", "--announce", "app,x"))), token

    def test_a_caller_never_gets_the_rights_of_the_gateway(self):
        g, token = self.consul_gateway()
        g.put("agent/service/register", {"Name": "app", "Check": {"TTL": "1h"}}, token)
        for stranger in None, "unknown":
            for call in ("GET health/service/app", "GET agent/checks", "PUT agent/check/pass/service:app",
                         "PUT agent/service/deregister/app"):
                self.assertEqual(g.call(*call.split(), token=stranger)[0], 403, call)
        self.assertEqual(g.call("PUT", "agent/service/register", {"Name": "x"}, token)[0], 403)
        self.assertEqual(g.call("PUT", "agent/maintenance?enable=true", token=token)[0], 403)
        self.assertIn("refuses the user of decree-consul", g.call("PUT", "agent/service/register", {"Name": "db"}, token)[1])
        g.put(f"agent/check/pass/service:app?token={token}")
        g.await_answer("app.service.consul", ["127.0.0.1"])
        self.assertNotIn(token, g.log())

    def test_a_forgotten_gateway_takes_its_instances_along_while_it_runs(self):
        g, token = self.consul_gateway()
        g.put("agent/service/register", {"Name": "app"}, token)
        self.assertIn("n1", self.root.root("catalog"))
        self.root.root("hosts", "forget", "n1")
        self.assertEqual(json.loads(self.root.root("catalog", "-o", "json")), {"instances": []})

    @unittest.skipUnless(shutil.which("consul"), "consul is not on PATH")
    def test_the_consul_command(self):
        def consul(words):
            return subprocess.check_output(["consul", *words.split()], text=True, timeout=LIMIT_S, env=environment(
                CONSUL_HTTP_ADDR=f"127.0.0.1:{g.port}", CONSUL_HTTP_TOKEN=token, CHECKPOINT_DISABLE="1"))

        g, token = self.consul_gateway()
        for has_leader_died in False, True:
            if has_leader_died:
                self.kill_leader(g)
            consul("services register -name=app -port=80 -tag=eu")
            g.await_answer("eu.app.service.consul", ["127.0.0.1"])
            self.assertRegex(consul("catalog services -tags"), r"app +eu")
            self.assertIn("held", consul("lock app/lock echo held"))
            consul("maint -enable -service=app -reason=disk")
            self.assertIn("disk", consul("maint"))
            g.await_answer("app.service.consul", "NXDOMAIN")
            consul("services deregister -id=app")
            self.assertNotIn("app", consul("catalog services"))
