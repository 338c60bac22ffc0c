"""The agent on etcd as people run it, and on bad links."""

import socket
import subprocess
import sys
import unittest

import machine
from agent_host import Host, Proxy
from certificates import Authority
from cluster import b64, decree, etcdctl, until

USERS = ("put /app/v one", "user add root:secret", "user grant-role root root", "user add web:word",
         "role add app", "role grant-permission app read --prefix /app/", "user grant-role web app",
         "auth enable")


def put_all(h, keys, value):
    for i in range(0, len(keys), 20):
        h.client.call("/v3/kv/txn", {"success": [
            {"request_put": {"key": b64(key), "value": b64(value)}} for key in keys[i:i + 20]]})


class Linked(unittest.TestCase):
    def link(self, h, **how):
        proxy = Proxy(h.store.client_port, **how)
        self.addCleanup(proxy.close)
        h.endpoints = proxy.url.replace("127.0.0.1", "localhost")
        return proxy


class Etcd(Linked):
    def with_users(self, h, *login):
        until(30, "etcd serves", lambda: etcdctl(h.endpoints, *login, "get", "a").returncode == 0)
        for words in USERS:
            self.assertEqual(etcdctl(h.endpoints, *login, *words.split()).returncode, 0, words)
        h.service()

    def follows(self, h, agent_login, root_login):
        h.start(*agent_login)
        h.wait_file("one\n")
        done = decree("put", "/app/v", "two", *root_login, endpoints=h.endpoints)
        self.assertEqual(done.returncode, 0, done.stderr)
        h.wait_file("two\n")

    def test_a_password_and_no_gateway(self):
        with Host(store=False, kind="etcd") as h:
            h.store.start("--enable-grpc-gateway=false", "--bcrypt-cost=4")
            self.with_users(h)
            login = ["--username=web", "--password-file", h.write("password", "wrong\n")]
            for words, code in ([], 1), (login[:1], 2), (login, 1):
                done = h.run("--once", *words)
                self.assertEqual((done[0], "--password-file" in done[2]), (code, True), done)
            h.write("password", "word\n")
            self.follows(h, login, ["--user=root:secret"])
            h.store.kill9()  # ends all logins
            h.store.start("--enable-grpc-gateway=false")
            until(30, "a put", lambda: etcdctl(
                h.endpoints, "--user=root:secret", "put", "/app/v", "three").returncode == 0)
            h.wait_file("three\n", limit_s=30)

    def test_users_by_certificate(self):
        with Host(store=False, kind="etcd") as h:
            ca = Authority(h.folder, "ca")
            etcd, root, web = (ca.issue(name, "IP:127.0.0.1") for name in ("etcd", "root", "web"))
            root, web = ([f"--cacert={ca.path}.crt", f"--cert={p}.crt", f"--key={p}.key"] for p in (root, web))
            h.endpoints = h.store.url.replace("http", "https")
            h.store.start("--listen-client-urls", h.endpoints, "--advertise-client-urls", h.endpoints,
                          f"--cert-file={etcd}.crt", f"--key-file={etcd}.key", "--client-cert-auth",
                          f"--trusted-ca-file={ca.path}.crt", "--bcrypt-cost=4")
            self.with_users(h, *root)
            h.start(web[0])
            h.wait_log("--cert")
            h.stop()
            self.follows(h, web, root)

    def test_hundreds_of_prefixes_share_a_connection(self):
        with Host(kind="etcd", options=["--max-txn-ops=32"]) as h:
            link, keys = self.link(h, grpc=True), [f"/{i}x/v" for i in range(300)]
            for n in range(10):
                h.service(f"s{n}", "".join(f'{{{{getv "{key}"}}}}' for key in keys[n::10]), ", ".join(keys[n::10]))
            put_all(h, keys, "1")
            h.start()
            h.wait_status("ok", "s9", 60)
            put_all(h, keys, "2")
            for n in range(10):
                h.wait_file("2" * 30, f"s{n}", 60)
            self.assertEqual(len(link.sockets), 2)  # both ends


class BadLinks(Linked):
    def test_a_page_may_take_longer_than_a_call(self):
        hosts = [self.enterContext(Host()) for _ in range(2)]
        for h, grpc in zip(hosts, (True, False)):
            self.link(h, grpc=grpc).bytes_per_s = 150_000
            put_all(h, [f"/app/{i}" for i in range(100)], "x" * 10_000)
            h.service(template='{{len (ls "/app")}}')
            h.start()
        for h in hosts:
            h.wait_file("100", limit_s=60)
            self.assertNotIn("does not answer", h.log())

    def test_a_watch_that_is_confirmed_in_part_is_given_up(self):
        with Host() as h:
            link = self.link(h)
            link.replaced = b'"watch_id":"1","created":true', b'"watch_id":"1","created":null'
            h.begin()
            h.wait_log("has not confirmed all watches", 60)

    def test_a_dead_name_server_stops_nothing(self):
        apart = ["unshare", "--map-root-user", "--mount", "--net"]
        machine.require("user_namespaces")
        subprocess.run([*apart, sys.executable, "-Bc", "import store_links; store_links.dead_name_server()"],
                       check=True)


def dead_name_server():
    """Runs in namespaces of its own. Each lookup takes longer than the limit of a call."""
    subprocess.run("ip link set lo up".split(), check=True)
    with Host() as h, socket.socket(type=socket.SOCK_DGRAM) as dead:
        dead.bind(("127.0.0.1", 53))
        for name, text in (("resolv.conf", "nameserver 127.0.0.1\noptions timeout:6 attempts:1\n"),
                           ("nsswitch.conf", "hosts: dns files\n"), ("hosts", "127.0.0.1 store.test\n")):
            subprocess.run(["mount", "--bind", h.write(name, text), f"/etc/{name}"], check=True)
        h.endpoints = h.store.url.replace("127.0.0.1", "store.test")
        h.service()
        h.start()
        done = decree("put", "/app/v", "one", endpoints=h.endpoints)
        assert done.returncode == 0, done.stderr
        h.wait_file("one\n", limit_s=60)
        assert "does not answer" not in h.log()
