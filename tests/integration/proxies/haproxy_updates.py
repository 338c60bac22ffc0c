"""`update` against a real HAProxy. The measure is a second HAProxy that starts from the same files."""

import contextlib
import http.client
import http.server
import os
import pathlib
import random
import signal
import socket
import tempfile
import threading
import unittest
import urllib.request

from cluster import decree, free_ports, until
from updated_haproxy import Haproxy, change, updated_haproxy

CHANGES = int(os.environ.get("DECREE_CHANGES", "60"))
SEED = int(os.environ.get("DECREE_SEED", "1"))
BACKENDS = {"app": "", "least": "balance leastconn", "any": "balance random", "static": "balance static-rr",
            "inherits": "default-server check weight 7 maxconn 9", "hashed": "balance uri\n hash-type consistent"}
OPTIONS = ["", "check", "weight 5", "check inter 1m maxconn 20 weight 0", "check # new"] * 4 + ["backup", "disabled", "non-stick"]
PIECES = ["a", "/b", " ", "\t", ";", "\\", "<<", "#", "é", '"', "@1", "; disable server app/s1", "> "]


def state(proxy):
    return proxy.servers(), proxy.entries("map", "map"), proxy.entries("acl", "list")


class Page(http.server.BaseHTTPRequestHandler):
    def do_GET(self):  # noqa: N802
        if self.path == "/lasting":
            self.wfile.write(b"HTTP/1.1 101 OK\r\nConnection: upgrade\r\nUpgrade: echo\r\n\r\n")
            self.wfile.write(self.rfile.read(1))
        else:
            self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n%d" % self.server.server_port)


