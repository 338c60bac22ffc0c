"""Consul's real clients, unchanged. They talk to decree-consul in front of three members with
authentication. In each test the leader dies, and the client must go on."""

import contextlib
import glob
import importlib.util
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import types
import unittest
import urllib.request

from cluster import NO_ANSWER, Cluster, end_process, environment, free_ports, program, until
from consul_lab import ENABLED, LIMIT_S, Api, add_user, enable_auth, needs, run

sys.path.append("/usr/lib/python3/dist-packages")  # consul2, also for another Python than Debian's
POSTGRES = max(glob.glob("/usr/lib/postgresql/*/bin"), default="/usr/lib/postgresql")


def soon(what, probe, limit_s=LIMIT_S):
    def attempt():
        with contextlib.suppress(*NO_ANSWER):
            return probe()
        return None
    return until(limit_s, what, attempt, 0.2)


class Clients(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(3, [*ENABLED, "--bcrypt-cost=4"]))
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        leader = self.cluster.start()
        self.token = add_user(leader, "app", readwrite=["/app/", "/traefik", "/service/", "_decree/catalog/services/"])
        add_user(leader, "host:h", read=["_decree/announce/"])
        Api(leader).put("kv/secret", "1")
        enable_auth(leader)
        self.port, = free_ports(1)
        self.address = f"127.0.0.1:{self.port}"
        self.env = environment(CONSUL_HTTP_ADDR=self.address, CONSUL_HTTP_TOKEN=self.token, CHECKPOINT_DISABLE="1")
        self.spawn(program("decree-consul"), "--endpoints", f"{leader.url},{self.cluster.endpoints(leader)}",
                   "--listen", self.address, "--listen-dns=", "--node=h", "--address=127.0.0.1", "--log-level=error",
                   "--state-dir", self.folder / "gateway", "--username=host:h", "--password-file", self.write("pw", "pw"))
        self.api = Api(types.SimpleNamespace(host="127.0.0.1", client_port=self.port, client_tls=None), self.token)
        soon("the host is alive", lambda: b"passing" in self.api.get("health/node/h").body)

    def write(self, name, text):
        (path := self.folder / name).parent.mkdir(exist_ok=True)
        path.write_text(text)
        path.chmod(0o600)
        return path

    def wait_file(self, name, text):
        soon(f"{name} has {text}", lambda: text in (self.folder / name).read_text())

    def spawn(self, *words, **more):
        process = subprocess.Popen(words, **{"env": self.env, "cwd": self.folder, "stdin": subprocess.DEVNULL, **more})
        self.addCleanup(end_process, process)
        return process

    def kill_leader(self):
        address = self.api.get("status/leader").json
        next(m for m in self.cluster.members if m.peer_url.endswith(address)).kill9()
        soon("a new leader", lambda: self.api.put("kv/app/probe").status == 200)

    def consul(self, *words):
        return subprocess.check_output(["consul", *words], env=self.env, cwd=self.folder, text=True, timeout=LIMIT_S)

    @needs("consul")
    def test_the_consul_command(self):
        self.consul("kv", "put", "-flags=42", "app/a", "one")
        self.assertEqual(self.consul("kv", "get", "-recurse"), "app/a:one\n")
        exported = self.consul("kv", "export", "app/a")
        self.consul("services", "register", "-name=web", "-port=80", "-tag=blue")
        self.assertRegex(self.consul("catalog", "services", "-tags"), r"web +blue")
        self.assertRegex(self.consul("members"), r"m3 +127.0.0.1:\d+ +alive +server")
        self.spawn("consul", "watch", "-type=keyprefix", "-prefix=app/", "cat > keys")
        self.spawn("consul", "watch", "-type=service", "-service=web", "cat > web")
        holder = self.spawn("consul", "lock", "app/job", "echo 1 >> order; until [ -e go ]; do sleep .1; done; echo 2 >> order")
        for name, text in ("keys", "app/a"), ("web", "blue"), ("order", "1"):
            self.wait_file(name, text)
        self.kill_leader()
        waiter = self.spawn("consul", "lock", "app/job", "echo 3 >> order")
        soon("the second waits", lambda: len(self.api.get("session/list").json) == 2)
        self.assertEqual(self.consul("lock", "-n=2", "app/pool", "echo in"), "in\n")
        self.consul("kv", "put", "app/later", "two")
        self.consul("services", "deregister", "-id=web")
        self.wait_file("keys", "app/later")
        soon("the watch sees no instance", lambda: (self.folder / "web").read_text() == "[]\n")
        self.write("go", "")
        self.assertEqual((holder.wait(LIMIT_S), waiter.wait(LIMIT_S)), (0, 0))
        self.wait_file("order", "1\n2\n3\n")
        self.assertRegex(self.consul("catalog", "nodes"), r"\nh .*127.0.0.1 +dc1")
        member, path = next(m for m in self.cluster.members if m.process), self.write("export", exported)
        for restore in (lambda: self.consul("kv", "import", "@export"),
                        lambda: run(member, "import", "--from-consul", path, "--user=root:pw")):
            self.consul("kv", "delete", "-recurse", "app/")
            restore()
            self.assertEqual(self.consul("kv", "export", "app/"), exported)

    @needs("traefik")
    def test_traefik_with_both_providers(self):
        port, backend = free_ports(2)

        def routes(name):
            request = urllib.request.Request(f"http://127.0.0.1:{port}/ping", headers={"Host": name})
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=LIMIT_S) as reply:
                return reply.read() == b"OK"

        def publish(name):
            self.api.put("kv/traefik/http/routers/r/rule", f"Host(`key.{name}`)")
            self.api.put("agent/service/register", {"Name": name, "Port": backend, "Tags": [
                "traefik.enable=true", f"traefik.http.routers.{name}.rule=Host(`catalog.{name}`)"]})
            for provider in "key", "catalog":
                soon(f"a route by {provider}", lambda provider=provider: routes(f"{provider}.{name}"))
        self.api.put("kv/traefik/http/routers/r/service", "s")
        self.api.put("kv/traefik/http/services/s/loadbalancer/servers/0/url", f"http://127.0.0.1:{backend}")
        self.spawn("traefik", "--global.checknewversion=false", "--global.sendanonymoususage=false", "--log.level=fatal",
                   f"--entrypoints.web.address=127.0.0.1:{port}", "--entrypoints.web.asdefault",
                   f"--entrypoints.back.address=127.0.0.1:{backend}", "--ping.entrypoint=back",
                   "--providers.providersthrottleduration=100ms",
                   f"--providers.consul.endpoints={self.address}", f"--providers.consul.token={self.token}",
                   *("--providers.consulcatalog." + option for option in (
                       "watch", "exposedbydefault=false", f"endpoint.address={self.address}", f"endpoint.token={self.token}")))
        publish("before")
        self.kill_leader()
        publish("after")

    @needs("confd")
    def test_confd_watches_the_whole_store_with_the_right_for_a_prefix(self):
        self.write("conf.d/a.toml", f'[template]\nsrc = "a"\ndest = "{self.folder}/out"\nkeys = ["/app/a"]\n')
        self.write("templates/a", '{{getv "/app/a"}}')
        self.api.put("kv/app/a", "one")
        self.spawn("confd", "-backend=consul", "-node", self.address, "-confdir", self.folder, "-watch",
                   "-config-file", self.write("confd.toml", ""), "-log-level=fatal")
        self.wait_file("out", "one")
        self.kill_leader()
        self.api.put("kv/app/a", "two")
        self.wait_file("out", "two")

    @unittest.skipUnless(importlib.util.find_spec("consul"), "python3-consul2 is not installed")
    def test_python_consul2(self):
        consul = importlib.import_module("consul")
        client = consul.Consul("127.0.0.1", self.port, token=self.token)
        self.addCleanup(client.http.session.close)
        session = client.session.create(ttl=60, lock_delay=0, behavior="delete")
        self.assertTrue(client.kv.put("app/lock", "me", acquire=session))
        client.agent.service.register("api", port=1, check=consul.Check.ttl("10m"))
        index, healthy = client.health.service("api", passing=True)
        self.assertEqual(healthy, [])
        self.assertRaises(consul.ACLPermissionDenied, client.kv.get, "secret")
        self.kill_leader()
        client.agent.check.ttl_pass("service:api")
        soon("the instance is healthy", lambda: client.health.service("api", index=index, passing=True)[1])
        self.assertEqual(client.session.renew(session)["ID"], client.kv.get("app/lock")[1]["Session"])
        client.session.destroy(session)
        self.assertEqual(client.kv.get("app/", keys=True)[1], ["app/probe"])

    def patroni(self, name):
        """Returns the process, and a function that runs SQL."""
        rest, port = free_ports(2)
        home = self.folder / name
        path = self.write(name + "/patroni.yml", json.dumps({
            "scope": "pg", "name": name, "watchdog": {"mode": "off"}, "log": {"level": "CRITICAL"},
            "consul": {"host": self.address, "token": self.token, "checks": [], "register_service": True,
                       "service_check_interval": "1s"},
            "restapi": dict.fromkeys(["listen", "connect_address"], f"127.0.0.1:{rest}"),
            "bootstrap": {"dcs": {"ttl": 20, "loop_wait": 2, "retry_timeout": 8}, "initdb": ["no-sync"]},
            "postgresql": {**dict.fromkeys(["listen", "connect_address"], f"127.0.0.1:{port}"),
                           "data_dir": f"{home}/data", "bin_dir": POSTGRES, "pgpass": f"{home}/pass",
                           "basebackup": {"checkpoint": "fast"},
                           "parameters": {"unix_socket_directories": str(home), "fsync": "off"},
                           "authentication": {"superuser": {"username": "postgres"},
                                              "replication": {"username": "copier"}}}}))
        user = "nobody" if os.getuid() == 0 else None
        for owned in (self.folder, home, path) if user else ():
            shutil.chown(owned, user)
        process = self.spawn("patroni", path, env={"PATH": os.defpath}, user=user, stdout=subprocess.DEVNULL)
        return process, lambda sql: subprocess.run(
            [POSTGRES + "/psql", f"host=127.0.0.1 port={port} user=postgres", "-XAtc", sql],
            capture_output=True, text=True, timeout=LIMIT_S, check=False).stdout.strip()

    @needs("patroni", POSTGRES + "/initdb")
    def test_patroni_keeps_its_primary_and_then_fails_over(self):
        def is_primary(name):
            return [x["Service"]["ID"] for x in self.api.get("health/service/pg?passing&tag=master").json] == ["pg/" + name]
        first, on_first = self.patroni("first")
        soon("the first is the primary", lambda: is_primary("first"), 180)
        on_first("create table t as select 42")
        lock = self.api.entry("service/pg/leader")
        self.kill_leader()
        _, on_second = self.patroni("second")
        soon("the second has the row", lambda: on_second("table t") == "42", 180)
        self.assertEqual(self.api.entry("service/pg/leader"), lock)
        first.kill()
        os.kill(int((self.folder / "first/data/postmaster.pid").read_text().split()[0]), signal.SIGQUIT)
        soon("the second is the primary", lambda: is_primary("second"), 180)
        self.assertEqual(on_second("insert into t values (1)"), "INSERT 0 1")