class Updates(unittest.TestCase):
    maxDiff = None

    def expect_state_of_files(self, proxy, fresh, note=""):
        with fresh.running():
            wanted = state(fresh)
        servers, *rest = state(proxy)
        # A removed server waits in maintenance while a connection of its check is open.
        serving = {name: s for name, s in servers.items() if name in wanted[0] or not s[-1]}
        self.assertEqual((serving, *rest), wanted, note)

    def test_random_changes_give_the_state_of_a_start_from_the_files(self):
        chance, ports, servers = random.Random(SEED), free_ports(3), {name: {} for name in BACKENDS}

        def text():
            return "".join(chance.choices(PIECES, k=chance.randrange(4)))

        def config():
            for _ in range(chance.choice([1, 1, 3])):
                backend, name = servers[chance.choices(list(BACKENDS), [9, 4, 4, 1, 1, 1])[0]], f"s{chance.randrange(6)}"
                address = f"{chance.choice(['127.0.0.1', '127.0.0.2', '[::1]'] * 9 + ['localhost'])}:{chance.choice(ports)}"
                if name not in backend or chance.random() < 0.1:
                    backend[name] = address, chance.choice(OPTIONS)
                elif chance.random() < 0.5:
                    backend[name] = address, backend[name][1]
                else:
                    del backend[name]
            return "".join(f"backend {b}\n {BACKENDS[b]}\n" * (b != "app")
                           + "".join(f" server {name} {' '.join(s)}\n" for name, s in sorted(servers[b].items())) for b in BACKENDS)

        def entries():
            return "".join(f"{text()}k {text()}v{text()}" + chance.choice(["\n"] * 20 + ["\r\n", "\n\n", "\nlone\n"])
                           for _ in range(chance.randrange(6)))

        with updated_haproxy(config()) as (host, proxy):
            fresh, workers = Haproxy(host, "fresh"), [proxy.worker()]
            for step in range(CHANGES):
                name = chance.choice(["cfg", "cfg", "cfg", "map", "list"])
                revision = change(host, name, f"# {step}\n" + (config() if name == "cfg" else entries()))
                self.expect_state_of_files(proxy, fresh, f"seed {SEED}, step {step}")
                if proxy.worker() != workers[-1]:  # the kernel may reuse an earlier number
                    workers.append(proxy.worker())
            status = host.wait_applied(revision, 60)
            print(status["updates"])
            self.assertEqual(status["updates"]["done"], CHANGES + 1 - len(workers))
            self.assertTrue(1 < len(workers) < CHANGES * (0.5 if proxy.adds_servers() else 0.8), status)

    def start_backend(self):
        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Page)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return server.server_port

    def test_changes_of_backends_cost_no_reload_no_request_and_no_connection(self):
        chance, ports, answers, enough = random.Random(SEED), [self.start_backend() for _ in range(6)], [], threading.Event()

        def lines(chosen):
            return "".join(f" server s{port} 127.0.0.1:{port} check inter 1m\n" for port in sorted(chosen))

        def visit():
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", proxy.port)) as connection:
                connection.request("GET", "/")
                return int(connection.getresponse().read())

        def open_lasting():
            connection = stack.enter_context(socket.create_connection(("127.0.0.1", proxy.port)))
            connection.sendall(b"GET /lasting HTTP/1.1\r\nHost: a\r\nConnection: upgrade\r\nUpgrade: echo\r\n\r\n")
            self.assertIn(b" 101 ", connection.recv(999))
            return connection

        def keep_visiting():
            while not enough.wait(0.003):
                try:
                    answers.append(visit())
                except (OSError, ValueError) as error:
                    answers.append(repr(error))

        with updated_haproxy(lines(ports)) as (host, proxy), contextlib.ExitStack() as stack:
            worker, lasting, drained = proxy.worker(), [], ports.pop()
            proxy.ask(f"set server app/s{drained} state maint")
            for _ in [] if proxy.adds_servers() else ports:  # a server with a connection is never deleted, so it can return
                lasting.append(open_lasting())
            visitor = threading.Thread(target=keep_visiting)
            visitor.start()
            stack.callback(visitor.join)
            stack.callback(enough.set)
            for step in range(100):
                lasting.append(open_lasting())
                chosen = chance.sample(ports, 1 + step % 3)
                change(host, "cfg", lines(chosen + [drained] * chance.randrange(2)))
                self.assertIn(visit(), chosen)
            for connection in lasting:
                connection.sendall(b"x")
                self.assertEqual(connection.recv(1), b"x")
            self.assertEqual((proxy.worker(), set(answers)), (worker, set(ports)))
            stack.close()
            until(30, "the connections have ended", lambda: "CurrConns: 0" in proxy.ask("show info"))
            change(host, "cfg", lines(ports[:2]))
            self.assertEqual(set(proxy.servers()), {f"app/s{port}" for port in (*ports[:2], drained)})

    def test_a_new_server_needs_a_reload_only_before_version_3(self):
        with updated_haproxy() as (host, proxy):
            worker = proxy.worker()
            change(host, "cfg", f" server a 127.0.0.1:{free_ports(1)[0]}\n")
            self.assertEqual(proxy.worker() == worker, proxy.adds_servers())
            self.assertEqual("before HAProxy 3.0" not in host.log(), proxy.adds_servers())

    def test_a_crash_in_mid_update_ends_with_a_reload(self):
        port = free_ports(1)[0]
        with updated_haproxy() as (host, proxy):
            worker = int(proxy.worker().split()[1])
            os.kill(worker, signal.SIGSTOP)
            try:
                revision = host.put("/lb/cfg", f" server a 127.0.0.1:{port}\n")
                children = f"/proc/{host.agent.pid}/task/{host.agent.pid}/children"
                helper = until(30, "the update runs", lambda: next(
                    (pid for pid in host.read(children).split() if "update-haproxy" in (host.read(f"/proc/{pid}/cmdline") or "")), None))
                host.kill9()
                os.kill(int(helper), signal.SIGKILL)
            finally:
                os.kill(worker, signal.SIGCONT)
            proxy.ask(f"add server app/a 127.0.0.1:{port}")  # the first of its commands
            host.start()
            host.wait_applied(revision, 60)
            self.expect_state_of_files(proxy, Haproxy(host, "fresh"))

    def test_operators_see_why_an_update_became_a_reload(self):
        with updated_haproxy(" default-server weight 3\n") as (host, _):
            change(host, "map", "/a b\n")
            host.wait_applied(change(host, "cfg", f" default-server weight 3\n server a 127.0.0.1:{free_ports(1)[0]}\n"), 60)
            self.assertRegex(decree("hosts", "show", "h1", endpoints=host.store.url).stdout,
                             r"updates:? +1\nreloads:? +2; .*with default-server")
            with urllib.request.urlopen(host.store.url + "/metrics") as page:
                self.assertRegex(page.read().decode(), r'(?s)decree_proxy_updates 1\n.*reloads{reason="setting"} 1\n')

    def test_site_check_names_each_obstacle(self):
        server = '{{range service "a"}}\n server {{.Node}} {{.AddressPort}}%s\n{{end}}\n'
        with tempfile.TemporaryDirectory() as folder:
            web = pathlib.Path(folder, "web")
            for name in "conf.d", "templates":
                (web / name).mkdir(parents=True)
            (web / "conf.d/a.conf").write_text("[service]\nreload = true\nupdate = haproxy:/s\n[file a]\nsrc = a\ndest = /a\n")
            for text, word in (("defaults\n default-server check\nbackend a\n" + server % "", "default-server"),
                               ("backend a\n hash-type consistent\n" + server % "", "hash-type"),
                               ("backend a\n description {{stamp}}\n", "the stamp changes"),
                               ("backend b\n default-server check\nbackend a\n hash-type consistent\n" + server % " id {{.Port}}", "0 warnings")):
                (web / "templates/a").write_text(text)
                done = decree("check", folder)
                self.assertIn(word, done.stdout + done.stderr)


if __name__ == "__main__":
    unittest.main()
